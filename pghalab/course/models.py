"""Immutable classes for the course, its lessons, steps, checks and answer pages.

A setup step has the kind `lab`. Without text or a result to show, it is not a page. A night is written as a lesson, and
ends with a debrief.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Final, Literal

from pghalab.course.definition import CourseDefinition, get_course_id
from pghalab.course.output_diff.rules import NONE, MatchRules
from pghalab.course.steps import StepType, is_page

StepState = Literal["todo", "done"]
"""The state of a step. It is done once its checks have passed, and stays so until the user resets it."""
WidgetName = Literal["quorum-table", "failover"]
PaneName = Literal["map", "nodes", "writes", "etcd", "patroni", "events"]
ClusterPrecondition = Literal[
    "image", "nodes", "etcd-config", "etcd", "patroni-config", "leader", "replicas", "cluster", "free"
]
"""The precondition of a lesson: how far the cluster must be built. See `course/running/preconditions.py`."""
MAX_WAIT_AFTER_FAILURE_SECONDS = 5.0
"""The timeout of checks after the step's command has failed. It is short, because they then seldom pass."""

UNRECORDED_OUTPUT = "x"
"""The `expect` that an author writes in a new step, until its output is recorded."""

FIRST_FAILURE = "first-failure"
"""The id of `Course.first_failure`."""
LESSON_RANGE = re.compile(r"([0-9]{1,9})-([0-9]{1,9})")
"""The numbers of the first and the last lesson of a range: `7-15`."""


@dataclass(frozen=True, slots=True)
class CheckSpec:
    """A check as a lesson declares it: its name, its parameters, and its timeout in seconds (`within`)."""

    name: str
    params: Mapping[str, Any]
    within: float
    line: int
    otherwise: str = ""
    """The message if the check fails: what is wrong or, for a check in `Step.guard`, what the user can do."""
    goal: str = ""
    """The author's sentence that is true when the check passes. Checks with the same sentence form one goal."""

    @property
    def reads_output(self) -> bool:
        """Whether it tests the output of the step's command, and not the cluster."""
        # Not a field of `CheckType`: the first screen needs it, and importing the checks would delay that screen.
        return self.name == "output"

    def max_wait(self, *, failed: bool) -> float:
        """Return how many seconds to wait for the check after the step's command has ended."""
        return min(self.within, MAX_WAIT_AFTER_FAILURE_SECONDS) if failed else self.within


@dataclass(frozen=True, slots=True)
class CommandCondition:
    """A check that must pass before pghalab runs a step's commands, or only those that contain `words`."""

    check: CheckSpec
    words: str = ""
    """The check applies to the step's commands that contain this text; by default, to all."""


@dataclass(frozen=True, slots=True)
class DebriefRemark:
    """A sentence of a night's debrief, which is shown only if its check passes."""

    text: str
    check: CheckSpec


@dataclass(frozen=True, slots=True)
class Step:
    """One step of a lesson."""

    id: str
    """Unique in the course."""
    title: str
    kind: StepType
    """The type of the step, with its own settings."""
    prose: str
    """The Markdown above the step's command or question. In a loaded course, it ends with the texts of `answers`."""
    aliases: tuple[str, ...] = ()
    """Its ids in earlier releases, and the ids of steps that were merged into it."""
    after: str = ""
    """Markdown that explains the output, shown when the step is done."""
    answers: tuple[str, ...] = ()
    """The names of the answer pages that the step's text includes."""
    optional: bool = False
    expect: str = ""
    """The expected output, recorded from a real run."""
    match: MatchRules = NONE
    """Which parts of the output may differ, in addition to times, ids and the like."""
    silent: bool = False
    """The command prints nothing if it succeeds."""
    checks: tuple[CheckSpec, ...] = ()
    disrupts: bool = False
    """The step stops or restarts something on purpose; its lesson key is `drill`. Later steps do not depend on it."""
    needs: tuple[str, ...] = ()
    """Ids of the earlier steps that must run before it; by default, all of them."""
    keeps: Mapping[str, str] = field(default_factory=dict)
    """The values to capture from the output for later steps: each name with a regular expression that has one group."""
    needed_until: str = ""
    """The id of the last step that relies on this step's effect, if a restart or a repair would undo that effect."""
    added: bool = False
    """The step is new in its lesson. A user who finished an earlier version of the lesson need not do it."""
    page: bool = True
    """False for a setup step that is not shown as a page, although it has an expected output."""
    guard: tuple[CheckSpec, ...] = ()
    """The step is refused unless these checks pass."""
    guard_reason: str = ""
    only_if: tuple[CommandCondition, ...] = ()
    """pghalab leaves out the commands whose condition fails, so that an interrupted step can run again."""
    mark: tuple[str, ...] = ()
    """Texts or column headings that are highlighted in the step's output, and never folded away."""
    widget: WidgetName | None = None
    watch: tuple[PaneName, ...] = ()
    """The live panes that show its effect."""
    hints: tuple[str, ...] = ()
    diagnoses: tuple[str, ...] = ()
    """The common mistakes to check for if the step fails, before the general diagnosis; see `course/diagnostics`."""
    notes: str = ""
    """The presenter's notes."""
    asides: tuple[str, ...] = ()
    """The first words of the paragraphs that a presentation shows in the notes instead of on the projector."""
    console_only: tuple[str, ...] = ()
    """The first words of the paragraphs that only apply to the console. Audiences and handouts do not get them."""
    pause: int | None = None
    """Seconds that a presentation pauses after the step; by default, `course/parsing/step_durations.py` computes it."""
    correction: str = ""
    """A note that corrects an error in the tutorial on which the lesson is based."""
    errata: tuple[str, ...] = ()
    """For authors: the numbers of the corrected errors (`T7`)."""
    line: int = 0
    key_lines: Mapping[str, int] = field(default_factory=dict, compare=False, repr=False)
    """The line of each key in the step's YAML block."""
    unread_keys: frozenset[str] = frozenset()
    """The keys whose values were rejected as invalid. Always empty, except when the linter reads the lesson."""

    def line_of(self, key: str) -> int:
        """Return the line number of a YAML key in the lesson file; that of the step if it does not set the key."""
        return self.key_lines.get(key, self.line)

    @property
    def task(self) -> str:
        """The title for a line of progress while pghalab runs the step, where “Your turn” would mislead."""
        task = self.title.removeprefix("Your turn: ")
        return self.title if task == self.title else task[:1].upper() + task[1:]

    @property
    def reads_output(self) -> bool:
        """Whether one of its checks needs the output, which is unknown if the command runs in another terminal."""
        return any(spec.reads_output for spec in self.checks)

    @property
    def is_unrecorded(self) -> bool:
        """Whether the step has a command, but its expected output is still empty or a placeholder."""
        return bool(self.kind.target.command) and not self.silent and self.expect.strip() in ("", UNRECORDED_OUTPUT)

    @property
    def has_goals(self) -> bool:
        """Whether a check has a `goal`. If so, the learner sees the goals instead of a list of all checks."""
        return any(spec.goal for spec in self.checks)

    def max_wait(self, status: int | None = None) -> float:
        """Return how many seconds to wait for its checks after its command has ended with this status."""
        failed = bool(status) and not self.kind.fails
        return max((spec.max_wait(failed=failed) for spec in self.checks), default=0.0)


@dataclass(frozen=True, slots=True)
class Lesson:
    """A lesson, which is a Markdown file."""

    id: str
    number: int
    title: str
    minutes: int
    """The planned time."""
    credit: str
    optional: bool
    needs: tuple[str, ...]
    """Ids of the lessons whose steps build the cluster that it needs."""
    intro: str
    steps: tuple[Step, ...]
    path: Path
    part: str = ""
    """The id of the part of the course to which it belongs; empty for the first part."""
    begins_with: ClusterPrecondition | None = None
    """The cluster that it needs at its start; by default, the cluster that the lessons in `needs` build."""
    remember: str = ""
    """The rule to remember, in a sentence."""
    manual: str = ""
    """The URL of the section of the official manual that covers the rule."""
    end: str = ""
    """The id of the cleanup step that reverts the lesson's changes; empty if they stay, or if there are none."""
    own_cluster: bool = False
    """Its first step sets the course's cluster aside, so that the learner can build another one. `end` swaps back."""
    causes: tuple[str, ...] | None = None
    """The names of the diagnoses that the lesson triggers on purpose; None if its author has not listed them."""
    moments: Mapping[str, str] = field(default_factory=dict)
    """For a night: regular expressions for the player's commands, each with the debrief's comment on a match.

    A lesson is a night if it has any.
    """
    marks: tuple[DebriefRemark, ...] = ()
    """For a night: sentences that appear on the debrief's timeline, at the time when their check first passed."""
    still_broken: tuple[DebriefRemark, ...] = ()
    """For a night: sentences about faults that the player may have left, each with the check that detects the fault."""
    unread_keys: frozenset[str] = frozenset()
    """The front matter keys that were rejected as invalid. Always empty, except when the linter reads the lesson."""
    unread_step_keys: frozenset[str] = frozenset()
    """The keys that have an error in any of its steps, also in one that is missing from `steps`."""

    @property
    def has_unread_steps(self) -> bool:
        """Whether the id or type of a step could not be parsed, so that references to steps cannot be checked."""
        return not self.unread_step_keys.isdisjoint(("id", "kind"))

    @property
    def pages(self) -> tuple[Step, ...]:
        """The steps that the learner sees and counts. The first one always has the introduction."""
        return (*self.steps[:1], *filter(is_page, self.steps[1:]))

    def get_page_number(self, step: Step) -> int:
        """Return the number of a step's page, from 1.

        A step that is not a page gets the number of the page before it.
        """
        return 1 + sum(map(is_page, self.steps[1 : self.steps.index(step) + 1]))


SEVERITIES: Final = ("critical", "error", "warning", "normal")
"""The severities of an answer's messages, the most severe first."""
DEFAULT_SEVERITY: Final = "error"


@dataclass(frozen=True, slots=True)
class Answer:
    """A help article that answers one question, read from a Markdown file."""

    id: str
    question: str
    text: str
    """Markdown, with the commands of the steps that it refers to."""
    source: str
    """The Markdown as its author wrote it, in the lines that it has in the file."""
    path: Path
    lesson: str = ""
    """The lesson or step that practises it; empty if the course has none."""
    also: tuple[str, ...] = ()
    """Other wordings of the question, for the search."""
    messages: tuple[str, ...] = ()
    """The log and error messages that it explains."""
    tested_by: Mapping[str, str] = field(default_factory=dict)
    """For each command that no step runs: its first words, and the test that runs it."""
    is_builtin: bool = False
    """It is one of pghalab's built-in answers, for which the linter has stricter rules."""
    is_procedure: bool = False
    """It is a procedure: its commands change a cluster."""
    severity: str = DEFAULT_SEVERITY
    """How severe its messages are: one of `SEVERITIES`."""
    placeholders: Mapping[str, str] = field(default_factory=dict)
    """The placeholders in its text, such as `LEADER`, with their meanings."""
    unread_keys: frozenset[str] = frozenset()
    """The front matter keys that were rejected as invalid. Always empty, except when the linter reads the answer."""


@dataclass(frozen=True, slots=True)
class Problem:
    """A problem in a lesson file."""

    path: Path
    line: int
    message: str

    def __str__(self) -> str:
        """Return `file:line: message`."""
        return f"{self.path}:{self.line}: {self.message}"


@dataclass(frozen=True)
class Course:
    """All valid lessons in order, and the errors in the files that could not be loaded."""

    lessons: tuple[Lesson, ...]
    """In the order in which they can run, each after those that it needs. Users see `teaching_order`."""
    problems: tuple[Problem, ...]
    definition: CourseDefinition = field(default_factory=CourseDefinition)
    answers: tuple[Answer, ...] = ()
    stand_ins: Mapping[str, str] = field(default_factory=dict)
    """For each step that an author has removed while a console may show it, the id of the step to show instead."""
    numbers: Mapping[str, int] = field(default_factory=dict)
    """The numbers for `{{number:ID}}` in its own files, by that id. Hidden and invalid lessons have one too."""

    @cached_property
    def own_lessons(self) -> tuple[Lesson, ...]:
        """This course's lessons, without those that it inherits from the built-in course."""
        return tuple(lesson for lesson in self.lessons if get_course_id(lesson.id) == self.definition.id)

    @property
    def folder(self) -> Path:
        """The directory from which the course was loaded."""
        return self.definition.path.parent

    @cached_property
    def steps(self) -> tuple[Step, ...]:
        """Every step, in order."""
        return tuple(step for lesson in self.lessons for step in lesson.steps)

    @property
    def has_unread_commands(self) -> bool:
        """Whether a step or its command could not be parsed, so that references to commands cannot be checked."""
        return any(lesson.has_unread_steps or "command" in lesson.unread_step_keys for lesson in self.lessons)

    @cached_property
    def capturing_steps(self) -> Mapping[str, Step]:
        """The step that captures each value from its output (lesson key `keeps`), by the value's name."""
        return {name: step for step in self.steps for name in step.keeps}

    @cached_property
    def _steps_by_id(self) -> Mapping[str, tuple[Lesson, Step]]:
        """Each step with its lesson, by its id."""
        places = {step.id: (lesson, step) for lesson in self.lessons for step in lesson.steps}
        return {removed: places[step_id] for removed, step_id in self.stand_ins.items()} | places

    @cached_property
    def _ids_by_alias(self) -> Mapping[str, str]:
        return {alias: step.id for step in self.steps for alias in step.aliases}

    @property
    def parts(self) -> list[tuple[str, tuple[Lesson, ...]]]:
        """The title of each part and its lessons. A single part has no title.

        The introductory lesson `first_failure` gets a part of its own, “Start here”. That part cannot be declared in
        `course.yaml`: as the first part there, it would become the default for all lessons that name no part.
        """
        lessons_by_part = [
            (title, tuple(lesson for lesson in self.find_route("") if lesson.part == part))
            for part, title in self.definition.parts.items()
        ]
        titled = [(title, lessons) for title, lessons in lessons_by_part if lessons]
        if self.first_failure is not None:
            titled.insert(0, ("Start here", (self.first_failure,)))
        return titled if len(titled) > 1 else [("", self.teaching_order)]

    def with_stand_ins(self, before: Course) -> Course:
        """Return this reloaded course with a stand-in for each step that only its earlier version, `before`, had.

        The stand-in is the step with that alias, or else the one that is now at the same position in the lesson.
        """
        stand_ins = {}
        for lesson in self.lessons:
            old = next((candidate for candidate in before.lessons if candidate.path == lesson.path), lesson)
            for index, step in enumerate(old.steps):
                if step.id not in self._steps_by_id:
                    successor = lesson.steps[min(index, len(lesson.steps) - 1)]
                    stand_ins[step.id] = self._ids_by_alias.get(step.id, successor.id)
        return replace(self, stand_ins=stand_ins)

    def step(self, step_id: str) -> Step:
        """Return the step with this id; raises KeyError."""
        return self._steps_by_id[step_id][1]

    def find_step(self, step_id: str) -> Step | None:
        """Return the step with this id; None if the course does not have it."""
        return self.step(step_id) if step_id in self._steps_by_id else None

    def find_answer(self, name: str) -> Answer | None:
        """Return this course's answer with this name, or else the built-in one, or None."""
        by_id = {answer.id: answer for answer in self.answers}
        return by_id.get(self.definition.qualify(name)) or by_id.get(name)

    def get_full_id(self, name: str) -> str:
        """Return the id of a lesson or step with its course's prefix: `acme/check-rules` for `check-rules`.

        If the course has no such id, `name` is returned unchanged.
        """
        full_id = self.definition.qualify(name)
        return full_id if full_id in self._steps_by_id or any(lesson.id == full_id for lesson in self.lessons) else name

    def to_current_id(self, step_id: str) -> str:
        """Return the id of the step that has this alias, or else the id itself.

        Only the migration of a stored format and the command line call this. An unknown id may belong to another
        course, or to a lesson that could not be loaded.
        """
        return step_id if step_id in self._steps_by_id else self._ids_by_alias.get(step_id, step_id)

    @cached_property
    def first_failure(self) -> Lesson | None:
        """The introductory lesson, number 0, which shows a failure on the finished cluster; None if there is none."""
        return next((lesson for lesson in self.lessons if lesson.id == FIRST_FAILURE), None)

    @cached_property
    def teaching_order(self) -> tuple[Lesson, ...]:
        """All lessons in the order in which they are read: `first_failure` comes first, although it runs later."""
        return tuple(sorted(self.lessons, key=lambda lesson: lesson is not self.first_failure))

    def find_route(self, name: str) -> tuple[Lesson, ...]:
        """Return the lessons of a route in order; for an unknown route, all lessons except `first_failure`."""
        route = self.definition.routes.get(name)
        if route is None:
            return tuple(lesson for lesson in self.lessons if lesson is not self.first_failure)
        return tuple(lesson for entry in route.lessons for lesson in self.find_route_entry(entry))

    def find_route_entry(self, entry: str) -> list[Lesson]:
        """Return the lesson with this number or id, or the lessons of a range; none if the course has none."""
        if (lesson := self._find_lesson(entry)) is not None:
            return [lesson]
        ends = LESSON_RANGE.fullmatch(entry)
        return [] if ends is None else self.list_range(int(ends[1]), int(ends[2]))

    def list_range(self, first: int, last: int) -> list[Lesson]:
        """Return the lessons with these numbers and those between them, in the order in which they are read."""
        return [lesson for lesson in self.teaching_order if first <= lesson.number <= last]

    def find_follow_up(self, route_name: str) -> Lesson | None:
        """Return the lesson that is offered at the end of a route; None if there is none."""
        route = self.definition.routes.get(route_name)
        return None if route is None else self._find_lesson(route.then)

    def _find_lesson(self, number_or_id: str) -> Lesson | None:
        return self._lessons_by_name.get(self.get_full_id(number_or_id))

    @cached_property
    def _lessons_by_name(self) -> Mapping[str, Lesson]:
        return {name: lesson for lesson in self.lessons for name in (str(lesson.number), lesson.id)}

    def lesson_of(self, step_id: str) -> Lesson:
        """Return the lesson of the step with this id; raises KeyError."""
        return self._steps_by_id[step_id][0]


def hash_course(course: Course) -> str:
    """Return a fingerprint of the steps' ids, types, nodes, users and commands: twelve hex digits of their SHA-256."""
    steps = [
        [step.id, step.kind.name, step.kind.target.node, step.kind.target.user, step.kind.target.command]
        for step in course.steps
    ]
    return hashlib.sha256(json.dumps(steps).encode()).hexdigest()[:12]
