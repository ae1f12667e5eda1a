"""The check that names the value of patroni.yaml that differs from the lab's."""

import json

import pytest

from pghalab.image.node_programs.paths import PATRONI_YAML
from tests.support.course.checks import failed, run_check
from tests.support.fake_lab.files import put_file
from tests.support.fake_lab.services import MARK, format_services

FILE = """\
scope: pgha_patroni_cluster
namespace: /pgha/
name: pgha2
restapi: {listen: "0.0.0.0:8008", connect_address: "pgha2:8008"}
postgresql: {listen: "*:5432", connect_address: "192.168.50.11:5432", data_dir: /pgdata/17//data/}
"""


async def check(lab, sources, text, *, is_running=False, **params):
    node = lab.nodes["pgha2"]
    put_file(node, PATRONI_YAML, text)
    sections = {"patroni.yaml": text}
    if is_running:
        node.processes["patroni"] = "postgres"
        sections["patroni"] = "7 9\ncwd /"
    node.answers[MARK] = format_services(sections)
    return failed(await run_check(lab, sources, "patroni_identity", on="pgha2", **params))


@pytest.mark.parametrize(
    ("old", "new", "difference"),
    [
        ("", "", ""),
        ("pgha2:8008", "pgha2.pghanet:8008", ""),
        ('"*:5432", connect_address: "192.168.50.11:5432"', '"pgha2:5432"', ""),
        ("namespace: /pgha/\n", "", "namespace is not set, but must be pgha"),
        ("pgha_patroni_cluster", "shop", "scope is shop, but must be pgha_patroni_cluster"),
        ("name: pgha2", "name: pgha1", "name is pgha1, but must be pgha2"),
        ("name: pgha2", "name: pgha2\netcd: {host: pgha1}", "the section for etcd is etcd, but must be etcd3"),
        ("pgha2:8008", "pgha1:8008", "restapi.connect_address is pgha1:8008, but must be pgha2:8008"),
        ("192.168.50.11", "127.0.0.1", "postgresql.connect_address is 127.0.0.1:5432, but must be pgha2:5432"),
        ("/pgdata/17//data/", "/data", "postgresql.data_dir is /data, but must be /pgdata/17/data"),
    ],
)
async def test_difference_is_named_with_its_node(lab, sources, old, new, difference):
    assert await check(lab, sources, FILE.replace(old, new)) == (difference and f"On pgha2, {difference}")


async def test_stopped_patroni_can_be_left_out(lab, sources):
    assert await check(lab, sources, "name: other", if_running=True) == ""


@pytest.mark.parametrize(
    ("host", "text", "difference"),
    [
        ("pgha1", FILE, "On pgha2, Patroni announces pgha1:8008 as restapi.connect_address until it is reloaded"),
        ("pgha2", FILE.replace("name: pgha2\n", ""), ""),
    ],
)
async def test_running_patroni_is_judged_by_its_key(lab, sources, host, text, difference):
    lab.nodes["pgha1"].processes["etcd"] = "postgres"
    sources.dcs["members/pgha2"] = json.dumps({"api_url": f"http://{host}:8008/patroni"})
    assert await check(lab, sources, text, is_running=True) == difference
