"""The console on real nodes: the engine stops, a command does not end, and outputs are large or binary.

All parts share one lab.
"""

from __future__ import annotations

import asyncio
import hashlib
from typing import Any

import pytest
from textual import events

from pghalab.app import PghalabApp
from pghalab.lab.deploy import lifecycle
from pghalab.lab.image.build import ca_bundle
from pghalab.screens.dialogs import HelpScreen
from pghalab.screens.lesson.screen import LessonScreen
from pghalab.session.output_buffer import MAX_SHOWN_LINES
from pghalab.widgets.lesson.output import OutputView
from tests.support.course.lesson_files import write_lesson
from tests.support.live.course_lab import image_builds, own_image
from tests.support.waiting import until

FLOODED = 20_000_000
FLOOD = f"seq 1 99999999 | head -c {FLOODED}"
MARKUP = "host all [all] 0/0 [/foo] [bold red]x[/] [@click=app.quit]y[/]"

LESSON = f"""---
id: faults
title: Faults
minutes: 1
credit: made for this test
needs: []
optional: false
---
What goes wrong.

## Build

```yaml step
id: build
kind: action
action: build
checks:
  - image: {{}}
```

## Deploy

```yaml step
id: deploy
kind: action
action: up
checks:
  - containers: {{}}
    within: 60
```

## Endless

```yaml step
id: endless
kind: command
node: pgha1
command: |
  nohup setsid sleep 47201 > /dev/null &
  (trap '' TERM HUP INT; while true; do sleep 47202; done) &
  ssh pgha2 "sleep 47203; sleep 47203" &
  while true; do echo still here; sleep 0.2; done
timeout: 1800
no_check: it is stopped
```

## Flood

```yaml step
id: flood
kind: command
node: pgha1
command: |
  {FLOOD}
timeout: 900
no_check: it only prints
```

## Rubbish

```yaml step
id: rubbish
kind: command
node: pgha1
command: |
  head -c 3000000 /dev/urandom
  printf '\\n\\033]0;title\\007\\033[2J\\033[?1049l\\n'
  echo '{MARKUP}'
timeout: 300
no_check: it only prints
```
"""


@pytest.fixture
async def settings(make_settings, engine):
    """The stored settings of a lab of two nodes, with a tag of its own for the image."""
    with own_image(await make_settings(2), engine) as made:
        yield made
        await lifecycle.down(engine, made, print, volumes=True)


async def press(app, key, condition):
    """Press a key and wait for its effect."""
    app.post_message(events.Key(key, None))
    await until(condition, 60)


async def press_run(app, step):
    """Go to a step and run it."""
    session = app.session
    await until(lambda: not session.task_runner.busy, 60)
    app.open_step(step)
    await until(lambda: isinstance(app.screen, LessonScreen) and app.screen.step.id == step, 60)
    before = session.task_runner.runs.get(step)
    await press(app, "r", lambda: session.task_runner.runs.get(step) is not before)
    return session.task_runner.runs[step]


async def ended(app, run, outcome, limit=120):
    await until(lambda: not run.active, limit)
    assert run.outcome == outcome, run.reason


async def test_engine_and_commands_that_fail_leave_the_console_alive(gate, settings, engine, tmp_path, monkeypatch):
    lessons = tmp_path / "lessons"
    lessons.mkdir()
    write_lesson(lessons / "01-faults.md", LESSON)
    app = PghalabApp(settings.name, lessons=lessons)
    async with app.run_test(size=(120, 40)):
        await until(lambda: app.session.state.backend is not None and app.session.state.lab_error is None, 60)
        assert app.session.state.is_course_loaded and app.session.state.course.problems == ()
        await _engine_dies_while_building(app, gate, engine, tmp_path, monkeypatch)
        await _engine_dies_while_deploying(app, gate, engine, settings)
        await _engine_is_gone_while_a_command_runs(app, gate)
        await _flood(app)
        await _rubbish(app)


async def _engine_dies_while_building(app, gate, engine, folder, monkeypatch):
    real = ca_bundle()
    bundle = folder / "bundle.pem"
    # Another certificate in the context: the steps after it are not cached.
    bundle.write_bytes((real.read_bytes() if real else b"") + f"\n# {folder}\n".encode())
    before = image_builds(engine)
    with monkeypatch.context() as patch:
        patch.setenv("PGHALAB_CA_BUNDLE", str(bundle))
        run = await press_run(app, "build")
        await until(lambda: image_builds(engine) - before, 120)
        await gate.shut()
        await ended(app, run, "failed")
    assert "container engine" in run.reason and "pghalab doctor" in run.reason
    assert "Traceback" not in run.reason
    await until(lambda: not image_builds(engine) - before, 60)
    # Without an engine, the next step fails at once.
    await ended(app, await press_run(app, "deploy"), "failed")
    assert "container engine" in app.session.task_runner.runs["deploy"].reason
    await gate.open()
    await ended(app, await press_run(app, "build"), "done")


async def _engine_dies_while_deploying(app, gate, engine, settings):
    def containers():
        found: list[Any] = engine.api.containers(all=True, filters={"label": f"pghalab.lab={settings.name}"})
        return found

    run = await press_run(app, "deploy")
    await until(containers, 60)
    await gate.shut()
    await ended(app, run, "failed")
    assert "container engine" in run.reason
    await gate.open()
    # The engine may have finished its work. Then the step has nothing to do.
    again = await press_run(app, "deploy")
    await until(lambda: not again.active, 120)
    assert again.outcome in ("done", "already"), again.reason
    assert {one["State"] for one in containers()} == {"running"}


async def _engine_is_gone_while_a_command_runs(app, gate):
    """The command continues without the engine, and `x` ends all its processes."""
    session = app.session
    assert session.state.backend is not None
    nodes = list(session.state.backend.lab.nodes.values())

    async def sleeping():
        return [(await node.run("pgrep -xa sleep | grep -o 4720. || true")).stdout for node in nodes]

    run = await press_run(app, "endless")
    await until(lambda: run.buffer.total > 5, 60)
    await gate.shut()
    lines = run.buffer.total
    await until(lambda: run.buffer.total > lines + 10, 60)
    while sorted("".join(await sleeping()).split()) != ["47201", "47202", "47203"]:
        await asyncio.sleep(0.1)
    await press(app, "x", lambda: not run.active)
    await ended(app, run, "stopped")
    assert await sleeping() == ["", ""]
    assert not session.task_runner.busy
    await gate.open()


async def _flood(app):
    """Keys are answered during 20 MB of output. The log has every byte, the screen the last lines."""
    session = app.session
    run = await press_run(app, "flood")
    answered = 0
    while run.active:
        await press(app, "question_mark", lambda: isinstance(app.screen, HelpScreen))
        answered += run.active
        await press(app, "escape", lambda: isinstance(app.screen, LessonScreen))
    assert answered > 1
    await ended(app, run, "done")
    assert run.log is not None and session.state.backend is not None
    assert run.log.stat().st_size == FLOODED
    with run.log.open("rb") as file:
        here = hashlib.file_digest(file, "sha256").hexdigest()
    node = next(iter(session.state.backend.lab.nodes.values()))
    there = await node.run(f"{FLOOD} | sha256sum", timeout=300)
    assert there.stdout.split()[0] == here
    assert len(run.buffer.lines) == MAX_SHOWN_LINES + 1


async def _rubbish(app):
    run = await press_run(app, "rubbish")
    await ended(app, run, "done")
    view = app.screen.query_one(OutputView)
    await until(lambda: MARKUP in view.text, 60)
    assert view.text.splitlines()[-1] == MARKUP
    assert not [char for char in view.text if char != "\n" and (ord(char) < 32 or 0x7F <= ord(char) < 0xA0)]
    assert isinstance(app.screen, LessonScreen)
