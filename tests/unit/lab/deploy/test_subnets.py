"""Free subnets: addresses that other networks, containers and routes of this machine use are avoided."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from pghalab.lab.deploy import subnets
from pghalab.lab.deploy.subnets import (
    find_address_holders,
    find_conflict,
    find_free_subnet,
    find_wider_route,
    parse_netstat,
    parse_proc_route,
    read_host_routes,
)
from pghalab.lab.docker.resources import FoundContainer, FoundNetwork
from pghalab.lab.settings import default_settings

SETTINGS = replace(default_settings("pgha"), nodes=3)


def container(address, *, lab=None, state="running"):
    return FoundContainer("id", "web", lab, None, state, "image:1", None, (("shop", address),))


def network(subnet, *, lab=None):
    return FoundNetwork("id", "shop", lab, (subnet,))


def route(block):
    return IPv4Network(block), "eth7"


def test_empty_machine_has_no_conflict():
    assert find_conflict(SETTINGS, find_address_holders("pgha", [], [], [])) is None


@pytest.mark.parametrize("state", ["running", "paused", "created", "exited"])
def test_container_reserves_its_address_even_if_stopped(state):
    holders = find_address_holders("pgha", [container("192.168.50.12", state=state)], [], [])
    holder = find_conflict(SETTINGS, holders)
    assert holder is not None
    assert "web" in holder.who and "192.168.50.12" in holder.who
    assert ("stopped" in holder.who) is (state in ("created", "exited"))
    assert find_free_subnet(SETTINGS, holders) == "192.168.51"


@pytest.mark.parametrize("address", ["192.168.50.15", "192.168.50.200", "192.168.51.10", "not-an-address", "fd00::2"])
def test_address_outside_the_nodes_is_no_conflict(address):
    assert find_conflict(SETTINGS, find_address_holders("pgha", [container(address)], [], [])) is None


def test_gateway_address_is_a_conflict():
    assert find_conflict(SETTINGS, find_address_holders("pgha", [container("192.168.50.1")], [], [])) is not None


def test_overlapping_network_is_a_conflict():
    for subnet in ("192.168.50.0/24", "192.168.0.0/16", "192.168.50.128/25"):
        holder = find_conflict(SETTINGS, find_address_holders("pgha", [], [network(subnet, lab="other")], []))
        assert holder is not None
        assert "shop" in holder.who and "other" in holder.who and subnet in holder.who


def test_own_objects_are_no_conflict():
    own = find_address_holders(
        "pgha",
        [container("192.168.50.10", lab="pgha")],
        [network("192.168.50.0/24", lab="pgha")],
        [route("192.168.50.0/24")],
    )
    assert find_conflict(SETTINGS, own) is None


def test_host_route_is_a_conflict_except_the_default_one():
    for block in ("192.168.50.0/24", "192.168.50.64/26"):
        holder = find_conflict(SETTINGS, find_address_holders("pgha", [], [], [route(block)]))
        assert holder is not None and "eth7" in holder.who
    assert (
        find_conflict(SETTINGS, find_address_holders("pgha", [], [], [route("0.0.0.0/0"), route("224.0.0.0/4")]))
        is None
    )


@pytest.mark.parametrize("block", ["192.168.0.0/16", "128.0.0.0/1", "192.168.50.0/23"])
def test_wider_route_is_no_conflict(block):
    holders = find_address_holders("pgha", [], [], [route(block)])
    assert find_conflict(SETTINGS, holders) is None
    covering = find_wider_route("192.168.50", holders)
    assert covering is not None and "eth7" in covering.who


def test_next_free_subnet_skips_conflicts():
    holders = find_address_holders(
        "pgha", [container("192.168.52.11", state="exited")], [network("192.168.50.0/23")], [route("192.168.53.0/24")]
    )
    assert find_free_subnet(SETTINGS, holders) == "192.168.54"


def test_next_free_subnet_leaves_a_full_range():
    # A whole range may belong to another network, so its first and last subnets are avoided.
    assert find_free_subnet(SETTINGS, find_address_holders("pgha", [], [], [route("192.168.0.0/16")])) == "172.31.1"


def test_subnet_within_a_wider_route_is_the_second_choice(monkeypatch):
    monkeypatch.setattr(subnets, "_candidates", lambda subnet: ("192.168.51", "172.31.1"))
    vpn = [route("0.0.0.0/1"), route("128.0.0.0/1")]
    assert find_free_subnet(SETTINGS, find_address_holders("pgha", [], [], vpn)) == "192.168.51"
    used = [network("192.168.0.0/16"), network("172.16.0.0/12")]
    assert find_free_subnet(SETTINGS, find_address_holders("pgha", [], used, [])) is None


def test_next_free_subnet_wraps_around():
    last = replace(SETTINGS, subnet="192.168.255")
    assert find_free_subnet(last, find_address_holders("pgha", [], [network("192.168.255.0/24")], [])) == "192.168.0"


def test_routes_from_proc():
    text = (
        "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
        "eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n"
        "br0\t0032A8C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n"
    )
    assert parse_proc_route(text) == ((IPv4Network("0.0.0.0/0"), "eth0"), (IPv4Network("192.168.50.0/24"), "br0"))


def test_routes_from_netstat():
    text = """Routing tables

Internet:
Destination        Gateway            Flags               Netif Expire
default            192.168.1.1        UGScg                 en0
10/8               10.8.0.1           UGSc                utun4
127                127.0.0.1          UCS                   lo0
169.254            link#14            UCS                   en0      !
192.168.50         link#20            UC              bridge100      !
192.168.1.7/32     link#14            UCS                   en0      !
"""
    assert parse_netstat(text) == (
        (IPv4Network("10.0.0.0/8"), "utun4"),
        (IPv4Network("127.0.0.0/8"), "lo0"),
        (IPv4Network("169.254.0.0/16"), "en0"),
        (IPv4Network("192.168.50.0/24"), "bridge100"),
        (IPv4Network("192.168.1.7/32"), "en0"),
    )


@pytest.mark.linux_only("/proc")
def test_host_routes_match_proc():
    kernel = set(parse_proc_route(Path("/proc/net/route").read_text()))
    if not kernel:
        pytest.skip("this machine has no routes in /proc")
    assert kernel <= set(read_host_routes())
