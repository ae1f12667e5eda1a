"""The base image without a registry, or with one that refuses."""

from __future__ import annotations

import base64
import json
import os
import shutil
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import docker
import docker.errors
import pytest

from pghalab.lab.docker.tasks import Cancellation
from pghalab.lab.image import base_image
from pghalab.lab.image.apt_sources import debian_mirror, list_base_sources, read_sources
from pghalab.lab.types import LabError
from tests.support.host.processes import is_alive
from tests.support.host.tools import install_tools


class Api:
    def __init__(self, registry):
        self.registry = registry
        self.images = {}
        self.asked = []

    def version(self):
        return {"Arch": "arm64"}

    def inspect_image(self, tag):
        if tag not in self.images:
            raise docker.errors.ImageNotFound(tag)
        return self.images[tag]

    def reload_config(self, path):
        """There are no credentials to load."""

    def build(self, tag, **_):
        self.asked.append(f"build {tag}")
        yield {"aux": {"ID": "sha256:" + 64 * "1"}}

    def pull(self, name, **_):
        self.asked.append(f"pull {name}")
        if not self.registry:
            raise docker.errors.APIError("500 Server Error", explanation="proxyconnect tcp: connection refused")
        yield {"error": "toomanyrequests: you have reached your limit"}


def have(monkeypatch, api):
    monkeypatch.setattr(base_image, "open_client", lambda cancel: api)


@pytest.mark.parametrize("registry", [False, True])
def test_base_is_bootstrapped_without_a_registry(monkeypatch, registry):
    api = Api(registry)
    said = []
    made = []
    have(monkeypatch, api)
    monkeypatch.setattr(base_image, "bootstrap", lambda *_: made.append("debootstrap"))
    base_image.ensure_base(said.append, Cancellation())
    assert made == ["debootstrap"]
    assert api.asked == ["pull debian"]
    assert ("toomanyrequests" in json.dumps(said)) == registry


class Podman(BaseHTTPRequestHandler):
    asked: list[tuple[str, str]]
    """Each request's path, and the credentials that came with it."""

    def do_GET(self):
        self.answer(404, {"message": "not found"})

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        sent = self.headers.get("X-Registry-Auth") or self.headers["X-Registry-Config"]
        login = base64.urlsafe_b64decode(sent).decode()
        self.asked.append((self.path.partition("?")[0].rpartition("/")[2], login))
        self.answer(200, {"error": "unauthorized"} if "username" in login else {"aux": {"ID": "sha256:" + 64 * "1"}})

    def answer(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        """Nothing is printed."""


@pytest.mark.filterwarnings("ignore:docker-credential-absent not installed")
@pytest.mark.parametrize("settings", [{}, {"credsStore": "absent"}, {"auths": {"docker.io": {"auth": "YTpi"}}}])
def test_base_is_pulled_without_usable_credentials(monkeypatch, tmp_path, settings):
    (tmp_path / "config.json").write_text(json.dumps(settings))
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.setattr(Podman, "asked", [], raising=False)
    monkeypatch.setattr(base_image, "bootstrap", lambda *_: pytest.fail("it was not pulled"))
    with HTTPServer(("127.0.0.1", 0), Podman) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}"
        monkeypatch.setattr(base_image, "open_client", lambda *_: docker.APIClient(address, version="1.41"))
        base_image.ensure_base(lambda _: None, Cancellation())
        server.shutdown()
    refused = [("create", True)] if "auths" in settings else []
    assert [(call, "username" in login) for call, login in Podman.asked] == [
        *refused,
        ("create", False),
        ("build", False),
    ]


def test_image_pulled_by_hand_is_used_if_it_fits_and_never_replaced(monkeypatch):
    api = Api(registry=False)
    have(monkeypatch, api)
    api.images[base_image.REGISTRY_IMAGE] = {"Architecture": "amd64"}
    with pytest.raises(LabError, match="pull --platform linux/arm64 debian:trixie-slim"):
        base_image.ensure_base(lambda _: None, Cancellation())
    api.images[base_image.REGISTRY_IMAGE] = {"Architecture": "arm64"}
    base_image.ensure_base(lambda _: None, Cancellation())
    assert api.asked == ["build pghalab-base:trixie"]


@pytest.mark.parametrize(
    ("tools", "uid", "system", "last_line"),
    [
        ([], 0, "debian", ": apt-get install debootstrap"),
        ([], 1000, "fedora", ": sudo dnf install debootstrap"),
        ([], 501, "macos", "docker pull"),
        (["/usr/sbin/debootstrap"], 1000, "debian", "sudo debootstrap"),
    ],
)
def test_failed_pull_names_its_cause_and_the_fixes(monkeypatch, tmp_path, caplog, tools, uid, system, last_line):
    monkeypatch.setattr(base_image, "detect_system", lambda **_: system)
    have(monkeypatch, Api(registry=False))
    install_tools(monkeypatch, *tools)
    monkeypatch.setattr(os, "geteuid", lambda: uid)
    monkeypatch.setattr(base_image, "KEYRING", tmp_path)
    with caplog.at_level("INFO", base_image.log.name), pytest.raises(LabError) as caught:
        base_image.ensure_base(lambda _: None, Cancellation())
    lines = caught.value.fix.splitlines()
    assert last_line in lines[-1]
    assert "proxy in the engine's own settings" in lines[0]
    assert lines[0].endswith("docker pull debian:trixie-slim")
    assert caught.value.what.endswith("debian:trixie-slim: proxyconnect tcp: connection refused.")
    assert "proxyconnect" in caplog.text


def test_podman_user_gets_podman_commands(monkeypatch, tmp_path):
    have(monkeypatch, Api(registry=False))
    install_tools(monkeypatch, "/usr/bin/debootstrap", "/usr/bin/podman")
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(base_image, "KEYRING", tmp_path)
    with pytest.raises(LabError) as caught:
        base_image.ensure_base(lambda _: None, Cancellation())
    assert caught.value.fix.count("podman ") == 2
    assert "docker " not in caught.value.fix


def test_debootstrap_runs_with_sbin_in_its_path(monkeypatch):
    install_tools(monkeypatch)
    lines = []
    base_image._run(["sh", "-c", "echo $PATH"], lines.append, Cancellation())
    assert "/usr/sbin" in lines[0].split(":")


@pytest.mark.linux_only("/proc")
def test_leftovers_of_killed_builds_are_removed(monkeypatch, tmp_path):
    monkeypatch.setattr(base_image, "SCRATCH", tmp_path)
    ended = subprocess.Popen(["true"])
    ended.wait()
    for owner in (f"{ended.pid}.x", f"{os.getpid()}.x", "notes"):
        (tmp_path / f"pghalab-base.{owner}" / "root" / "etc").mkdir(parents=True)
    base_image.remove_leftovers()
    assert {path.name for path in tmp_path.iterdir()} == {f"pghalab-base.{os.getpid()}.x", "pghalab-base.notes"}


@pytest.mark.linux_only("/proc")
def test_bootstrap_removes_its_private_folder(monkeypatch, tmp_path):
    made = []

    def debootstrap(command, *_):
        target = next(Path(word) for word in command if word.startswith(str(tmp_path)))
        assert target.parent.stat().st_mode & 0o777 == 0o700
        (target / "etc/apt").mkdir(parents=True)
        made.append(target)

    monkeypatch.setattr(base_image, "SCRATCH", tmp_path)
    monkeypatch.setattr(base_image, "require_debootstrap", lambda *_: None)
    monkeypatch.setattr(base_image, "_run", debootstrap)
    monkeypatch.setattr(base_image, "import_base", lambda *_: None)
    for _ in range(2):
        base_image.bootstrap(None, "no such host", lambda line: None, Cancellation())
    assert len(set(made)) == 2
    assert list(tmp_path.iterdir()) == []


@pytest.mark.linux_only("/proc")
@pytest.mark.skipif(shutil.which("setpriv") is None, reason="the death signal is set by setpriv")
def test_debootstrap_ends_with_its_killed_parent():
    code = (
        "from pghalab.lab.image.base_image import _run; from pghalab.lab.docker.tasks import Cancellation; "
        "_run(['sh', '-c', 'echo $$; exec sleep 600'], lambda line: print(line, flush=True), Cancellation())"
    )
    program = subprocess.Popen([sys.executable, "-c", code], stdout=subprocess.PIPE, text=True)
    assert program.stdout is not None
    child = int(program.stdout.readline())
    assert is_alive(child)
    program.kill()
    program.wait()
    until = time.monotonic() + 30
    while is_alive(child):
        assert time.monotonic() < until, "it still runs"
        time.sleep(0.02)


DEB822 = """\
Types: deb
# a comment inside
URIs: http://deb.example.org/debian
Suites: bookworm bookworm-updates
Components: main
Signed-By: /usr/share/keyrings/debian-archive-keyring.gpg

Types: deb
URIs: http://deb.example.org/debian-security
Suites: bookworm-security
Components: main
"""


def test_base_gets_updates_from_the_mirrors_of_the_host():
    assert list_base_sources(["deb http://archive.example/ubuntu noble-security main", DEB822]) == [
        "deb http://deb.example.org/debian trixie main",
        "deb http://deb.example.org/debian trixie-updates main",
        "deb http://deb.example.org/debian-security trixie-security main",
    ]


def test_deb822():
    assert debian_mirror([DEB822]) == "http://deb.example.org/debian"


@pytest.mark.parametrize(
    "line",
    [
        "deb http://mirror.example/debian/ trixie main contrib",
        "deb [arch=amd64 signed-by=/usr/share/keyrings/x.gpg] http://mirror.example/debian stable main # local",
    ],
)
def test_one_line(line):
    assert debian_mirror([f"# deb http://other/debian sid main\n{line}\n"]) == "http://mirror.example/debian"


@pytest.mark.parametrize(
    "text",
    [
        "",
        "deb-src http://mirror.example/debian trixie main",
        "deb http://mirror.example/debian-security trixie main",
        "deb http://mirror.example/debian trixie-updates main",
        "deb http://mirror.example/debian trixie contrib",
        "deb http://archive.example/ubuntu noble main",
        "deb cdrom:[Debian]/ trixie main",
        "deb https://packages.example/apt tool main",
        DEB822.split("\n\n")[0] + "\nEnabled: no\n",
        "Types: deb-src\nURIs: http://mirror.example/debian\nSuites: trixie\nComponents: main\n",
    ],
)
def test_unsuitable_sources_are_ignored(text):
    assert debian_mirror([text]) is None


def test_continuation_lines_and_second_file():
    text = "Types: deb\nURIs:\n http://a.example/debian\nSuites: trixie\nComponents:\n contrib\n main\n"
    assert debian_mirror(["deb https://packages.example/apt tool main", text]) == "http://a.example/debian"


def test_only_list_and_sources_files_are_read(tmp_path):
    folder = tmp_path / "sources.list.d"
    folder.mkdir()
    (folder / "debian.sources").write_text("one")
    (folder / "old.list").write_text("two")
    (folder / "old.list.save").write_text("three")
    assert read_sources(tmp_path) == ["one", "two"]
    assert read_sources(tmp_path / "absent") == []
