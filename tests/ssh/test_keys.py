"""The console's key pair and the pinned host keys."""

import json
from concurrent.futures import ThreadPoolExecutor

import asyncssh

from pghalab.lab.ssh.keys import KEY_NAME, PINS_NAME, PinnedHostKeys, ensure_console_key, public_key


def test_key_pair_is_private_and_created_once(tmp_path):
    public = ensure_console_key(tmp_path / "lab")
    path = tmp_path / "lab" / KEY_NAME
    assert path.stat().st_mode & 0o777 == 0o600
    assert public.startswith("ssh-ed25519 ")
    key = asyncssh.read_private_key(path)
    assert key.export_public_key().decode().strip() == public
    assert ensure_console_key(tmp_path / "lab") == public
    assert sorted(file.name for file in path.parent.iterdir()) == [KEY_NAME]


def test_simultaneous_consoles_share_one_key(tmp_path):
    with ThreadPoolExecutor(8) as pool:
        keys = set(pool.map(lambda _: ensure_console_key(tmp_path), range(16)))
    assert len(keys) == 1


def test_key_mode_is_repaired(tmp_path):
    public = ensure_console_key(tmp_path)
    path = tmp_path / KEY_NAME
    path.chmod(0o644)
    assert ensure_console_key(tmp_path) == public
    assert path.stat().st_mode & 0o777 == 0o600


def test_lost_private_key_is_recreated(tmp_path):
    public = ensure_console_key(tmp_path)
    path = tmp_path / KEY_NAME
    path.unlink()
    assert public_key(tmp_path) is None
    recreated = ensure_console_key(tmp_path)
    assert recreated != public
    assert public_key(tmp_path) == recreated


def test_damaged_private_key_is_renamed_and_recreated(tmp_path):
    public = ensure_console_key(tmp_path)
    path = tmp_path / KEY_NAME
    path.write_text("rubbish")
    assert public_key(tmp_path) is None
    assert ensure_console_key(tmp_path) != public
    assert [file.read_text() for file in tmp_path.iterdir() if "corrupt" in file.name] == ["rubbish"]


def test_read_only_use_writes_nothing(tmp_path):
    (tmp_path / PINS_NAME).write_text("{")
    pins = PinnedHostKeys(tmp_path, read_only=True)
    assert public_key(tmp_path / "none") is None and pins.get("a") is None
    pins.set("a", "ssh-ed25519 AAAA")
    assert pins.get("a") == "ssh-ed25519 AAAA"
    assert [file.name for file in tmp_path.iterdir()] == [PINS_NAME]
    assert (tmp_path / PINS_NAME).read_text() == "{"


def test_pins_are_stored_by_container(tmp_path):
    pins = PinnedHostKeys(tmp_path)
    assert pins.get("a") is None
    pins.set("a", "ssh-ed25519 AAAA\n")
    pins.set("b", "ssh-ed25519 BBBB")
    assert PinnedHostKeys(tmp_path).get("a") == "ssh-ed25519 AAAA"
    pins.keep_only(["b", "c"])
    assert json.loads((tmp_path / PINS_NAME).read_text())["pins"] == {"b": "ssh-ed25519 BBBB"}


def test_pins_of_version_1_are_read(tmp_path):
    (tmp_path / PINS_NAME).write_text('{"a": "ssh-ed25519 AAAA"}')
    assert PinnedHostKeys(tmp_path).get("a") == "ssh-ed25519 AAAA"
