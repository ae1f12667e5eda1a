import io
from dataclasses import replace
from pathlib import Path

import pytest

from pghalab.course.events import CommandStarted, OutputPrinted
from pghalab.lab.deploy import lifecycle
from pghalab.lab.settings import default_settings
from pghalab.lab.types import Output, ProgressLine, ProgressReporter
from pghalab.out import ProgressBar
from pghalab.session.live_run import LiveRun
from tests.support.fake_lab.engine import FakeDocker

SETTINGS = replace(default_settings("pgha"), nodes=3, password="secret")


async def reached(name, found):
    return found.state == "running"


class Terminal(io.StringIO):
    def isatty(self):
        return True


def test_progress_bar_appears_with_the_first_part():
    terminal = Terminal()
    with ProgressBar(to=terminal) as bar:
        bar.print_line("nothing is known yet")
        bar.set_progress(2, 7, "copying [what]\nlies there")
        assert bar._bar is not None
        bar._bar.refresh()
        (task,) = bar._bar.tasks
        assert (task.visible, task.total, task.completed) == (True, 7, 2)
    written = terminal.getvalue()
    assert "copying [what] lies there" in written and "2/7" in written


def test_file_gets_no_progress_bar():
    file = io.StringIO()
    with ProgressBar(to=file) as bar:
        bar.set_progress(2, 7, "copying")
        bar.print_line("a line")
    assert file.getvalue() == "a line\n"


def test_progress_never_exceeds_its_total():
    said = []
    parts = ProgressReporter(said.append, 2)
    for words in "abc":
        parts.next(words, f"{words}!\n")
    assert [str(line) for line in said] == ["a!\n", "b!\n", "c!\n"]
    assert [(one.number, one.of, one.words) for one in said if isinstance(one, ProgressLine)] == [
        (1, 2, "a"),
        (2, 2, "b"),
        (2, 2, "c"),
    ]


def test_running_step_shows_its_progress():
    run = LiveRun("image", clock=lambda: 0.0)
    run.apply(CommandStarted("image", "", "", "pghalab build", Path("log")))
    progress = ProgressLine("step 3 of 9\n", 3, 9, "RUN " + "x" * 80)
    run.apply(OutputPrinted("image", Output("stdout", progress.text, progress)))
    run.apply(OutputPrinted("image", Output("stdout", "a line\n")))
    assert run.activity == f"running 0 s · 3 of 9: RUN {'x' * 45}…"
    assert run.buffer.lines == ["step 3 of 9", "a line"]


@pytest.mark.parametrize(
    ("verb", "first", "each", "last"),
    [
        (
            lambda on, report: lifecycle.start(on, SETTINGS, report, reached),
            "starting",
            "is running",
            ["logging in on every node"],
        ),
        (
            lambda on, report: lifecycle.down(on, SETTINGS, report, volumes=True),
            "removing",
            "removed",
            ["removing the network", "removing the volumes"],
        ),
    ],
)
async def test_lifecycle_commands_report_each_part_once(verb, first, each, last):
    docker = FakeDocker()
    parts = list[ProgressLine]()
    docker.deploy(SETTINGS)

    def report(text):
        if isinstance(text, ProgressLine):
            parts.append(text)

    await verb(docker.engine(), report)
    words = [part.words for part in parts]
    assert (words[0], words[4:]) == (f"{first} the nodes", last)
    assert sorted(words[1:4]) == [f"pgha{number} {each}" for number in (1, 2, 3)]
    assert [(part.number, part.of) for part in parts] == [(number, len(words)) for number in range(1, len(words) + 1)]
