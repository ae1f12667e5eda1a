"""The manual's pictures of the console. Each function takes a lab's name, and returns files by their names."""

from dataclasses import replace

from pghalab.app import PghalabApp
from pghalab.lab.host.paths import state_root
from pghalab.screens.lesson.screen import LessonScreen
from tests.bench.console import open_console
from tests.recorders.drawing import to_png
from tests.recorders.labs import run_pghalab
from tests.recorders.screens import MAX_WAIT_SECONDS, enter_command, export_screen, settle
from tests.support.ui.night import see
from tests.support.waiting import until

FIRST_PAGE = "first-cluster"
KILL = "first-kill"
HOME_SIZE = (100, 24)
CONSOLE_SIZE = (120, 40)
DOCTOR_SIZE = (120, 22)
WRITTEN_FOR = 30
"""Seconds for which the shop has written before a picture, so that its bar is filled."""
DEFAULT_STATE_ROOT = "~/.local/state/pghalab"


async def take_home(lab):
    """The home screen as a new user sees it. The lab must be new."""
    app = PghalabApp(lab)
    async with app.run_test(size=HOME_SIZE):
        state = app.session.state
        try:
            await until(lambda: state.backend is not None and state.cluster.nodes.value is not None, MAX_WAIT_SECONDS)
            await settle(app)
            screen = export_screen(app, lab)
        finally:
            await app.session.close()
    return {"home.png": await to_png(screen)}


async def open_kill_step(app):
    """Open the step that kills the leader, and wait until the shop has written for a while."""
    app.open_step(KILL)
    await until(lambda: isinstance(app.screen, LessonScreen), MAX_WAIT_SECONDS)
    state = app.session.state
    await until(
        lambda: any(len(one.per_second) >= WRITTEN_FOR for one in state.cluster.writes.value or ()), MAX_WAIT_SECONDS
    )


async def take_console(lab):
    """A lesson with a shell, beside a healthy cluster."""
    await run_pghalab(lab, "goto", KILL)
    async with open_console(lab, CONSOLE_SIZE) as (app, pilot):
        # Another command on the page of the kill would count as an attempt, and show why its goal is not reached.
        app.open_step(FIRST_PAGE)
        await until(lambda: isinstance(app.screen, LessonScreen), MAX_WAIT_SECONDS)
        await pilot.press("s")
        await until(lambda: any(shell.prompts for shell in app.session.shells.all), MAX_WAIT_SECONDS)
        await enter_command(app, pilot, "patronictl list")
        await until(lambda: app.screen.step_view.has_typed, MAX_WAIT_SECONDS)
        await open_kill_step(app)
        app.screen.reveal("patroni")
        app.screen.reveal("etcd")
        await see(app, "Kill the leader", "| Leader ", seconds=MAX_WAIT_SECONDS)
        await settle(app)
        screen = export_screen(app, lab)
    return {"console.png": await to_png(screen)}


def hide_state_root(session):
    """Let the doctor name the default state folder, because the manual shows no path of this machine."""
    run_doctor = session.run_doctor

    async def run_doctor_with_default(**options):
        return [
            replace(finding, found=finding.found.replace(str(state_root()), DEFAULT_STATE_ROOT))
            for finding in await run_doctor(**options)
        ]

    session.run_doctor = run_doctor_with_default


async def take_doctor(lab):
    """The doctor's screen while Patroni is stopped on a replica."""
    await run_pghalab(lab, "goto", "failover")
    async with open_console(lab, DOCTOR_SIZE) as (app, pilot):
        state = app.session.state
        hide_state_root(app.session)
        leader = state.cluster.patroni.value.leader
        replica = next(node for name, node in state.backend.lab.nodes.items() if name != leader)
        await replica.run("systemctl stop patroni")
        try:
            await pilot.press("d")
            await see(app, f"Patroni is not running on {replica.name}", seconds=MAX_WAIT_SECONDS)
            await settle(app)
            screen = export_screen(app, lab)
        finally:
            await replica.run("systemctl start patroni")
    return {"doctor.png": await to_png(screen)}
