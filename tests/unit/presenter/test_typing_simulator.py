"""Simulated typing, and the presenter's settings for it."""

from __future__ import annotations

from random import Random

import pytest

from pghalab.lab.host.paths import user_settings_file
from pghalab.presenter import settings
from pghalab.presenter.typing_simulator import (
    MAX_COMMAND_SECONDS,
    MAX_SPEED_FACTOR,
    MIN_SPEED_FACTOR,
    TypingSimulator,
    TypingSpeed,
    simulate_delays,
)

COMMAND = "sudo -E -u postgres /bin/bash -l <<'END'\necho \"$PGDATA\"\nEND"


def test_long_command_is_typed_faster():
    assert sum(simulate_delays("x" * 2000, 0.5, Random(1))) == pytest.approx(MAX_COMMAND_SECONDS)
    assert sum(simulate_delays("patronictl list", 0.5, Random(1))) < MAX_COMMAND_SECONDS <= 2


def test_every_character_is_typed_once_in_order():
    keys = TypingSimulator(COMMAND, simulate_delays(COMMAND, 0.5, Random(2)))
    out = ""
    while keys.left:
        soon = keys.seconds_left
        assert keys.advance(soon / 2) == "", "not before its time"
        came = keys.advance(soon / 2 + 1e-9)
        assert len(came) == 1
        out += came
    assert out == COMMAND and keys.seconds_left == 0.0 and keys.advance(99.0) == ""


def test_late_characters_are_typed_together():
    keys = TypingSimulator("abcdef", [0.1] * 6)
    assert keys.advance(0.35) == "abc"
    assert keys.seconds_left == pytest.approx(0.05)
    assert keys.type_next(1) == "d" and keys.seconds_left == pytest.approx(0.1)
    assert keys.type_next() == "ef" and keys.left == 0 and keys.type_next() == ""


def test_speed_is_limited():
    typing_speed = TypingSpeed()
    assert typing_speed.faster(1).faster(-1).speed == pytest.approx(1.0)
    assert typing_speed.faster(99).speed == MAX_SPEED_FACTOR and typing_speed.faster(-99).speed == MIN_SPEED_FACTOR
    assert TypingSpeed(1.0, 0.2, True).faster(1).instant


@pytest.fixture
def expected(own_state):
    def load(*lines):
        user_settings_file().parent.mkdir(parents=True, exist_ok=True)
        user_settings_file().write_text("\n".join(["[demo]", *lines]))
        return settings.load()

    return load


def test_settings_are_read(expected):
    found, wrong = expected("# for the big hall", "speed = 2  # times", "jitter = 0.25", 'background = "light"')
    assert wrong == [] and found == settings.PresenterSettings(TypingSpeed(2.0, 0.25), "light")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("speed = 0", "a number from 0.25 to 8"),
        ("speed = nan", "a number from 0.25 to 8"),
        ("speed = true", "a number from 0.25 to 8"),
        ("jitter = 1.5", "a number from 0 to 1"),
        ('jitter = "much"', "a number from 0 to 1"),
        ('background = "pink"', '"dark" or "light"'),
        ("tempo = 1", "expected speed"),
        ("background.x = 1", '"dark" or "light"'),
    ],
)
def test_invalid_setting_is_reported_and_ignored(expected, line, message):
    found, wrong = expected("jitter = 0.1" if "jitter" not in line else "speed = 1", line)
    assert len(wrong) == 1 and ", `demo." in wrong[0] and message in wrong[0]
    assert found in (settings.PresenterSettings(TypingSpeed(1.0, 0.1)), settings.PresenterSettings())


def test_settings_file_is_optional(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    assert settings.load() == (settings.PresenterSettings(), [])
    user_settings_file().write_text('[keymap]\nlesson.fly = "x"\n[demo]\nspeed = 1.5\njitter = 7\n')
    found, wrong = settings.load()
    assert found.typing_speed.speed == 1.5 and [line.split("`")[1] for line in wrong] == ["demo.jitter"]
    user_settings_file().write_text("demo.speed = 2")
    assert settings.load()[0].typing_speed.speed == 2
    user_settings_file().write_bytes(b"\xff\xfe")
    assert settings.load() == (settings.PresenterSettings(), []), (
        "what is wrong with the whole file is told with the keys"
    )
