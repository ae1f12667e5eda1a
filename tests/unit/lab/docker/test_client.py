"""Errors of the container engine have a kind and advice; real clients raise them."""

import grp
import os
import pwd
import socket

import pytest
import requests

from pghalab.cluster.http import NoAnswer, NodeUnreachable, ServiceNotRunning
from pghalab.lab.docker.client import Engine, explain_unreachable, to_lab_error
from pghalab.lab.host import install
from pghalab.lab.host.engine_address import EngineAddress
from pghalab.lab.types import LabError


@pytest.fixture(autouse=True)
def environment(monkeypatch, tmp_path):
    for name in ("DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))


def refused():
    with pytest.raises(LabError) as caught:
        Engine.connect()
    return caught.value


@pytest.mark.parametrize("name", ["DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"])
def test_missing_certificates(name, monkeypatch):
    monkeypatch.setenv(name, "/nowhere")
    error = refused()
    assert error.kind == "engine-settings"
    assert f"env -u {name} pghalab doctor" in error.fix and "cert.pem" in error.fix


@pytest.mark.parametrize(
    "content", ["[]", '{"auths": 3}', '{"auths": {"x": 3}}', '{"proxies": 3}', '{"HttpHeaders": 3}']
)
def test_broken_settings_of_the_docker_client(content, tmp_path):
    (tmp_path / "config.json").write_text(content)
    error = refused()
    assert error.kind == "engine-settings"
    assert str(tmp_path / "config.json") in error.what and "mv " in error.fix


@pytest.mark.parametrize("host", ["foo://x", "ssh://far"])
def test_invalid_engine_address(host, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", host)
    error = refused()
    assert error.kind == "engine-settings" and host in error.what
    assert error.fix == "To use this machine's engine: env -u DOCKER_HOST pghalab doctor"


@pytest.mark.parametrize("host", ["unix:///nowhere/docker.sock", "tcp://127.0.0.1:1"])
def test_missing_engine(host, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", host)
    error = refused()
    assert error.kind == "no-engine" and host in error.what and "pghalab doctor" in error.fix


@pytest.fixture
def silent(socket_folder, monkeypatch):
    monkeypatch.setattr("pghalab.lab.docker.client.CONNECT_TIMEOUT_SECONDS", 0.2)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{socket_folder}/s")
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(f"{socket_folder}/s")
        listening.listen()
        yield


def test_silent_engine(silent):
    assert refused().kind == "engine-timeout"


def test_missing_permission_for_the_socket(monkeypatch):
    # The exception is constructed, because root may use every socket.
    error = OSError("('Connection aborted.', PermissionError(13, 'Permission denied'))")
    error.__cause__ = PermissionError(13, "Permission denied")
    told = explain_unreachable(error, EngineAddress())
    assert told.kind == "no-permission"
    assert "start" not in told.fix.lower()


def test_advice_for_a_root_only_socket_has_no_empty_command(tmp_path, monkeypatch):
    monkeypatch.setattr(grp, "getgrgid", lambda number: grp.struct_group(("root", "x", 0, [])))
    error = explain_unreachable(PermissionError(13, "Permission denied"), EngineAddress(f"unix://{tmp_path}"))
    assert error.fix.endswith("use a rootless engine.")


def test_new_group_member_has_to_log_in_again(tmp_path, monkeypatch):
    group = grp.struct_group(("engines", "x", os.getgid(), []))
    monkeypatch.setattr(grp, "getgrgid", lambda number: group)
    assert "usermod -aG engines" in install.suggest_socket_access(tmp_path).command
    me = pwd.getpwuid(os.geteuid()).pw_name
    monkeypatch.setattr(grp, "getgrgid", lambda number: grp.struct_group(("engines", "x", 1, [me])))
    assert install.suggest_socket_access(tmp_path).command == "newgrp engines"


@pytest.mark.parametrize(
    ("status", "message", "kind"),
    [
        (404, "No such container: pgha1", "not-found"),
        (409, "removal of container pgha1 is already in progress", "not-found"),
        (404, "network pghanet not found", "no-network"),
        (500, "failed to set up container networking: network 0f3c not found", "no-network"),
        (403, "failed to set up container networking: Address already in use", "taken"),
        (409, 'Conflict. The container name "/pgha1" is already in use by container "77"', "engine-refused"),
        (500, "something else", "engine-refused"),
    ],
)
def test_engine_errors_are_classified(status, message, kind):
    import docker.errors

    response = requests.Response()
    response.status_code = status
    error = to_lab_error(
        "Removing pgha1", docker.errors.APIError("x", response=response, explanation=message), EngineAddress()
    )
    assert error.kind == kind
    assert message in error.what


def test_default_kinds_of_errors():
    assert LabError("x").kind == "unspecified"
    assert LabError("x", kind="timeout").kind == "timeout"
    assert [one("x").kind for one in (ServiceNotRunning, NoAnswer, NodeUnreachable)] == [
        "not-running",
        "no-answer",
        "unreachable",
    ]
    assert NodeUnreachable("x", kind="refused").kind == "refused"
