"""Fixtures of the UI tests."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from textual.css.model import RuleSet
from textual.css.stylesheet import Stylesheet

from pghalab.lab.types import CommandResult, Output
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.course.sample_steps import CONFIGURED
from tests.support.fake_lab.course import write_course
from tests.support.fake_lab.crash_lesson import CRASH_LESSON
from tests.support.fake_lab.exercise_lesson import EXERCISE_LESSON
from tests.support.fake_lab.experiment_lesson import REPORT, print_report, write_experiment
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.shop_lesson import write_shop
from tests.support.ui.console import COURSE, Console
from tests.support.ui.shell_pane import area


@pytest.fixture(autouse=True, scope="session")
def _styles_are_parsed_once() -> Iterator[None]:
    """Parse each style sheet once. Otherwise every console parses them again, which is slow."""
    parsed: dict[object, list[RuleSet]] = {}
    parse = Stylesheet._parse_rules
    variables: dict[str, str] = {}
    colours: object = None

    def once(self: Stylesheet, css: str, **how: Any) -> list[RuleSet]:
        nonlocal variables, colours
        if variables is not self._variables:
            variables = self._variables
            colours = frozenset(variables.items())
        key = (css, *how.values(), colours)
        if key not in parsed:
            parsed[key] = parse(self, css, **how)
        return parsed[key]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Stylesheet, "_parse_rules", once)
        yield


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The state folder of the lab."""
    return tmp_path / "lab"


@pytest.fixture(autouse=True)
def alone(no_engine: None, own_state: None) -> None:
    """Run every test without an engine and with its own state folder."""


@pytest.fixture
def create_shell_console(folder, tmp_path, monkeypatch):
    """Return a function that creates a console with the given steps, and with shells that run commands."""

    def create(*steps):
        write_course(tmp_path / "lessons", *steps)
        console = Console(folder, lessons=tmp_path / "lessons")
        for node in console.lab.nodes.values():
            node.opens = BashTerminal

        def obey(command):
            if command == "start etcd":
                console.start_etcd(area(console).shell.node)
            return ""

        monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obey))
        return console

    return create


@pytest.fixture
def create_experiment_console(folder, tmp_path, monkeypatch):
    """Return a function that creates a console with the lesson of `experiment_lesson`."""
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(lambda line: REPORT))
    monkeypatch.setattr(BashTerminal, "slow", False)

    def create(changes=None):
        console = Console(folder, lessons=write_experiment(tmp_path / "lessons", changes))
        for node in console.lab.nodes.values():
            node.opens = BashTerminal
            node.script = print_report
        return console

    return create


@pytest.fixture
def exercise_console(folder, tmp_path):
    """A console whose third lesson has an exercise."""
    lessons = tmp_path / "lessons"
    shutil.copytree(COURSE, lessons)
    (lessons / "03-third.md").write_text(EXERCISE_LESSON)
    return Console(folder, lessons=lessons)


@pytest.fixture
def console(folder, monkeypatch):
    """A console on a lab whose shells run commands, and whose leader is pgha1."""
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    made = Console(folder)
    made.sources.dcs["leader"] = "pgha1"

    def obeys(line):
        if "etcd --config-file" in line:
            made.start_etcd()
        if "edit-config" in line:
            made.sources.dcs["config"] = CONFIGURED
        return "started\n" if "etcd" in line else ""

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    monkeypatch.setattr(BashTerminal, "slow", False)
    for node in made.lab.nodes.values():
        node.opens = BashTerminal
    return made


@pytest.fixture
def crash(folder, tmp_path, monkeypatch):
    """A console with the lesson. `report` is the output of its measuring steps, and `ran` has its setup steps."""
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    console = Console(folder, lessons=write_shop(tmp_path / "crash", CRASH_LESSON))
    console.report = "confirmed rows  411\nlost rows       794\nlongest gap     27.2 s\n"
    console.ran = []

    def script(node, command):
        console.ran.append(command)
        return [Output("stdout", "pulled\n" if command == "pull" else console.report), CommandResult("exited", 0, 0.1)]

    def obeys(line):
        console.lab.nodes["pgha1"].processes["haproxy" if "killall" in line else "pgbouncer"] = "postgres"
        return ""

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    monkeypatch.setattr(BashTerminal, "slow", False)
    for node in console.lab.nodes.values():
        node.opens = BashTerminal
        node.script = script
    return console
