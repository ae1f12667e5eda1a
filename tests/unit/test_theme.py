"""The colours of the themes: on a light projector, and in a terminal with 256 colours."""

import re
from itertools import combinations, product
from math import dist
from pathlib import Path

import pytest
from rich.color import ColorSystem
from textual.color import Color, rgb_to_lab

import pghalab
from pghalab.theme import ACCENT, BAD, DARK, LIGHT, OK, PRESENTATION_THEMES, WARN

THEME = PRESENTATION_THEMES["light"]
COLOURS = THEME.to_color_system().generate() | THEME.variables
TONES = {style: Color.parse(COLOURS[style.removeprefix("$")]) for style in (OK, WARN, BAD, ACCENT)}
THEMES = (DARK, LIGHT, *PRESENTATION_THEMES.values())
USED_BY_TEXTUAL = (
    "$scrollbar",
    "$scrollbar-hover",
    "$scrollbar-active",
    "$scrollbar-background",
    "$block-cursor-background",
    "$block-cursor-blurred-background",
    "$input-selection-background",
    "$screen-selection-background",
)
MAX_DISTANCE = 20
"""In CIE L*a*b*. Neighbours in the colour cube are about that far apart; a bar that turns navy moves by 60."""


def measure_luminance(colour):
    """Return the relative luminance, as WCAG defines it."""
    red, green, blue = (v / 12.92 if v <= 0.04045 else ((v + 0.055) / 1.055) ** 2.4 for v in colour.normalized)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def test_tones_of_a_light_projector_differ():
    for one, other in combinations(TONES, 2):
        assert dist(rgb_to_lab(TONES[one]), rgb_to_lab(TONES[other])) > 40, (one, other)


def test_tones_of_a_light_projector_are_legible():
    for tone, ground in product(TONES, ("background", "panel")):
        contrast = (measure_luminance(Color.parse(COLOURS[ground])) + 0.05) / (measure_luminance(TONES[tone]) + 0.05)
        assert contrast >= 4.5, (tone, ground)


def list_used_colours():
    """Return the variables that the styles use, each with its opacity if it has one: `$panel 60%`."""
    package = Path(pghalab.__file__).parent
    files = [*package.rglob("*.tcss"), *package.rglob("*.py")]
    pattern = re.compile(r"\$[a-z]+(?:-[a-z0-9]+)*(?: \d+%)?")
    return {*USED_BY_TEXTUAL, *(used for file in files for used in pattern.findall(file.read_text(encoding="utf-8")))}


def resolve(used, variables):
    """Return a colour as it appears on the theme's background; None if it is not a fixed colour of the theme."""
    name, _, opacity = used.removeprefix("$").partition(" ")
    value, _, own_opacity = variables.get(name, "").partition(" ")
    if not value.startswith("#"):
        return None
    share = int((opacity or own_opacity or "100%").removesuffix("%")) / 100
    return Color.parse(variables["background"]) + Color.parse(value).multiply_alpha(share)


def reduce_to_256(colour):
    return Color(*colour.rich_color.downgrade(ColorSystem.EIGHT_BIT).get_truecolor())


@pytest.mark.parametrize("theme", THEMES, ids=lambda theme: theme.name)
def test_colours_survive_a_terminal_with_256(theme):
    variables = theme.to_color_system().generate() | theme.variables
    colours = {used: colour for used in list_used_colours() if (colour := resolve(used, variables)) is not None}
    assert {"$panel", "$panel 60%", "$text-error", *USED_BY_TEXTUAL} <= colours.keys()
    changed = {
        used: (colour.hex, reduce_to_256(colour).hex)
        for used, colour in colours.items()
        if dist(rgb_to_lab(colour), rgb_to_lab(reduce_to_256(colour))) > MAX_DISTANCE
    }
    assert not changed
    for shade in ("$panel", "$scrollbar"):
        assert reduce_to_256(colours[shade]) != reduce_to_256(colours["$background"]), shade
