"""Measurements of the console: its start, a key while output streams, a decision, a change of leader, and idling."""

import asyncio
import re
import sys
import time
from collections import defaultdict
from contextlib import asynccontextmanager
from itertools import cycle, islice
from pathlib import Path

from textual import events

from pghalab.app import PghalabApp
from pghalab.cluster import etcd
from pghalab.cluster.health import judge_health
from pghalab.cluster.patroni import PREFIX
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.run_options import RunOptions
from pghalab.lab.host.paths import state_dir
from pghalab.widgets.cluster_map import MapView
from pghalab.widgets.lesson.step import StepView
from pghalab.widgets.live_pane import MapPane
from pghalab.widgets.story import StoryView
from tests.bench.finished_course import write_finished_course
from tests.support.terminal.program import Terminal
from tests.support.waiting import until

IDLE_SECONDS = 60
KEYS_PER_ROUND = 125
"""They fit into the time limit of the step whose command prints."""
KEY_ROUNDS = 8
"""Of 1,000 keys, ten are slower than the 99th percentile, so a single one does not decide it."""
APP = Path(sys.modules[PghalabApp.__module__].__file__).parent
BARE_APP = """
from textual.app import App
from textual.widgets import Footer, Header

class Bare(App):
    BINDINGS = [("q", "quit", "Leave-the-bare-app")]

    def compose(self):
        yield Header()
        yield Footer()

Bare().run()
"""


def measure_start(rounds=30):
    """Return the seconds until some programs show their text, by name, and those of an empty Textual app.

    Each is the minimum, because everything else that the machine does only adds to them.
    """
    # A new user is offered the routes, and a returning one the parts.
    definition = load_course().definition
    route = definition.routes["build"].title
    part = definition.parts["build"]
    write_finished_course(state_dir("bench-done"))
    programs = {
        "home screen": (route, "-m", "pghalab", "--lab", "bench-new"),
        "home screen after the course": (part, "-m", "pghalab", "--lab", "bench-done"),
        "ask": ("Why does pg_wal fill the disk", "-m", "pghalab", "ask", "pg_wal fills the disk"),
        "--help": ("options:", "-m", "pghalab", "--help"),
    }
    seconds = defaultdict(list)
    bare_seconds = []
    for _ in range(rounds):
        for name, program in programs.items():
            seconds[name].append(_time_start(*program))
        bare_seconds.append(_time_start("Leave-the-bare-app", "-c", BARE_APP))
    return {name: min(times) for name, times in seconds.items()}, min(bare_seconds)


def _time_start(text, *arguments):
    """Return the seconds until Python with these arguments shows a text in a terminal."""
    with Terminal([sys.executable, *arguments]) as terminal:
        return terminal.wait_for(text)


def measure_idle(lab):
    """Return the processor share of a console that shows the whole cluster."""
    with Terminal([sys.executable, "-m", "pghalab", "--lab", lab.name], columns=200, rows=50) as terminal:
        terminal.wait_for("accepts writes")
        terminal.press("v")
        terminal.wait_for("Replica")
        terminal.idle(5)
        return terminal.idle(IDLE_SECONDS)


class MeasuredApp(PghalabApp):
    """The console, with a function that is called after each repaint."""

    # Relative paths would start at this file.
    CSS_PATH = [APP / path for path in PghalabApp.CSS_PATH]  # noqa: RUF012

    def __init__(self, lab_name):
        super().__init__(lab_name)
        self.painted = lambda: None

    def _display(self, screen, renderable):
        super()._display(screen, renderable)
        self.painted()


@asynccontextmanager
async def open_console(lab_name, size):
    """A console that is connected to every node, with the pilot that presses its keys."""
    app = MeasuredApp(lab_name)
    async with app.run_test(size=size) as pilot:
        state = app.session.state
        try:
            await until(lambda: state.backend is not None and state.cluster.patroni.value, 60)
            await until(lambda: all(node.link == "up" for node in state.backend.lab.nodes.values()), 60)
            yield app, pilot
        finally:
            await app.session.close()


STREAM = """exec python3 -c '
import time
start = time.monotonic(); n = 0
while True:
    due = int((time.monotonic() - start) * 6000)
    for i in range(n, due):
        print("Step", i, ": RUN unpacking package number", i, "of the build log")
    print(end="", flush=True); n = due; time.sleep(0.02)
'"""


async def measure_keys(lab):
    """Seconds from each key to its repaint while a command prints, and the lines that it printed each second."""
    latencies = []
    rates = []
    async with open_console(lab.name, (120, 24)) as (app, _):
        app.session.state.keeps_cluster = True
        app.open_step("replicas-list-final")
        await until(lambda: not app.session.task_runner.busy, 60)
        for _ in range(KEY_ROUNDS):
            round_latencies, rate = await _scroll_during_output(app)
            latencies += round_latencies
            rates.append(rate)
    return latencies, min(rates)


async def _scroll_during_output(app):
    """Run the printing command once, and return the latencies of the keys and its lines per second."""
    runner = app.session.task_runner
    assert runner.run_step("replicas-list-final", RunOptions(command=STREAM, again=True))
    output = runner.active.buffer
    await until(lambda: output.total > 20_000, 60)
    began = time.perf_counter()
    printed = output.total
    lesson = app.screen.query_one(StepView)
    lesson.focus()
    lesson.scroll_home(animate=False)
    latencies = []
    for key in islice(cycle("jjkk"), KEYS_PER_ROUND):
        await asyncio.sleep(0.1)
        latencies.append(await _time_scroll(app, lesson, key))
    assert runner.busy, "the command has ended before the last key"
    rate = (output.total - printed) / (time.perf_counter() - began)
    runner.stop()
    await until(lambda: not runner.busy, 60)
    return latencies, rate


async def _time_scroll(app, lesson, key):
    """Press a key, and return the seconds until the lesson is painted at another position."""
    painted_at = asyncio.get_running_loop().create_future()
    corner = lesson.content_region.offset
    # Not `scroll_y`: a frame with the command's output can come between its change and the new layout.
    widget_and_region = app.screen.get_widget_at(*corner)

    def painted():
        now = time.perf_counter()
        if not painted_at.done() and app.screen.get_widget_at(*corner) != widget_and_region:
            painted_at.set_result(now)

    app.painted = painted
    pressed_at = time.perf_counter()
    app.post_message(events.Key(key, None))
    return await asyncio.wait_for(painted_at, 10) - pressed_at


async def measure_story(lab, switchovers=3):
    """Seconds from the time in each of Patroni's log lines until the cluster view shows its decision."""
    latencies_by_event = {}
    async with open_console(lab.name, (200, 50)) as (app, pilot):
        state = app.session.state
        # The lab was prepared up to a question, which would hide the story.
        app.session.progress_actions.open_step(state.course.steps[0].id)
        await pilot.press("v")
        await until(lambda: app.screen.query(StoryView) and not state.cluster.hides_story, 60)
        story = app.screen.query_one(StoryView)
        began = time.time()

        def painted():
            rows = story.render().plain.splitlines()
            for event in state.cluster.events:
                # The end of a promotion has no log line of its own.
                if event.at < began or event.decision in ("", "promoted") or event in latencies_by_event:
                    continue
                clock = time.strftime("%H:%M:%S", time.localtime(event.at))
                if any(clock in row and event.node in row and event.text in row for row in rows):
                    latencies_by_event[event] = time.time() - event.at

        app.painted = painted
        await until(lambda: judge_health(state.cluster) == "healthy", 120)
        for _ in range(switchovers):
            leader = state.cluster.patroni.value.leader
            request = f"""curl -sf -d '{{"leader": "{leader}"}}' localhost:8008/switchover"""
            await state.backend.lab.nodes[leader].run(request, timeout=60)
            await until(lambda leader=leader: state.cluster.patroni.value.leader not in (leader, None), 60)
            await until(lambda: judge_health(state.cluster) == "healthy", 120)
        app.painted = lambda: None
    return list(latencies_by_event.values())


async def measure_leader(lab, changes=30):
    """Seconds from each change of the leader key until the map shows it. Patroni does not run afterwards."""
    latencies = []
    async with open_console(lab.name, (200, 50)) as (app, _):
        nodes = list(app.session.state.backend.lab.nodes.values())
        keys = await etcd.get_prefix(nodes[0], PREFIX)
        # Only Patroni would change the keys. Written again, they have no lease and do not expire.
        for node in nodes[:3]:
            await node.run("pkill -9 -f [b]in/patroni; pkill -9 -x postgres; true")

        async def put(key, value):
            """Write a key, and return the time before that; containers share this machine's clock."""
            done = await nodes[0].run(f"date +%s.%N; etcdctl put {key}", user="postgres", stdin=value)
            return float(done.stdout.split()[0])

        for key, value in keys.items():
            await put(key, value)
        app.session.state.keeps_cluster = True
        app.open_step("replicas-list-final")
        await until(lambda: app.screen.query(MapPane), 60)
        shown = {}

        def painted():
            drawing = str(app.screen.query_one(MapPane).query_one(MapView).visual)
            # The boxes shorten the long names of this lab.
            for name in re.findall(r"★ (\S+) holds the leader key", drawing):
                shown.setdefault(name, time.time())

        for change in range(1, changes + 1):
            name = nodes[change % 3].name
            app.painted = painted
            shown.clear()
            began = await put(f"{PREFIX}leader", name)
            await until(lambda name=name: name in shown, 60)
            latencies.append(shown[name] - began)
    return latencies
