"""A change that will not do what was meant gets a notice, and no other difference does."""

import json

import pytest
import yaml

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.course.config_files.reference import SAVED_PATHS
from pghalab.course.config_files.setup_scripts import render_patroni_yaml
from pghalab.course.diagnostics.setting_sources import HBA_FILE
from tests.support.fake_lab.files import edit_patroni_yaml, put_file

RULE = "host all all 127.0.0.1/32 scram-sha-256"
NEW_RULE = "host all reports 10.0.0.0/8 md5"
CONNECTIONS = ("wal_level: logical", "wal_level: logical\n        max_connections: 200")


@pytest.fixture
def configure(lab, sources, doctor):
    """Gives the cluster the tutorial's configuration with some changes, which pgha2 has applied."""

    def configure(rules=(), **parameters):
        node = lab.nodes["pgha2"]
        config = yaml.safe_load(render_patroni_yaml(lab, node))["bootstrap"]["dcs"]
        config["postgresql"]["parameters"] |= parameters
        if rules:
            config["postgresql"]["pg_hba"] = list(rules)
        sources.dcs["config"] = json.dumps(config)
        put_file(node, PATRONI_MARKER_PATH, sources.dcs["config"])
        put_file(node, HBA_FILE, "\n".join(rules))

    configure()
    sources.rows["pgha2", "reset_val, unit from"] = [("max_connections", "100", None)]
    return configure


@pytest.fixture
def notices(doctor, configure):
    async def read_notices():
        found = await doctor()
        assert not found.unchecked
        return [one for one in found.diagnoses if one.name.startswith(("edit-", "rest-"))]

    return read_notices


@pytest.mark.parametrize(
    ("old", "new", "place", "option"),
    [
        (*CONNECTIONS, "max_connections under `bootstrap`", "-p max_connections=200"),
        ("bootstrap:", "bootstrap:\n  max_connections: 200", "under `bootstrap`", "-p max_connections=200"),
        ("ttl: 30", "ttl: 40", "ttl under `bootstrap`", "-s ttl=40"),
        ("log:", "failsafe_mode: true\nlog:", "failsafe_mode in patroni.yaml", "-s failsafe_mode=true"),
        (
            "\npostgresql:",
            "\npostgresql:\n  parameters: {max_connections: 200}",
            "in patroni",
            "-p max_connections=200",
        ),
    ],
)
async def test_ignored_edit_of_patroni_yaml_names_edit_config(lab, notices, old, new, place, option):
    edit_patroni_yaml(lab, "pgha2", old, new)
    (notice,) = await notices()
    assert notice.severity == "notice" and place in notice.problem
    assert notice.fix.endswith(f"edit-config {option} --force")


async def test_notice_lasts_until_the_value_is_in_force(lab, notices, configure):
    put_file(lab.nodes["pgha2"], SAVED_PATHS["patroni"], edit_patroni_yaml(lab, "pgha2", *CONNECTIONS))
    assert await notices()
    configure(max_connections=200)
    assert await notices() == []


async def test_edit_config_makes_no_file_look_edited(lab, notices, configure):
    edit_patroni_yaml(lab, "pgha2", "INFO", "DEBUG")
    configure([RULE], max_wal_size="2GB")
    assert await notices() == []


async def test_file_in_another_style_is_no_edit(lab, notices):
    text = edit_patroni_yaml(lab, "pgha2", "ttl: 30\n    loop_wait: 10", "ttl: 40")
    assert await notices() == []
    put_file(lab.nodes["pgha2"], SAVED_PATHS["patroni"], text.replace("ttl: 40", "ttl: 35"))
    assert await notices(), "it has changed since it last worked"


async def test_file_from_before_the_servers_data_is_no_edit(lab, notices):
    edit_patroni_yaml(lab, "pgha2", "ttl: 30", "ttl: 40")
    lab.nodes["pgha2"].answers["-newer"] = "/pgdata/17/data/PG_VERSION"
    assert await notices() == []


async def test_added_rule_belongs_in_the_list_that_patroni_writes(lab, notices, configure):
    node = lab.nodes["pgha2"]
    put_file(node, HBA_FILE, f"{RULE}\n{NEW_RULE}")
    assert await notices() == [], "Patroni has no list"
    configure([RULE])
    put_file(node, HBA_FILE, f"{RULE}\n{NEW_RULE}")
    edit_patroni_yaml(lab, "pgha2", "  pg_hba:", f"  pg_hba:\n    - {NEW_RULE}")
    ignored, overwritten = await notices()
    assert (
        f"`{NEW_RULE}` under `bootstrap`" in ignored.problem and f"`{NEW_RULE}` in pg_hba.conf" in overwritten.problem
    )
    assert ignored.fix == overwritten.fix and ignored.fix.endswith("edit-config")


@pytest.mark.parametrize(
    ("file", "row", "name"),
    [
        ("postgresql.conf", ("work_mem", "9MB", "4096", "4096", "kB", False), "edit-overwritten"),
        ("postgresql.conf", ("max_connections", "200", "100", "100", None, True), "edit-overwritten"),
        ("postgresql.conf", ("max_connections", "100", "150", "100", None, True), None),
        ("postgresql.conf", ("primary_slot_name", "pgha2", "pgha2", "", None, False), None),
        ("postgresql.base.conf", ("max_wal_size", "3GB", "2048", "1024", "MB", False), "edit-ignored"),
        ("postgresql.base.conf", ("max_wal_size", "1GB", "2048", "1024", "MB", False), None),
        ("postgresql.base.conf", ("work_mem", "9MB", "4096", "4096", "kB", False), None),
        ("postgresql.auto.conf", ("max_wal_senders", "15", "10", "10", None, True), "edit-ignored"),
        ("postgresql.auto.conf", ("work_mem", "9MB", "4096", "4096", "kB", False), None),
    ],
)
async def test_lines_of_the_servers_files(sources, notices, configure, file, row, name):
    configure(max_wal_size="2GB")
    written = ("/pgdata/17/data/postgresql.conf", "max_wal_size", "2GB", "2048", "1024", "MB", False)
    sources.rows["pgha2", "f.sourcefile"] = [(f"/pgdata/17/data/{file}", *row), written]
    assert [notice.name for notice in await notices()] == ([name] if name else [])


async def test_files_are_not_judged_before_patroni_has_written_them(lab, notices, configure):
    configure([RULE])
    put_file(lab.nodes["pgha2"], HBA_FILE, f"{RULE}\n{NEW_RULE}")
    put_file(lab.nodes["pgha2"], PATRONI_MARKER_PATH, "{}")
    assert await notices() == []


@pytest.mark.parametrize(
    ("passwords", "sides"),
    [
        ("aaa", ""),
        ("aab", "(one on pgha1 and pgha2; another on pgha3)"),
        ("a", "(one on pgha1; none on pgha2 and pgha3)"),
    ],
)
async def test_different_rest_passwords_are_named(lab, notices, passwords, sides):
    for number in (1, 2, 3):
        password = passwords[number - 1 : number]
        login = f"\n  authentication: {{username: admin, password: secret-{password}}}" if password else ""
        edit_patroni_yaml(lab, f"pgha{number}", "restapi:", f"restapi:{login}")
    printed = "".join(notice.to_text() for notice in await notices())
    assert sides in printed and bool(printed) is bool(sides) and "secret" not in printed


async def test_shared_rule_loses_against_a_list_in_patroni_yaml(lab, configure, notices):
    edit_patroni_yaml(lab, "pgha2", "\npostgresql:", f"\npostgresql:\n  pg_hba: [{RULE}]")
    configure([RULE])
    assert await notices() == []
    configure([RULE, NEW_RULE])
    put_file(lab.nodes["pgha2"], HBA_FILE, RULE)
    (notice,) = await notices()
    assert notice.name == "edit-ignored" and f"`{NEW_RULE}` in the dynamic configuration" in notice.problem
