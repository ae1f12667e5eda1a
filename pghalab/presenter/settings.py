"""The `[demo]` section of the user's settings."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Literal

from pghalab.lab.host import user_settings
from pghalab.lab.host.user_settings import InvalidSetting
from pghalab.presenter.typing_simulator import MAX_SPEED_FACTOR, MIN_SPEED_FACTOR, TypingSpeed

BackgroundTheme = Literal["dark", "light"]
_FORM = 'expected speed = 1.5, jitter = 0.3 or background = "light"'


@dataclass(frozen=True, slots=True)
class PresenterSettings:
    """The user's settings for presentations, with defaults."""

    typing_speed: TypingSpeed = field(default_factory=TypingSpeed)
    background: BackgroundTheme = "dark"
    """The background of the audience's screen; light is easier to read in a bright room."""


def load() -> tuple[PresenterSettings, list[str]]:
    """Return the user's settings and a message for each invalid one."""
    settings = PresenterSettings()
    problems = []
    for name, value in user_settings.read_section("demo").items():
        try:
            settings = _apply_setting(settings, name, value)
        except InvalidSetting as error:
            problems.append(user_settings.describe(f"demo.{name}", error))
    return settings, problems


def _apply_setting(settings: PresenterSettings, name: str, value: object) -> PresenterSettings:
    match name:
        case "speed":
            return replace(
                settings,
                typing_speed=replace(settings.typing_speed, speed=_number(value, MIN_SPEED_FACTOR, MAX_SPEED_FACTOR)),
            )
        case "jitter":
            return replace(settings, typing_speed=replace(settings.typing_speed, jitter=_number(value, 0.0, 1.0)))
        case "background":
            if value == "dark" or value == "light":
                return replace(settings, background=value)
            raise InvalidSetting('must be "dark" or "light"')
        case _:
            raise InvalidSetting(_FORM)


def _number(value: object, least: float, most: float) -> float:
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not least <= value <= most:
        raise InvalidSetting(f"must be a number from {least:g} to {most:g}")
    return float(value)
