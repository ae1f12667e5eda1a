"""Proxies in the build, and the causes of failed downloads."""

import pytest

from pghalab.lab.image.build_network import plan_network
from pghalab.lab.image.builder import LAST_LINES, BuildLog
from pghalab.lab.image.download_errors import CERTIFICATE, CONNECTION, DAMAGE, NAME, PROXY, find_cause

DESKTOP = {"OperatingSystem": "Docker Desktop"}
PODMAN = {"BuildahVersion": "1.28"}


@pytest.mark.parametrize(
    ("address", "platform", "info", "expected", "mode"),
    [
        ("http://127.0.0.1:3128", "linux", {}, "http://127.0.0.1:3128", "host"),
        ("LocalHost:3128", "linux", PODMAN, "http://LocalHost:3128", "host"),
        ("http://me:localhost@localhost:3128/", "darwin", {}, "http://me:localhost@host.docker.internal:3128/", None),
        ("http://[::1]:3128", "linux", DESKTOP, "http://host.docker.internal:3128", None),
        ("http://127.0.0.1:3128", "darwin", PODMAN, "http://host.containers.internal:3128", None),
        ("http://localhost.example:3128", "linux", {}, "http://localhost.example:3128", None),
        ("://", "linux", {}, "://", None),
    ],
)
def test_build_reaches_the_proxy(address, platform, info, expected, mode):
    network = plan_network({"HTTP_PROXY": address}, platform, info)
    assert network.variables == {"http_proxy": expected, "HTTP_PROXY": expected}
    assert network.mode == mode


def test_lower_case_variable_wins_and_exceptions_stay():
    network = plan_network({"http_proxy": "http://a", "HTTP_PROXY": "http://b", "no_proxy": "localhost"}, "linux", {})
    assert (network.proxy_hosts, network.variables["no_proxy"], network.mode) == (("a",), "localhost", None)


FETCH = "E: Failed to fetch http://mirror.example/debian/dists/trixie/InRelease  "


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (f"{FETCH}Unable to connect to proxy:3128:", PROXY),
        (f"{FETCH}Could not resolve 'proxy'", PROXY),
        (f"{FETCH}407  Proxy Authentication Required [IP: 127.0.0.1 42541]", PROXY),
        (f"{FETCH}Hash Sum mismatch", DAMAGE),
        (f"{FETCH}Temporary failure resolving 'haproxy.example'", NAME),
        (f"{FETCH}Unable to connect to mirror.example:http:", CONNECTION),
        (
            "SSLError(SSLCertVerificationError(1, '[SSL: CERTIFICATE_VERIFY_FAILED] certificate verify failed",
            CERTIFICATE,
        ),
        ("Setting up ca-certificates (20250419) ...", None),
        ("E: Unable to locate package haproxy2", None),
    ],
)
def test_cause_is_read_from_the_output(line, cause):
    assert find_cause([line, "E: Some index files failed to download."], ["proxy"]) is cause


def test_advice_to_set_a_variable_asks_for_a_new_start():
    log = BuildLog()
    log.feed({"stream": f"{FETCH}407  Proxy Authentication Required\n"})
    error = log.failure("non-zero code: 100")
    line_in_console = error.what.splitlines()[0]
    assert line_in_console.endswith("https_proxy, and start pghalab again.")
    assert error.fix == line_in_console


def test_error_from_which_the_build_recovered_is_not_blamed():
    log = BuildLog()
    log.feed({"stream": f"{FETCH}Hash Sum mismatch\n"})
    assert str(log.failure("non-zero code: 100")).startswith(DAMAGE.problem)
    log.feed({"stream": "Unpacking\n" * LAST_LINES})
    assert DAMAGE.problem not in str(log.failure("non-zero code: 100"))
