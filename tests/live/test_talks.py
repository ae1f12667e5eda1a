"""The talks that the manual offers, presented with a remote on a new lab."""

import re
import shlex

import pytest

from pghalab.lab.host.paths import user_settings_file
from pghalab.lab.settings import save_settings
from tests.live.talk import Speaker, open_projector
from tests.paths import ROOT

MANUAL = (ROOT / "docs/presenting.md").read_text(encoding="utf-8")
MAX_CLICKS_PER_MINUTE = 3


# Beside other proofs, the longer talks would exceed the time limit.
@pytest.mark.parametrize("minutes", [20, *(pytest.param(minutes, marks=pytest.mark.soak) for minutes in (45, 90))])
async def test_talk_of_the_manual_fits_its_slot(make_settings, minutes):
    arguments, planned = re.search(rf"`pghalab demo ([^`]* --minutes {minutes})` \| (\d+) ", MANUAL).groups()
    settings = await make_settings(5)
    save_settings(settings)
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text("[demo]\nspeed = 8\n", encoding="utf-8")
    async with open_projector(settings.name, *shlex.split(arguments), size=(100, 28)) as projector:
        speaker = Speaker(projector)
        await speaker.present()
        projector.screen.until(lambda screen: "Thank you" in screen, "the end")
    first = projector.received[0]
    assert round(first.planned / 60) == int(planned) < minutes == first.slot.seconds / 60
    assert len(speaker.pages) <= MAX_CLICKS_PER_MINUTE * int(planned)
    print(f"{len(speaker.pages)} clicks; the screen was still for {max(speaker.still_seconds_by_step.values()):.1f} s")
