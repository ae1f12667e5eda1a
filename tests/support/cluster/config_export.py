"""Run `pghalab export --real`, and read the files that it writes."""

from pghalab import cli

HOSTS = "db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13"


def export(folder, *options):
    return cli.main(["export", "--real", str(folder), "--force", *options])


def read_all(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
