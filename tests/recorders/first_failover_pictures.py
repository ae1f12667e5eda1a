"""The pictures of docs/first-failover.md, taken while the keys of that guide are pressed."""

from pghalab.app import PghalabApp
from pghalab.suggested_commands import DEFAULT_LAB
from tests.recorders.drawing import to_png
from tests.recorders.labs import Labs
from tests.recorders.screens import MAX_WAIT_SECONDS, export_screen, settle
from tests.support.ui.night import see
from tests.support.waiting import until

SIZE = (110, 28)
MAX_BUILD_SECONDS = 600.0
GUESS = "10"
WRITTEN_SECONDS = 20
"""How long the shop has written before the kill, so that its bar is filled."""
DOWN_SECONDS = 8.0
"""How long the shop has been down in the picture of the outage. The key of the dead leader lasts at least 20 s."""


async def take_first_failover(_):
    """The guide begins without nodes, so it has a lab of its own."""
    async with Labs().reserve(prefix=DEFAULT_LAB) as lab:
        app = PghalabApp(lab)
        async with app.run_test(size=SIZE) as pilot:
            try:
                screens = await follow_guide(app, pilot, lab)
            finally:
                await app.session.close()
    return {name: await to_png(screen) for name, screen in screens.items()}


async def follow_guide(app, pilot, lab):
    """Return the screens as SVG, by the names of their files."""
    screens = {}
    await see(app, "no nodes", "See a failover", seconds=MAX_WAIT_SECONDS)
    session = app.session

    def list_writers():
        return session.state.cluster.writes.value or ()

    await pilot.press("enter")
    await see(app, "Meet the cluster", "Prepare the lesson", seconds=MAX_WAIT_SECONDS)
    await until(lambda: not session.task_runner.busy, MAX_BUILD_SECONDS)
    await pilot.press("enter")
    await see(app, "How long will the shop")
    await pilot.press(*GUESS)
    await settle(app)
    screens["first-guess.png"] = export_screen(app, lab)
    await pilot.press("enter")
    await until(lambda: session.state.is_done("first-estimate"))
    await pilot.press("enter")
    await see(app, "Kill the leader")
    await until(lambda: any(len(writer.per_second) >= WRITTEN_SECONDS for writer in list_writers()), MAX_WAIT_SECONDS)
    await pilot.press("enter")
    await until(lambda: any(writer.silent >= DOWN_SECONDS for writer in list_writers()), MAX_WAIT_SECONDS)
    await see(app, "expires in")
    screens["first-outage.png"] = export_screen(app, lab)
    await until(lambda: session.state.is_done("first-kill"), MAX_WAIT_SECONDS)
    await settle(app)
    await pilot.press("enter")
    await see(app, "Measure the outage")
    await pilot.press("enter")
    await until(lambda: session.state.is_done("first-measure"), MAX_WAIT_SECONDS)
    await settle(app)
    screens["first-result.png"] = export_screen(app, lab)
    return screens
