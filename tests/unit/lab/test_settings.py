"""Lab settings are stored, validated, and survive a damaged file."""

import json
from dataclasses import replace

import pytest

from pghalab.lab.host.paths import state_dir
from pghalab.lab.settings import (
    NodeLimits,
    default_settings,
    load_settings,
    save_settings,
    settings_file,
    validate_settings,
)
from pghalab.lab.types import LabError


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    return tmp_path / "state"


def test_default_settings_match_the_tutorial():
    settings = default_settings("pgha")
    assert (settings.prefix, settings.network, settings.subnet, settings.nodes) == ("pgha", "pghanet", "192.168.50", 5)
    assert settings.addresses == {f"pgha{number}": f"192.168.50.{9 + number}" for number in range(1, 6)}
    assert settings.auth_method == "scram-sha-256"
    assert settings.nodelist.startswith("pgha1:192.168.50.10 pgha2:192.168.50.11 ")


def test_passwords_are_random_and_not_shown():
    one = default_settings("pgha")
    other = default_settings("pgha")
    assert one.password != other.password
    assert one.password not in repr(one)


@pytest.mark.parametrize(("lab", "prefix"), [("demo", "demo"), ("lab2", "lab2-"), ("my_lab", "my-lab")])
def test_names_derive_from_the_lab(lab, prefix):
    settings = default_settings(lab)
    assert (settings.prefix, settings.network) == (prefix, f"{lab}net")


def test_settings_survive_saving():
    settings = replace(default_settings("demo"), subnet="10.1.2", nodes=3, password="s3cr$t'", auth_method="md5")
    save_settings(settings)
    loaded = load_settings("demo")
    assert loaded == settings
    assert (loaded.origin, loaded.notices) == ("file", ())
    assert settings_file("demo").stat().st_mode & 0o777 == 0o600
    assert state_dir("demo").stat().st_mode & 0o777 == 0o700


def test_only_clones_store_limits():
    usual = default_settings("demo")
    save_settings(usual)
    assert not {"limits", "origin"} & json.loads(settings_file("demo").read_text()).keys()
    clone = replace(usual, containers="a1-", limits=NodeLimits(memory=10, processors=0.5))
    save_settings(clone)
    assert load_settings("demo") == clone


def test_missing_file_means_defaults():
    assert (load_settings("demo").origin, load_settings("demo").notices) == ("defaults", ())


def _stored(**changes):
    good = {
        "name": "demo",
        "prefix": "demo",
        "network": "demonet",
        "subnet": "10.1.2",
        "image": "i:1",
        "nodes": 5,
        "password": "x",
        "auth_method": "md5",
    }
    return json.dumps({**good, **changes})


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"{",
        b"[]",
        b"\xff\xfe\x00",
        _stored(nodes="5").encode(),
        _stored(nodes=True).encode(),
        _stored(nodes=0).encode(),
        _stored(subnet="10.1").encode(),
        _stored(name="other").encode(),
        _stored(auth_method="plain").encode(),
        b'{"name": "demo"}',
    ],
)
def test_corrupt_file_is_renamed_and_reported(content):
    state_dir("demo")
    path = settings_file("demo")
    path.write_bytes(content)
    settings = load_settings("demo")
    assert settings.origin == "defaults"
    kept = list(path.parent.glob("settings.json.corrupt-*"))
    assert [one.read_bytes() for one in kept] == [content]
    assert kept[0].name in settings.notices[0]
    assert not path.exists()
    assert load_settings("demo").notices == ()


@pytest.mark.parametrize(
    "change",
    [
        {"name": "Bad"},
        {"name": "../x"},
        {"name": ""},
        {"prefix": "pg1"},
        {"prefix": "pg_a"},
        {"prefix": "-a"},
        {"network": "a b"},
        {"subnet": "192.168.50.0"},
        {"subnet": "192.168.256"},
        {"subnet": "192.168.050"},
        {"subnet": "127.0.0"},
        {"subnet": "224.1.1"},
        {"nodes": 51},
        {"image": ""},
        {"image": "a b"},
        {"password": ""},
        {"password": "two words"},
        {"password": "line\nbreak"},
        {"password": "pässword"},
        {"auth_method": "plain"},
    ],
)
def test_invalid_settings_are_errors_with_advice(change):
    with pytest.raises(LabError) as caught:
        validate_settings(replace(default_settings("pgha"), **change))
    assert caught.value.fix


def test_read_only_loading_writes_nothing(state):
    assert load_settings("demo", read_only=True).origin == "defaults"
    assert not state.exists()
    state_dir("demo")
    settings_file("demo").write_text("{")
    loaded = load_settings("demo", read_only=True)
    assert "Cannot use the settings" in loaded.notices[0]
    assert [file.name for file in settings_file("demo").parent.iterdir()] == ["settings.json"]


def test_unusable_state_folder_is_an_error(tmp_path, monkeypatch):
    (tmp_path / "file").write_text("")
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "file"))
    with pytest.raises(LabError) as caught:
        load_settings("pgha")
    assert "PGHALAB_STATE_DIR" in caught.value.fix


def test_settings_of_a_newer_release_stay_in_place():
    save_settings(default_settings("demo"))
    text = settings_file("demo").read_text().replace('"version": 1', '"version": 2')
    settings_file("demo").write_text(text)
    with pytest.raises(LabError, match=r"its version is 2.*\nUpdate pghalab"):
        load_settings("demo")
    assert settings_file("demo").read_text() == text
