"""Environment variables do not change how pghalab connects to the lab."""

import json
import os
import socketserver
import struct
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler

import pytest

from pghalab.lab.deploy import subnets
from pghalab.lab.host import environment

HOSTILE = {
    "PGHOST": "nowhere", "PGHOSTADDR": "192.0.2.1", "PGPORT": "1", "PGSERVICE": "missing", "PGSERVICEFILE": "/nowhere",
    "PGSYSCONFDIR": "/nowhere", "PGSSLMODE": "verify-full", "PGSSLNEGOTIATION": "direct", "PGCHANNELBINDING": "require",
    "PGREQUIREAUTH": "gss", "PGOPTIONS": "-c search_path=x", "PGTARGETSESSIONATTRS": "standby", "PGAPPNAME": "other",
    "PGSSLCERTMODE": "require", "PGMINPROTOCOLVERSION": "latest", "PGLOADBALANCEHOSTS": "bad",
    "PGCLIENTENCODING": "SQL_ASCII", "PSYCOPG_IMPL": "c",
    "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "cpp", "GRPC_VERBOSITY": "DEBUG", "GRPC_TRACE": "all",
    "SSH_AUTH_SOCK": "/nowhere", "SSH_ASKPASS": "/bin/false", "SSH_SK_PROVIDER": "/nowhere",
    "http_proxy": "http://192.0.2.1:1", "https_proxy": "http://192.0.2.1:1",
    "HTTP_PROXY": "http://192.0.2.1:1", "HTTPS_PROXY": "http://192.0.2.1:1", "all_proxy": "socks5://192.0.2.1:1",
    "NO_PROXY": "example.org", "NETRC": "/nowhere", "REQUESTS_CA_BUNDLE": "/nowhere", "DOCKER_TLS_VERIFY": "1",
    "DOCKER_CERT_PATH": "/nowhere", "DOCKER_DEFAULT_PLATFORM": "windows/arm", "DOCKER_API_VERSION": "1.0",
    "PYTHONWARNINGS": "error", "PYTHONASYNCIODEBUG": "1", "LC_ALL": "tr_TR.UTF-8", "LANGUAGE": "de", "LANG": "de_DE",
}  # fmt: skip
SETTLED = "from pghalab.lab.host import environment; environment.remove_interfering()\n"


def python(code, *words, **more):
    calm = {name: value for name, value in os.environ.items() if name not in environment.find_interfering(os.environ)}
    done = subprocess.run(
        [sys.executable, "-c", code, *words],
        env=calm | HOSTILE | more,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_interfering_variables_are_found():
    harmless = {
        "PATH": "/bin",
        "HOME": "/h",
        "PGHALAB_STATE_DIR": "/s",
        "TERM": "xterm",
        "LC_TERMINAL": "x",
        "TZ": "UTC",
    }
    engine = {"DOCKER_HOST": "unix:///d", "DOCKER_CONFIG": "/c", "DOCKER_CONTEXT": "x"}
    left = {
        "PYTHONWARNINGS",
        "PYTHONASYNCIODEBUG",
        "LC_ALL",
        "LANGUAGE",
        "LANG",
    }  # read by Python at its start, and by other programs
    assert set(environment.find_interfering({**harmless, **engine, **HOSTILE})) == set(HOSTILE) - left
    over_the_net = {**HOSTILE, "DOCKER_HOST": "tcp://127.0.0.1:2376"}
    assert not {"DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"} & set(environment.find_interfering(over_the_net))


def test_image_build_and_host_tools_keep_the_proxies():
    code = "import json, os; print(json.dumps([dict(os.environ), environment.proxies(), environment.for_tools()]))"
    ours, proxies, tools = json.loads(python(SETTLED + code))
    assert "http_proxy" not in ours and "PGSERVICE" not in tools
    assert proxies == {name: HOSTILE[name] for name in environment.PROXIES if name in HOSTILE}
    assert proxies.items() <= tools.items() and tools["LC_ALL"] == "C"


def test_gnu_screen_gets_256_colours():
    assert environment.in_gnu_screen({"TERM": "screen.xterm-256color"})
    assert not environment.in_gnu_screen({"TERM": "screen-256color", "TMUX": "x"})
    code = (
        "from textual import constants; from rich.console import Console\n"
        "print(Console(force_terminal=True, color_system=constants.COLOR_SYSTEM).color_system)"
    )
    assert python(SETTLED + code, TERM="screen", STY="1.x", COLORTERM="truecolor") == "256\n"


@pytest.mark.parametrize(("variables", "rate"), [({}, "120"), ({"TEXTUAL_FPS": "30"}, "30")])
def test_program_raises_the_frame_rate_unless_it_is_set(monkeypatch, variables, rate):
    monkeypatch.delenv("TEXTUAL_FPS", raising=False)
    code = "from pghalab.cli import main; main(); from textual import constants; print(constants.MAX_FPS)"
    assert python(code, "keys", **variables).splitlines()[-1] == rate


class Refusing(socketserver.BaseRequestHandler):
    def handle(self):
        (length,) = struct.unpack("!i", self.request.recv(4))
        expected = self.request.recv(length - 4)[4:].rstrip(b"\0").decode().split("\0")
        fields = b"SFATAL\0VFATAL\0C57P03\0M" + " ".join(expected).encode() + b"\0\0"
        self.request.sendall(b"E" + struct.pack("!i", len(fields) + 4) + fields)


def test_postgresql_connection_ignores_the_environment(socket_folder):
    code = (
        "import asyncio, pathlib, sys; from pghalab.cluster import postgres\n"
        "socket = pathlib.Path(sys.argv[1])\n"
        "try: asyncio.run(postgres._open_connection(socket, 'postgres', 'postgres', 'secret', 5))\n"
        "except Exception as error: print(error)"
    )
    socket = str(socket_folder / ".s.PGSQL.1")
    with socketserver.ThreadingUnixStreamServer(socket, Refusing) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        printed = python(SETTLED + code, socket)
        assert "FATAL:  user postgres database postgres" in printed and "pghalab" in printed
        server.shutdown()


def test_etcd_connection_ignores_the_environment():
    code = (
        "import asyncio, os; from pghalab.cluster import etcd; from tests.support.fake_lab.node import FakeNode\n"
        "os.dup2(1, 2)\n"
        "try: asyncio.run(etcd.get_prefix(FakeNode('pgha1'), '/p/'))\n"
        "except Exception as error: print(error)"
    )
    assert python(SETTLED + code, PYTHONASYNCIODEBUG="") == "etcd is not running on pgha1\n", "gRPC prints nothing"


class Engine(BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.split("?")[0].rsplit("/", 2)
        answer = {"ApiVersion": "1.45", "Version": "27", "Volumes": []}
        if "json" in path or "networks" in path:
            answer = []
        data = json.dumps(answer).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def address_string(self):
        return "unix"

    def log_request(self, code="-", size="-"): ...


@pytest.fixture
def engine(socket_folder):
    class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
        daemon_threads = True

    with Server(str(socket_folder / "engine"), Engine) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"unix://{socket_folder / 'engine'}"
        server.shutdown()


def test_program_ignores_the_environment(engine, tmp_path):
    state = str(tmp_path / "state")
    code = "import sys; from pghalab.cli import main; sys.argv[0] = 'pghalab'; sys.exit(main())"
    printed = python(code, "ls", DOCKER_HOST=engine, PGHALAB_STATE_DIR=state)
    assert printed == "The lab pgha has no containers, networks or volumes.\n"


def test_host_tools_run_in_the_c_locale(monkeypatch, tmp_path):
    tool = tmp_path / "netstat"
    tool.write_text("#!/bin/sh\n[ \"$LC_ALL\" = C ] && printf '10/8 link U ü\\377'\n")
    tool.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("LC_ALL", "tr_TR.UTF-8")
    ((block, _device),) = subnets.parse_netstat(environment.read_tool_output(["netstat"]))
    assert str(block) == "10.0.0.0/8"
