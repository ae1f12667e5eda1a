"""Lesson 22 notices a wrong line of a server that does not have the proxy's role now."""

import runpy

import pytest

from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

PROGRAM = ROOT / "pghalab/lessons/files/usr/local/bin/proxy-routes"
SERVERS = ("192.168.50.10", "192.168.50.11", "192.168.50.12")


@pytest.mark.parametrize(
    ("old", "new", "faults"),
    [
        (".11:5432", ".11:5432 check port 8008 # port 1", []),
        (".11:5432", ".11:5432 check port 8009", ["line 14 checks 192.168.50.11 on port 8009, but Patroni uses 8008"]),
        (
            "on-marked",
            "port 80 on-marked",
            [f"line 12 checks {ip} on port 80, but Patroni uses 8008" for ip in SERVERS],
        ),
        (".12:5432", ".12:5433", ["line 15 has port 5433, but PostgreSQL uses 5432"]),
        (".12:5432", ".13:5432", ["`writes` has no server with the address of 192.168.50.12, 192.168.50.12"]),
    ],
)
def test_wrong_route_is_named(old, new, faults):
    text = shipped_course().step("clients-haproxy").kind.target.command.partition("\n")[2]
    find_faults = runpy.run_path(str(PROGRAM))["find_faults"]
    assert list(find_faults(text.replace(old, new, 1), SERVERS)) == faults
