"""The build context of the image."""

import io
import json
import re
import tarfile
from pathlib import Path

import pytest

from pghalab.lab.image.base_image import debootstrap_command, mounts_below
from pghalab.lab.image.build import CA_BUNDLE_PATH, PHASES, ca_bundle, image_files, parse_versions
from pghalab.lab.image.builder import LAST_LINES, BuildLog, pack, remove_overwritten_text
from pghalab.lab.image.sources import IMAGE_FOLDER, list_sources
from pghalab.lab.types import LabError
from tests.support.paths import DATA


def test_build_context_is_reproducible():
    assert pack(dict(reversed(image_files().items()))).getvalue() == pack(image_files()).getvalue()


def test_scripts_are_executable_and_owned_by_root():
    with tarfile.open(fileobj=io.BytesIO(pack(image_files()).getvalue())) as archive:
        members = {member.name: member for member in archive.getmembers()}
    assert all((member.uid, member.gid, member.mtime) == (0, 0, 0) for member in members.values())
    for name in ("rootfs/etcdSetup.sh", "rootfs/usr/local/sbin/node-start", "early/usr/sbin/policy-rc.d"):
        assert members[name].mode == 0o755
    assert members["rootfs/etc/ssh/sshd_config"].mode == 0o644
    assert members["rootfs/etc"].isdir()


def test_build_context_has_every_copied_folder():
    names = image_files()
    for source in re.findall(r"^COPY (?:\S+ )*?(\S+)/ /$", names["Dockerfile"].decode(), re.M):
        assert any(name.startswith(f"{source}/") for name in names), source


def test_no_secret_and_no_architecture_in_the_image():
    for path in list_sources().values():
        if not path.name.startswith("requirements"):
            text = path.read_text()
            assert "PRIVATE KEY" not in text, path
            assert not re.search(r"amd64|x86_64|aarch64", text), path


def test_requirements_are_pinned_with_hashes():
    for path in IMAGE_FOLDER.glob("requirements*.txt"):
        text = path.read_text()
        entries = re.split(r"\n(?=\S)", text.strip())
        assert entries and all("==" in entry and "--hash=sha256:" in entry for entry in entries)
        assert "://" not in text


def test_progress_counts_the_phases_of_the_script():
    assert 1 + image_files()["early/usr/local/sbin/install-node"].count(b'\nphase "') == PHASES


def test_ca_bundle(tmp_path):
    first = tmp_path / "a.pem"
    second = tmp_path / "b.pem"
    first.write_text("a")
    second.write_text("b")
    assert ca_bundle({}) is None
    assert ca_bundle({"SSL_CERT_FILE": str(tmp_path / "absent")}) is None
    assert ca_bundle({"SSL_CERT_FILE": str(second)}) == second
    assert ca_bundle({"SSL_CERT_FILE": str(second), "PGHALAB_CA_BUNDLE": str(first)}) == first
    with pytest.raises(LabError, match="PGHALAB_CA_BUNDLE"):
        ca_bundle({"PGHALAB_CA_BUNDLE": str(tmp_path / "absent")})
    assert CA_BUNDLE_PATH.startswith("early/") and CA_BUNDLE_PATH.endswith(".crt")


@pytest.mark.parametrize("text", ["", "{", "[]", "{}", "null"])
def test_invalid_versions(text):
    assert parse_versions(text) is None


def test_versions():
    assert parse_versions('{"postgresql": "17.11"}') == {"postgresql": "17.11"}


def test_mounts_below_a_folder():
    mounts = "proc /t/x/proc proc rw 0 0\nsys /t/x/proc/sys sysfs rw 0 0\nother /t/xy tmpfs rw 0 0\n"
    assert mounts_below(Path("/t/x"), mounts) == ["/t/x/proc", "/t/x/proc/sys"]


def test_debootstrap_trusts_https_mirrors_only_with_certificates():
    assert "--include=ca-certificates" in debootstrap_command(
        Path("/t"), ["deb https://mirror.example/debian trixie main"]
    )
    assert "--include=ca-certificates" not in debootstrap_command(Path("/t"), [])


RECORDED = DATA


def chunks(name):
    return [json.loads(line) for line in (RECORDED / name).read_text().splitlines()]


def shown(log, name):
    return [line for chunk in chunks(name) for line in log.feed(chunk)]


@pytest.mark.parametrize("name", ["build-ok.jsonl", "build-podman.jsonl"])
def test_successful_build_is_shown_step_by_step(name):
    log = BuildLog(extra=1)
    lines = shown(log, name)
    assert [line for line in lines if line.startswith("step")] == [
        "step 1 of 4: FROM pghalab-base:trixie",
        "step 2 of 4: LABEL pghalab.image=1",
        "step 3 of 4: RUN echo out; echo err >&2; printf 'a\\nb\\n'",
    ]
    assert sorted(lines[-4:]) == ["  a", "  b", "  err", "  out"]
    assert len(lines) == 3 + 4 + lines.count("  from the cache")
    assert log.image_id.startswith("sha256:")
    assert "  from the cache" in lines


@pytest.mark.parametrize("start", ["Removing", " ---> Removed"])
def test_intermediate_containers_are_not_shown(start):
    assert BuildLog().feed({"stream": f"{start} intermediate container 0f3c5a7b9d1e\n"}) == []


def test_failed_build_shows_step_and_last_lines():
    log = BuildLog(extra=1)
    with pytest.raises(LabError) as caught:
        shown(log, "build-failed.jsonl")
    text = str(caught.value)
    assert "step 2 of 4" in text and "seq 30" in text
    numbers = [line.strip() for line in text.splitlines() if line.strip().isdigit()]
    assert numbers == [str(number) for number in range(30 - LAST_LINES + 1, 31)]
    assert "non-zero code: 7" in text
    assert log.image_id == ""


def test_error_before_the_first_step():
    with pytest.raises(LabError, match="its first step"):
        BuildLog().feed({"error": "dockerfile parse error"})


def test_split_lines_are_joined():
    log = BuildLog()
    text = "Step 1/2 : RUN x\n\x1b[91mhalf\x1b[0m line\n"
    got = [line for piece in text for line in log.feed({"stream": piece})]
    assert got == ["step 1 of 2: RUN x", "  half line"]


def test_escapes_and_overwritten_lines_are_cleaned():
    assert remove_overwritten_text("\x1b[31m10%\r\x1b[0m100%\r") == "100%"
