"""The engine's address is the one that the docker command would use."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from pghalab.lab.docker.client import Engine
from pghalab.lab.host import engine_address, install
from pghalab.lab.types import LabError
from tests.support.host.docker_context import write_context


@pytest.fixture(autouse=True)
def config(monkeypatch, tmp_path):
    for name in ("DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    return tmp_path


def choose(config, context):
    (config / "config.json").write_text(json.dumps({"currentContext": context}))


def test_engine_settings_have_docker_precedence(config, monkeypatch):
    assert str(engine_address.resolve()) == engine_address.DEFAULT_URL
    for name in ("mine", "other"):
        write_context(config, name, f"unix:///{name}")
    choose(config, "mine")
    assert str(engine_address.resolve()) == "unix:///mine (Docker context mine)"
    assert engine_address.resolve().reset_command == "docker context use default"
    monkeypatch.setenv("DOCKER_CONTEXT", "other")
    assert str(engine_address.resolve()) == "unix:///other (Docker context other)"
    monkeypatch.setenv("DOCKER_HOST", "unix:///third")
    assert str(engine_address.resolve()) == "unix:///third (DOCKER_HOST)"


def test_context_is_found_without_a_settings_file(config, monkeypatch):
    write_context(config, "mine", f"unix://{config}/none.sock")
    monkeypatch.setenv("DOCKER_CONTEXT", "mine")
    with pytest.raises(LabError, match=r"none\.sock \(Docker context mine\)") as caught:
        Engine.connect()
    assert caught.value.kind == "no-engine"


@pytest.mark.parametrize("broken", ["", "{", '{"Endpoints": 3}', None])
def test_missing_or_broken_context_is_not_the_default_one(config, broken):
    write_context(config, "mine", "unix:///mine")
    if broken is not None:
        next(config.rglob("meta.json")).write_text(broken)
    choose(config, "mine" if broken is not None else "absent")
    with pytest.raises(LabError) as caught:
        Engine.connect()
    assert caught.value.kind == "engine-settings"
    assert "docker context use default" in caught.value.fix


@pytest.mark.parametrize("context", [None, 3, "", "default"])
def test_settings_without_a_context_mean_the_default_socket(config, context):
    choose(config, context)
    assert engine_address.resolve().setting == ""


def test_certificates_of_a_context_are_used(config):
    folder = write_context(config, "mine", "tcp://127.0.0.1:1")
    choose(config, "mine")
    assert engine_address.resolve().tls() is False
    folder.mkdir(parents=True)
    (folder / "ca.pem").touch()
    tls = engine_address.resolve().tls()
    assert tls and tls.verify and tls.ca_cert == str(folder / "ca.pem") and tls.cert is None
    write_context(config, "loose", "tcp://127.0.0.1:1", skip_tls_verify=True)
    choose(config, "loose")
    tls = engine_address.resolve().tls()
    assert tls and tls.verify is False


def test_engine_of_a_known_context_has_its_start_command(config):
    write_context(config, "colima", "unix:///c")
    choose(config, "colima")
    assert install.suggest_for_this_system().command == "colima start"


class Answering(BaseHTTPRequestHandler):
    def do_GET(self):
        data = b'{"ApiVersion": "1.52"}'
        self.send_response(200)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_request(self, code="-", size="-"): ...


@pytest.fixture
def port():
    with ThreadingHTTPServer(("127.0.0.1", 0), Answering) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


def test_local_engine_is_not_asked_through_a_proxy(port, monkeypatch):
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("DOCKER_HOST", f"tcp://127.0.0.1:{port}")
    engine = Engine.connect()
    assert engine.api.api_version == "1.52"
    engine.close()
