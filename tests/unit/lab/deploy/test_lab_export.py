"""Exported files match the deployment, for any password."""

import os
import re
import subprocess
from dataclasses import replace

import pytest
import yaml

from pghalab.lab.deploy import lab_export
from pghalab.lab.deploy.planning import plan_deployment
from pghalab.lab.settings import NodeLimits, default_settings
from pghalab.lab.types import LabError
from tests.support.course.shipped import shipped_course

KEY = "ssh-ed25519 AAAAC3Nza console"
PASSWORDS = ["a$b${c}$$'\"`x`\\#{!}%*&|;<>", "-n", "null"]

FAKE = """#!/bin/sh
case "$2" in inspect) exit 1 ;; esac
for word in "$@"; do printf '%s\\0' "$word"; done >> "$RECORD"
printf '\\n' >> "$RECORD"
printf '%s' "$PGHALAB_PASSWORD" > "$RECORD.password"
"""


def plan(password="simple", nodes=3):
    return plan_deployment(replace(default_settings("pgha"), password=password, nodes=nodes), KEY)


@pytest.mark.parametrize("password", PASSWORDS)
def test_compose_file_matches_the_deployment(password):
    made = plan(password)
    document = yaml.safe_load(lab_export.to_compose_file(made))
    assert list(document["services"]) == ["pgha1", "pgha2", "pgha3"]
    service = document["services"]["pgha3"]
    node = made.nodes[2]
    given = {key: value.replace("$$", "$") for key, value in service["environment"].items()}
    assert given == dict(node.environment)
    assert service["environment"]["PGHALAB_PASSWORD"].replace("$$", "").count("$") == 0
    assert service["networks"]["lab"] == {"ipv4_address": node.address, "aliases": list(node.aliases)}
    assert service["volumes"] == [f"{volume}:{path}" for volume, path in node.mounts]
    assert service["ports"] == ["127.0.0.1::22"]
    assert (service["image"], service["pull_policy"]) == (node.image, "never")
    assert (service["container_name"], service["hostname"], service["restart"]) == ("pgha3", "pgha3", "no")
    assert service["cap_add"] == ["NET_ADMIN", "NET_RAW", "SYS_CHROOT"]
    limits = NodeLimits()
    assert service["pids_limit"] == limits.processes
    assert service["mem_limit"] == limits.memory
    assert service["memswap_limit"] == limits.memory
    assert "privileged" not in service
    assert document["networks"]["lab"]["ipam"]["config"] == [
        {"subnet": "192.168.50.0/24", "gateway": "192.168.50.1", "ip_range": "192.168.50.128/25"}
    ]
    assert set(document["volumes"]) == {volume.name for volume in made.volumes}
    assert {name: one["labels"] for name, one in document["volumes"].items()} == {
        volume.name: dict(volume.labels) for volume in made.volumes
    }
    assert all(one["labels"]["pghalab.lab"] == "pgha" for one in document["volumes"].values())


@pytest.mark.parametrize("password", PASSWORDS)
def test_script_quotes_all_arguments(tmp_path, password):
    made = plan(password)
    file = tmp_path / "lab.sh"
    fake = tmp_path / "docker"
    record = tmp_path / "record"
    lab_export.write_file(file, lab_export.to_shell_script(made), force=False, executable=True)
    fake.write_text(FAKE)
    fake.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "RECORD": str(record)}
    done = subprocess.run([str(file), "create"], env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    calls = [line.split("\0")[:-1] for line in record.read_text().splitlines()]
    assert (tmp_path / "record.password").read_text() == password
    assert calls[0][:2] == ["network", "create"]
    assert calls[0][-1] == "pghanet"
    assert {call[-1] for call in calls if call[:2] == ["volume", "create"]} == {one.name for one in made.volumes}
    created = [call for call in calls if call[0] == "create"]
    assert len(created) == 3
    for call, node in zip(created, made.nodes, strict=True):
        pairs = list(zip(call[1:-1:2], call[2:-1:2], strict=True))
        assert call[-1] == node.image
        given = {**dict(node.environment), "PGHALAB_PASSWORD": None}
        assert [value for option, value in pairs if option == "-e"] == [
            k if v is None else f"{k}={v}" for k, v in given.items()
        ]
        assert [value for option, value in pairs if option == "-v"] == [f"{v}:{path}" for v, path in node.mounts]
        assert [value for option, value in pairs if option == "--label"] == [f"{k}={v}" for k, v in node.labels]
        assert [value for option, value in pairs if option == "--network-alias"] == list(node.aliases)
        assert dict(pairs)["--ip"] == node.address
        assert dict(pairs)["--hostname"] == dict(pairs)["--name"] == node.name


@pytest.mark.parametrize(
    ("words", "calls"),
    [
        (["create"], []),
        (["start"], ["start NODE"]),
        (["stop"], ["stop NODE"]),
        (["restart"], ["restart NODE"]),
        (["rm"], ["rm -f -v NODE"]),
        (["rmvolumes"], ["volume rm VOLUMES"]),
        (["down"], ["rm -f -v NODE", "network rm pghanet"]),
        (["down", "-f"], ["rm -f -v NODE", "network rm pghanet", "volume rm VOLUMES"]),
    ],
)
def test_script_commands(tmp_path, words, calls):
    made = plan()
    file = tmp_path / "lab.sh"
    fake = tmp_path / "docker"
    record = tmp_path / "record"
    lab_export.write_file(file, lab_export.to_shell_script(made), force=False, executable=True)
    # Everything is there, and belongs to the lab.
    fake.write_text(FAKE.replace("exit 1", "echo pgha; exit 0"))
    fake.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "RECORD": str(record)}
    done = subprocess.run([str(file), *words], env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    volumes = " ".join(volume.name for volume in made.volumes)
    expected = [
        call.replace("NODE", node.name).replace("VOLUMES", volumes).split()
        for call in calls
        for node in (made.nodes if "NODE" in call else made.nodes[:1])
    ]
    told = record.read_text() if record.exists() else ""
    assert [line.split("\0")[:-1] for line in told.splitlines()] == expected


@pytest.mark.parametrize(("words", "status"), [(["down", "-x"], 2), (["-h"], 0)])
def test_script_usage(tmp_path, words, status):
    file = tmp_path / "lab.sh"
    lab_export.write_file(file, lab_export.to_shell_script(plan()), force=False, executable=True)
    done = subprocess.run([str(file), *words], capture_output=True, text=True, timeout=60)
    assert done.returncode == status
    assert "usage:" in (done.stdout if status == 0 else done.stderr)


def test_exports_are_private_and_not_overwritten(tmp_path):
    file = tmp_path / "lab.yaml"
    lab_export.write_file(file, "one", force=False)
    assert file.stat().st_mode & 0o777 == 0o600
    with pytest.raises(LabError, match="exists") as caught:
        lab_export.write_file(file, "two", force=False)
    assert caught.value.fix == "Move the file, or add --force to overwrite it."
    assert file.read_text() == "one"
    file.chmod(0o644)
    lab_export.write_file(file, "two", force=True)
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("two", 0o600)


def test_unwritable_export_is_an_error(tmp_path):
    (tmp_path / "file").write_text("")
    with pytest.raises(LabError, match="Cannot write"):
        lab_export.write_file(tmp_path / "file" / "below", "text", force=False)


def test_printed_export_creates_no_key(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    plan = lab_export.plan_export(default_settings("pgha"), read_only=True)
    assert not (tmp_path / "state").exists()
    assert ': "${PGHALAB_AUTHORIZED_KEY:?set it' in lab_export.to_shell_script(plan)
    assert "-e PGHALAB_AUTHORIZED_KEY \\\n" in lab_export.to_shell_script(plan)
    services = yaml.safe_load(lab_export.to_compose_file(plan))["services"]
    assert services["pgha1"]["environment"]["PGHALAB_AUTHORIZED_KEY"].startswith("${PGHALAB_AUTHORIZED_KEY:?")


def test_docker_run_of_the_lesson_has_the_options_of_a_real_node():
    shown = re.search(r"docker run -d (.*)", shipped_course().step("deploy-up").prose, re.DOTALL)[1]
    *options, image = shown.replace("\\", "").split()
    script = lab_export.to_shell_script(plan(nodes=5))
    first_node = script.partition("docker create")[2].partition("docker create")[0]
    assert len(options) == 16
    for name, value in zip(options[::2], options[1::2], strict=True):
        assert f" {name} {value} " in first_node
    assert f" {image}:latest" in first_node
