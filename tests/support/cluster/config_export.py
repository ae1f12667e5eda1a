"""Run `pghalab export --real`, and read the files that it writes."""

from pghalab import cli
from pghalab.config_export.files import make_files
from pghalab.config_export.machines import parse_machines
from pghalab.config_export.names import Names
from pghalab.config_export.options import ExportOptions

HOSTS = "db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13"


def export(folder, *options):
    return cli.main(["export", "--real", str(folder), "--force", *options])


def render_export(servers=HOSTS, only_etcd="", *, backups="", applications="", passwords=None):
    """Return the text of each file by its path, for a cluster with the default names."""
    machines = parse_machines(servers, only_etcd, backups)
    return make_files(ExportOptions(tuple(machines), applications, Names()), passwords)


def read_all(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
