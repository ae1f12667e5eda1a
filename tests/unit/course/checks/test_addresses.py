"""Addresses in configuration files are compared by their meaning."""

import pytest

from pghalab.course.checks.addresses import ExpectedAddresses

CLIENT_URLS = "http://192.168.50.10:2379,http://localhost:2379"
TLS_URLS = "https://192.168.50.10:2379,http://localhost:2379"


@pytest.mark.parametrize(
    ("expected", "written", "matches"),
    [
        ("pgha1:8008", "192.168.50.10:8008", True),
        ("pgha1:8008", "PGHA1:8008", True),
        ("http://192.168.50.10:2380", "http://pgha1:2380", True),
        ("http://192.168.50.10:2380", "http://pgha1:2380/", False),
        ("http://192.168.50.10:2380", ["http://pgha1:2380"], False),
        ("pgha1:2379,pgha2:2379", ["192.168.50.11:2379", "pgha1:2379"], True),
        ("pgha1:2379,pgha2:2379", "pgha2:2379, pgha1:2379", True),
        ("pgha1:2379,pgha2:2379", "pgha1:2379", False),
        ("pgha1:8008", "pgha2:8008", False),
        ("pgha1:8008", "pgha1:8009", False),
        ("pgha1:8008", "0.0.0.0:8008", False),
        ("pgha1:8008", "localhost:8008", False),
        ("http://pgha1:2380", "https://pgha1:2380", False),
        ("pgha1:8008", "pgha1:port", False),
        ("pgha1:8008", "[", False),
        ("pgha1:8008", None, False),
    ],
)
def test_advertised_address(lab, expected, written, matches):
    assert ExpectedAddresses(expected, lab.nodes.values()).matches(written) is matches


@pytest.mark.parametrize(
    ("expected", "written", "matches"),
    [
        (CLIENT_URLS, "http://0.0.0.0:2379", True),
        (CLIENT_URLS, "http://127.0.0.1:2379,http://192.168.50.10:2379", True),
        ("http://192.168.50.10:2380", "http://192.168.50.10:2380,http://localhost:2380", True),
        (CLIENT_URLS, "http://192.168.50.10:2379", False),
        (CLIENT_URLS, "http://0.0.0.0:2380", False),
        (CLIENT_URLS, "http://*:2379", False),
        (CLIENT_URLS, "http://0.0.0.0:2379/", False),
        (CLIENT_URLS, CLIENT_URLS.split(","), False),
        (TLS_URLS, TLS_URLS, True),
        (TLS_URLS, "https://pgha1:2379,http://localhost:2379", False),
        (TLS_URLS, "https://0.0.0.0:2379,http://0.0.0.0:2379", False),
        (CLIENT_URLS, "http://0.0.0.0:2379,http://localhost:2379", False),
        (CLIENT_URLS, "http://pgha1:2379,http://localhost:2379", False),
        (CLIENT_URLS, "http://192.168.50.11:2379,http://localhost:2379", False),
    ],
)
def test_listening_address(lab, expected, written, matches):
    assert ExpectedAddresses(expected, lab.nodes.values(), is_listener=True).matches(written) is matches
