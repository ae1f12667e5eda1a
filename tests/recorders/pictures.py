"""Take the manual's pictures on a lab of their own."""

import time

from pghalab.suggested_commands import DEFAULT_LAB
from tests.recorders.class_pictures import take_board, take_participant
from tests.recorders.console_pictures import take_console, take_doctor, take_home
from tests.recorders.labs import Labs
from tests.recorders.map_picture import take_map
from tests.recorders.night_picture import take_night
from tests.recorders.play_film import film_failover
from tests.recorders.presentation_pictures import take_presentation

PICTURES = {
    "home": take_home,
    "console": take_console,
    "participant": take_participant,
    "failover": film_failover,
    "projector": take_presentation,
    "notes": take_presentation,
    "phone": take_presentation,
    "doctor": take_doctor,
    "map": take_map,
    "class": take_board,
    "night": take_night,
}
"""The function that takes each picture. The order matters: first a new lab, then a cluster without a failover."""


async def take_pictures(names, folder):
    """Take the pictures with these names, and write them into a folder; raises RecordingFailed."""
    folder.mkdir(parents=True, exist_ok=True)
    async with Labs().reserve(prefix=DEFAULT_LAB) as lab:
        for take in dict.fromkeys(take for name, take in PICTURES.items() if name in names):
            started = time.monotonic()
            files = await take(lab)
            for name, content in files.items():
                (folder / name).write_bytes(content)
            sizes = ", ".join(f"{name} ({len(content) // 1000} kB)" for name, content in files.items())
            print(f"Took {sizes} in {time.monotonic() - started:.0f} s.")
