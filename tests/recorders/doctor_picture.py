"""Take the manual's picture of the doctor, on a real lab.

`python -m tests.recorders.doctor_picture --lab NAME` writes `docs/doctor.png`. It needs a lab on which
`pghalab goto failover` was run, Chromium and Pillow (`pip install pillow`). It stops Patroni on a replica, and starts
it again.
"""

import asyncio
from dataclasses import replace

from pghalab.lab.host.paths import state_root
from tests.bench.console import open_console
from tests.recorders.console_pictures import COLUMNS, draw, parse_lab, write_png
from tests.ui.night import see

DEFAULT_STATE_ROOT = "~/.local/state/pghalab"


def hide_state_root(session):
    """Let the doctor name the default state folder, because the manual shows no path of this machine."""
    run_doctor = session.run_doctor

    async def run_doctor_with_default(**options):
        return [
            replace(finding, found=finding.found.replace(str(state_root()), DEFAULT_STATE_ROOT))
            for finding in await run_doctor(**options)
        ]

    session.run_doctor = run_doctor_with_default


async def take_picture(lab):
    """Return the doctor's screen while Patroni is stopped on a replica, as SVG."""
    async with open_console(lab, (COLUMNS, 22)) as (app, pilot):
        state = app.session.state
        hide_state_root(app.session)
        await see(app, " leads, timeline", seconds=60)
        leader = state.cluster.patroni.value.leader
        replica = next(node for name, node in state.backend.lab.nodes.items() if name != leader)
        await replica.run("systemctl stop patroni")
        try:
            await pilot.press("d")
            await see(app, f"Patroni is not running on {replica.name}", seconds=60)
            await pilot.pause(1)
            return app.export_screenshot(title="pghalab")
        finally:
            await replica.run("systemctl start patroni")


async def main():
    (picture,) = await draw([await take_picture(parse_lab(__doc__))], 1300)
    write_png("doctor", picture)


if __name__ == "__main__":
    asyncio.run(main())
