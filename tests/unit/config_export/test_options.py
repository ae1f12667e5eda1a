"""A second `pghalab export --real` never changes the backups or `pg_hba` silently."""

import hashlib
import itertools
import json
import re
import shlex
import shutil
from pathlib import Path

import pytest
import yaml

from pghalab import cli
from pghalab.config_export.passwords import read_passwords
from pghalab.lab.host import files
from tests.support.cluster.config_export import HOSTS, export, read_all

STORED = "pghalab-export.json"
PLAIN = ("--hosts", HOSTS)
NAMED = (*PLAIN, "--backup-host", "bk=10.0.0.20", "--applications", "10.9.0.0/28")
OTHER = (*PLAIN, "--backup-host", "vault=10.0.0.21", "--applications", "10.0.0.0/8")


def replace(old, new):
    return lambda path: path.write_text(path.read_text().replace(old, new))


def export_without_options_file(folder, *options):
    """Export, and leave a folder that neither has nor lists the options file."""
    assert export(folder, *options) == 0
    (folder / STORED).unlink()
    sums = folder / "SHA256SUMS"
    sums.write_text(re.sub(rf".*  {STORED}\n", "", sums.read_text()))


def read_servers(folder):
    return {path: path.read_text() for path in folder.glob("db*/*")}


def check_options_stay(folder):
    before = read_servers(folder)
    assert export(folder, *PLAIN) == 0
    assert read_servers(folder) == before


def follow_refusal(folder, capsys):
    """Check that an export stops without a change, add the options of its message, and return the message."""
    before = read_all(folder)
    capsys.readouterr()
    assert export(folder, *PLAIN) != 0
    assert read_all(folder) == before
    message = capsys.readouterr().err
    additions = shlex.split(" ".join(re.findall(r"`(--.*?)`", message)))
    assert export(folder, *PLAIN, *additions) == 0
    check_options_stay(folder)
    return message


def test_options_do_not_depend_on_the_readme(tmp_path):
    assert export(tmp_path, *NAMED) == 0
    replace("10.9.0.0/28", "10.0.0.0/8")(tmp_path / "README.md")
    check_options_stay(tmp_path)


@pytest.mark.parametrize("options", [NAMED, PLAIN])
def test_folder_without_options_file_asks_once(options, tmp_path, capsys):
    export_without_options_file(tmp_path, *options)
    before = read_servers(tmp_path)
    assert f"{STORED} is missing" in follow_refusal(tmp_path, capsys)
    assert read_servers(tmp_path) == before


@pytest.mark.parametrize("option", [NAMED[2:4], NAMED[4:]])
def test_one_option_does_not_replace_both(option, tmp_path):
    export_without_options_file(tmp_path, *NAMED)
    assert export(tmp_path, *PLAIN, *option) != 0


def test_defaults_are_offered_without_configuration_files(tmp_path, capsys):
    export_without_options_file(tmp_path, *PLAIN)
    for server in tmp_path.glob("db*"):
        shutil.rmtree(server)
    assert "If you never named" in follow_refusal(tmp_path, capsys)


DAMAGED_TEXTS = {
    "it is not valid JSON: Expecting value": "",
    "it is not valid JSON: Expecting property name": '{"format": 1, ',
    "does not have the options": "[]",
    "missing or invalid": '{"format": 1}',
    "larger than 1 MB": " " * 1_000_001,
    "not a number": '{"format": "2"}',
    "no machine for the backups": '{"format": 1, "machines": [], "applications": ""}',
    "was changed": '{"format": 1, "machines": [{"name": "a", "address": "", "backups": true}], "applications": ""}',
}


@pytest.mark.parametrize("cause", DAMAGED_TEXTS)
def test_unusable_options_file_asks(cause, tmp_path, capsys):
    assert export(tmp_path, *NAMED) == 0
    before = read_all(tmp_path)
    (tmp_path / STORED).write_text(DAMAGED_TEXTS[cause])
    assert cause in follow_refusal(tmp_path, capsys)
    assert read_all(tmp_path) == before


def test_newer_options_file_is_never_overwritten(tmp_path, capsys):
    assert export(tmp_path, *NAMED) == 0
    (tmp_path / STORED).write_text('{"format": 3}')
    before = read_all(tmp_path)
    assert export(tmp_path, *NAMED) != 0
    assert "written by a newer pghalab" in capsys.readouterr().err
    assert read_all(tmp_path) == before


@pytest.mark.parametrize("removed", ["", '  "format": 1,\n'], ids=["as released", "without a format"])
def test_options_file_of_format_1_opens_whole(removed, tmp_path, capsys):
    released = (Path(__file__).parent / "options-0.9.0.json").read_text()
    assert removed in released
    assert export(tmp_path, *NAMED, "--etcd-hosts", "e1=10.0.0.31,e2=10.0.0.32") == 0
    before = read_all(tmp_path)
    stored = tmp_path / STORED
    stored.write_text(released.replace(removed, ""))
    digest = hashlib.sha256(stored.read_bytes()).hexdigest()
    replace(hashlib.sha256(before[stored]).hexdigest(), digest)(tmp_path / "SHA256SUMS")
    assert export(tmp_path, *PLAIN) == 0
    assert capsys.readouterr().err == ""
    assert read_all(tmp_path) == before


def test_options_survive_deleted_digests(tmp_path):
    assert export(tmp_path, *NAMED) == 0
    (tmp_path / "SHA256SUMS").unlink()
    check_options_stay(tmp_path)


def test_options_file_can_be_reformatted(tmp_path):
    assert export(tmp_path, *NAMED) == 0
    stored = tmp_path / STORED
    stored.write_text(json.dumps(json.loads(stored.read_text())), encoding="utf-8-sig")
    check_options_stay(tmp_path)


def test_options_file_has_no_password(tmp_path):
    assert export(tmp_path, *NAMED) == 0
    text = (tmp_path / STORED).read_text()
    assert [password in text for password in read_passwords(tmp_path, "shop").values()] == [False] * 4


def test_outdated_options_file_is_not_used(tmp_path, capsys):
    assert export(tmp_path, *OTHER) == 0
    outdated = (tmp_path / STORED).read_text()
    export_without_options_file(tmp_path, *NAMED)
    (tmp_path / STORED).write_text(outdated)
    before = read_servers(tmp_path)
    follow_refusal(tmp_path, capsys)
    assert read_servers(tmp_path) == before


def test_backups_moved_in_the_files_ask(tmp_path, capsys):
    assert export(tmp_path, *NAMED) == 0
    for path in tmp_path.glob("*/pgbackrest.conf"):
        replace("10.0.0.20", "10.0.0.30")(path)
    assert "`--backup-host bk=10.0.0.30`" in follow_refusal(tmp_path, capsys)


def test_networks_narrowed_in_the_files_ask(tmp_path, capsys):
    assert export(tmp_path, *PLAIN) == 0
    for path in tmp_path.glob("*/patroni.yaml"):
        replace("10.0.0.0/24", "10.0.0.64/28")(path)
    assert "`--applications 10.0.0.64/28`" in follow_refusal(tmp_path, capsys)


def test_added_rule_needs_no_options(tmp_path):
    assert export(tmp_path, *NAMED) == 0
    rule = "        - hostssl shop shop 10.9.0.0/28 scram-sha-256\n"
    for path in tmp_path.glob("*/patroni.yaml"):
        replace(rule, rule + rule.replace("10.9.", "10.8."))(path)
    check_options_stay(tmp_path)


def interrupt_export(folder, options, name):
    """Let an export fail when it writes this file."""
    write = files.write_atomic

    def write_or_fail(path, *arguments):
        if path == folder / name:
            raise OSError
        write(path, *arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(files, "write_atomic", write_or_fail)
        assert export(folder, *options) != 0


@pytest.mark.parametrize("name", ["db2/patroni.yaml", "SHA256SUMS"])
def test_interrupted_export_can_be_undone(name, tmp_path):
    assert export(tmp_path, *NAMED) == 0
    before = read_servers(tmp_path)
    interrupt_export(tmp_path, OTHER, name)
    assert export(tmp_path, *NAMED) == 0
    assert read_servers(tmp_path) == before


@pytest.mark.parametrize("name", ["README.md", "db2/patroni.yaml", "SHA256SUMS"])
def test_interrupted_export_is_finished_and_reported(name, tmp_path, capsys):
    assert export(tmp_path, *NAMED) == 0
    interrupt_export(tmp_path, OTHER, name)
    assert export(tmp_path, *PLAIN) == 0
    assert "backups to vault, and admit applications from 10.0.0.0/8" in capsys.readouterr().err
    assert "10.9.0.0/28" not in str(read_servers(tmp_path))
    assert not list(tmp_path.glob("*.unfinished"))


@pytest.mark.parametrize(
    ("first", "second", "change"),
    [
        (PLAIN, [HOSTS.replace("0.13", "5.13")], "from 10.0.0.0/24, 10.0.5.0/24 instead of 10.0.0.0/24"),
        (NAMED, [HOSTS, "--applications", ""], "from 10.0.0.0/24 instead of 10.9.0.0/28"),
        (NAMED, [HOSTS, "--etcd-hosts", "bk=10.0.0.30"], "bk moves from 10.0.0.20 to 10.0.0.30"),
        (NAMED, ["db1=10.0.0.11,db2=10.0.0.12", "--etcd-hosts", "db3=10.0.0.13"], "db3 is no longer a database"),
    ],
)
def test_indirect_changes_are_reported(first, second, change, tmp_path, capsys):
    assert export(tmp_path, *first) == 0
    assert export(tmp_path, "--hosts", *second) == 0
    assert change in capsys.readouterr().err


def test_folder_with_only_an_own_readme_is_new(tmp_path):
    (tmp_path / "README.md").write_text("mine")
    assert export(tmp_path, *PLAIN) == 0


OPTIONAL = {
    "--etcd-hosts": "e1=10.0.0.31,e2=10.0.0.32",
    "--backup-host": "db2=10.0.0.12",
    "--applications": "10.9.0.0/28",
    "--cluster": "Main-1",
    "--stanza": "nightly",
    "--database": "billing",
}
WITH_ETCD = (*PLAIN, "--etcd-hosts", OPTIONAL["--etcd-hosts"])


def test_every_option_of_the_cluster_is_tested():
    others = {*vars(cli.parse_arguments(["keys"])), "real", "force", "compose", "script"}
    options = vars(cli.parse_arguments(["export"])).keys() - others
    assert {f"--{option.replace('_', '-')}" for option in options} == {"--hosts", *OPTIONAL}


@pytest.mark.parametrize("given", [*([option] for option in OPTIONAL), list(OPTIONAL)], ids=" ".join)
def test_option_that_is_left_out_changes_nothing(given, tmp_path):
    options = {"--hosts": HOSTS} | {option: OPTIONAL[option] for option in given}
    assert export(tmp_path, *itertools.chain(*options.items())) == 0
    before = read_servers(tmp_path)
    for missing in options:
        status = export(tmp_path, *itertools.chain(*(pair for pair in options.items() if pair[0] != missing)))
        assert (status, read_servers(tmp_path)) == (int(missing == "--hosts"), before), missing


def test_unknown_etcd_hosts_are_asked_for(tmp_path, capsys):
    assert export(tmp_path, *WITH_ETCD) == 0
    before = read_servers(tmp_path)
    (tmp_path / STORED).write_text("")
    assert export(tmp_path, *NAMED) != 0
    follow_refusal(tmp_path, capsys)
    assert read_servers(tmp_path) == before


def test_etcd_member_added_in_the_files_asks(tmp_path, capsys):
    assert export(tmp_path, *PLAIN) == 0
    for path in tmp_path.glob("*/etcd.yaml"):
        replace('initial-cluster: "', 'initial-cluster: "e1=https://10.0.0.31:2380,')(path)
    assert "`--etcd-hosts e1=10.0.0.31`" in follow_refusal(tmp_path, capsys)


@pytest.mark.parametrize(
    ("second", "change"),
    [
        ([HOSTS, "--etcd-hosts", ""], "e1 is no longer an etcd member"),
        ([f"{HOSTS},e1=10.0.0.31"], "e1 is a new database"),
    ],
)
def test_command_line_changes_the_etcd_hosts(second, change, tmp_path, capsys):
    assert export(tmp_path, *WITH_ETCD) == 0
    assert export(tmp_path, "--hosts", *second) == 0
    assert change in capsys.readouterr().err


def test_widened_network_is_printed(tmp_path, capsys):
    assert export(tmp_path, *PLAIN, "--applications", "10.1.2.3/1,192.168.0.0/24,192.168.1.7") == 0
    assert capsys.readouterr().err.splitlines() == ["--applications 10.1.2.3/1 admits the whole network 0.0.0.0/1."]


@pytest.mark.parametrize("is_removed_first", [True, False])
def test_password_of_a_removed_server_does_not_count(is_removed_first, tmp_path):
    assert export(tmp_path, "--hosts", f"old=10.0.0.10,{HOSTS}") == 0
    if is_removed_first:
        assert export(tmp_path, *PLAIN) == 0
    password = read_passwords(tmp_path, "shop")["replication"]
    for path in tmp_path.glob("db*/patroni.yaml"):
        replace(password, "rotated")(path)
    assert export(tmp_path, "--hosts", f"{HOSTS},new=10.0.0.14") == 0
    assert "rotated" in (tmp_path / "new/patroni.yaml").read_text()


@pytest.mark.parametrize("name", ["no", "010", "NULL", "y", "1e3", "2026-01-01"])
def test_name_stays_a_text_in_yaml(name, tmp_path):
    assert export(tmp_path, "--hosts", f"{HOSTS},{name}=10.0.0.14") == 0
    for file in ("etcd.yaml", "patroni.yaml"):
        text = (tmp_path / name / file).read_text()
        assert yaml.safe_load(text)["name"] == name
        assert f'name: "{name}"' in text, "the parser of etcd knows more numbers and booleans"


OWN_NAMES = ("--cluster", "main", "--stanza", "nightly", "--database", "billing")


def test_chosen_names_replace_the_defaults_in_every_file(tmp_path):
    assert export(tmp_path, *PLAIN, *OWN_NAMES) == 0
    default = re.compile(rb"shop|pgha_patroni_cluster|=pgha\b(?! CA)|\[pgha\]")
    assert [path for path, content in read_all(tmp_path).items() if default.search(content)] == []
    assert yaml.safe_load((tmp_path / "db1/patroni.yaml").read_text())["scope"] == "main"
    assert "tls-server-auth=db3=nightly\n" in (tmp_path / "db1/pgbackrest.conf").read_text()
    assert 'create database "billing"' in (tmp_path / "db1/billing.sql").read_text()


@pytest.mark.parametrize("option", ["--cluster", "--stanza", "--database"])
@pytest.mark.parametrize("first_export", [export, export_without_options_file])
def test_second_export_renames_nothing(first_export, option, tmp_path, capsys):
    first_export(tmp_path, *NAMED)
    before = read_all(tmp_path)
    assert export(tmp_path, *NAMED, option, "other") != 0
    assert f"Leave out `{option}`" in capsys.readouterr().err
    assert read_all(tmp_path) == before


def test_names_survive_the_options_file(tmp_path, capsys):
    export_without_options_file(tmp_path, *NAMED, *OWN_NAMES)
    before = read_servers(tmp_path)
    follow_refusal(tmp_path, capsys)
    assert read_servers(tmp_path) == before


def test_name_that_was_edited_in_the_files_can_be_given(tmp_path):
    assert export(tmp_path, *PLAIN) == 0
    for path in tmp_path.glob("*/patroni.yaml"):
        replace("scope: pgha_patroni_cluster", "scope: main")(path)
    # This export writes the stored name into patroni.yaml.new.
    assert export(tmp_path, *NAMED) == 0
    assert export(tmp_path, *NAMED, "--cluster", "main") == 0
    assert "scope: main\n" in (tmp_path / "db1/patroni.yaml.new").read_text()


@pytest.mark.parametrize(
    ("option", "name"),
    [
        ("--cluster", ""),
        ("--cluster", "a/b"),
        ("--stanza", "global"),
        ("--stanza", "two words"),
        ("--database", "it's"),
        ("--database", "a" * 64),
        ("--database", "all"),
        ("--database", "postgres"),
        ("--database", "pg_shop"),
        ("--database", "Takeover"),
    ],
)
def test_unusable_name_writes_nothing(option, name, tmp_path, capsys):
    assert export(tmp_path, *PLAIN, option, name) != 0
    assert option.removeprefix("--") in capsys.readouterr().err
    assert read_all(tmp_path) == {}
