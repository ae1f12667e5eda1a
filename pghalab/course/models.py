"""Immutable classes for the course, its lessons, steps and checks."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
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
ClusterCondition = Literal[
    "image", "nodes", "etcd-config", "etcd", "patroni-config", "leader", "replicas", "cluster", "free"
]
"""What a lesson needs at its start, see `course/running/preconditions.py`."""
MAX_WAIT_AFTER_FAILURE_SECONDS = 5.0
"""The most seconds to wait for checks after a command has failed, when they seldom pass."""

UNRECORDED_OUTPUT = "x"
"""The `expect` that an author writes in a new step, until its output is recorded."""

FIRST_FAILURE = "first-failure"
"""The id of `Course.first_failure`."""


@dataclass(frozen=True, slots=True)
class CheckSpec:
    """A check of a step: its name, its parameters, and the most seconds until it passes."""

    name: str
    params: Mapping[str, Any]
    within: float
    line: int
    otherwise: str = ""
    """For a guard: what the user can do if it fails. For a check: what is wrong if it fails."""
    goal: str = ""
    """The author's sentence that is true when the check passes. Checks with the same sentence form one goal."""

    def max_wait(self, *, failed: bool) -> float:
        """Return how many seconds to wait for the check after the step's command has ended."""
        return min(self.within, MAX_WAIT_AFTER_FAILURE_SECONDS) if failed else self.within


@dataclass(frozen=True, slots=True)
class CommandCondition:
    """A check that must pass for pghalab to run a part of a step's command."""

    check: CheckSpec
    words: str = ""
    """It applies to the commands that contain this text; by default, to all."""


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
    """Markdown before the step's card. In a course, it ends with the texts of `answers`."""
    aliases: tuple[str, ...] = ()
    """Its ids in earlier releases, and the ids of steps that were merged into it."""
    after: str = ""
    """Markdown that explains the output, shown when the step is done."""
    answers: tuple[str, ...] = ()
    """The names of the answers that it shows."""
    optional: bool = False
    expect: str = ""
    """The expected output, recorded from a real run."""
    match: MatchRules = NONE
    """Which parts of the output may differ, in addition to times, ids and the like."""
    silent: bool = False
    """It prints nothing if it succeeds."""
    checks: tuple[CheckSpec, ...] = ()
    disrupts: bool = False
    """The key `drill`: it stops or restarts something on purpose. Later steps do not depend on it."""
    needs: tuple[str, ...] = ()
    """Ids of the earlier steps that must run before it; by default, all of them."""
    keeps: Mapping[str, str] = field(default_factory=dict)
    """The names of values that later steps show, each with a pattern whose group finds it in the output."""
    needed_until: str = ""
    """The id of the last step that needs its effect, if a restart or a repair would end that effect."""
    added: bool = False
    """Earlier versions of its lesson did not have it. A user who finished one of those need not do it."""
    page: bool = True
    """False for stage work whose output is only for the lab, and no result to show."""
    guard: tuple[CheckSpec, ...] = ()
    """The step is refused unless these checks pass."""
    guard_reason: str = ""
    only_if: tuple[CommandCondition, ...] = ()
    """pghalab leaves out the commands whose condition fails, so that an interrupted step can run again."""
    mark: tuple[str, ...] = ()
    """Texts in the lines, or heads of the columns, that its output highlights and never folds."""
    widget: WidgetName | None = None
    watch: tuple[PaneName, ...] = ()
    """The live panes that show its effect."""
    hints: tuple[str, ...] = ()
    diagnoses: tuple[str, ...] = ()
    """Names of the mistakes to check before the doctor's diagnosis; see `course/diagnostics`."""
    notes: str = ""
    """The presenter's notes."""
    asides: tuple[str, ...] = ()
    """The first words of the paragraphs that a presentation shows in the notes instead of on the projector."""
    pause: int | None = None
    """Seconds that a presentation pauses after the step; by default, `course/parsing/step_durations.py` computes it."""
    correction: str = ""
    """Corrects an error in the tutorial."""
    errata: tuple[str, ...] = ()
    """For authors: the numbers of the corrected errors (`T7`)."""
    line: int = 0
    key_lines: Mapping[str, int] = field(default_factory=dict, compare=False, repr=False)
    """The line of each key of its block."""
    unread_keys: frozenset[str] = frozenset()
    """The keys that have an error. Only the linter gets a step that has some."""

    def line_of(self, key: str) -> int:
        """Return the line of a key, or the step's own line if its block does not have the key."""
        return self.key_lines.get(key, self.line)

    @property
    def reads_output(self) -> bool:
        """Whether one of its checks needs the output, which is unknown if the command runs in another terminal."""
        return any(spec.name == "output" for spec in self.checks)

    @property
    def is_unrecorded(self) -> bool:
        """Whether it has a command whose expected output is still to be recorded."""
        return bool(self.kind.target.command) and not self.silent and self.expect.strip() in ("", UNRECORDED_OUTPUT)

    @property
    def has_goals(self) -> bool:
        """Whether its author wrote a goal. Then checks without one only protect the lesson."""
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
    """The id of its part; empty for the first one."""
    begins_with: ClusterCondition | None = None
    """The cluster that it needs at its start; by default, the cluster that the lessons in `needs` build."""
    remember: str = ""
    """The rule to remember, in a sentence."""
    manual: str = ""
    """The URL of the section of the official manual that covers the rule."""
    end: str = ""
    """The id of the step that puts everything back; empty if the lesson's result stays, or if it changes nothing."""
    causes: tuple[str, ...] | None = None
    """Names of the mistakes that it makes on purpose; None if its author has not listed them."""
    moments: Mapping[str, str] = field(default_factory=dict)
    """For a night: patterns of commands, and what its debrief says about them."""
    marks: tuple[DebriefRemark, ...] = ()
    """For a night: the events of its timeline."""
    still_broken: tuple[DebriefRemark, ...] = ()
    """For a night: the faults that may be left in the morning."""
    unread_keys: frozenset[str] = frozenset()
    """The keys of its front matter that have an error. Only the linter gets a lesson that has some."""
    unread_step_keys: frozenset[str] = frozenset()
    """The keys that have an error in any of its steps, also in one that is missing from `steps`."""

    @property
    def has_unread_steps(self) -> bool:
        """Whether an error hides the id or the type of a step, so that a reference to a step cannot be checked."""
        return not self.unread_step_keys.isdisjoint(("id", "kind"))

    @property
    def pages(self) -> tuple[Step, ...]:
        """The steps that the learner sees and counts. The first one always has the introduction."""
        return (*self.steps[:1], *filter(is_page, self.steps[1:]))

    def number_page(self, step: Step) -> int:
        """Return the number of a step's page, from 1. Stage work counts as the page that it follows."""
        return 1 + sum(map(is_page, self.steps[1 : self.steps.index(step) + 1]))


SEVERITIES: Final = ("critical", "error", "warning", "normal")
"""The severities of an answer's messages, the most severe first."""
DEFAULT_SEVERITY: Final = "error"


@dataclass(frozen=True, slots=True)
class Answer:
    """A page that answers one question, which is a Markdown file."""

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
    """Other ways of asking."""
    messages: tuple[str, ...] = ()
    """The messages of programs that it explains."""
    tested_by: Mapping[str, str] = field(default_factory=dict)
    """For each command that no step runs: its first words, and the test that runs it."""
    is_builtin: bool = False
    """It follows the rules of pghalab's own answers."""
    is_procedure: bool = False
    """Its commands are steps that change a cluster."""
    severity: str = DEFAULT_SEVERITY
    """How severe its messages are: one of `SEVERITIES`."""
    placeholders: Mapping[str, str] = field(default_factory=dict)
    """The declared names in its text, with their meanings."""
    unread_keys: frozenset[str] = frozenset()
    """The keys of its front matter that have an error. Only the linter gets an answer that has some."""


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
    """All valid lessons in order, and the problems of the others."""

    lessons: tuple[Lesson, ...]
    problems: tuple[Problem, ...]
    definition: CourseDefinition = field(default_factory=CourseDefinition)
    answers: tuple[Answer, ...] = ()

    @cached_property
    def own_lessons(self) -> tuple[Lesson, ...]:
        """The lessons that do not come from the course that this one extends."""
        return tuple(lesson for lesson in self.lessons if get_course_id(lesson.id) == self.definition.id)

    @cached_property
    def steps(self) -> tuple[Step, ...]:
        """Every step, in order."""
        return tuple(step for lesson in self.lessons for step in lesson.steps)

    @property
    def has_unread_commands(self) -> bool:
        """Whether an error hides a step of its lessons, or the command of one."""
        return any(lesson.has_unread_steps or "command" in lesson.unread_step_keys for lesson in self.lessons)

    @cached_property
    def keeping_steps(self) -> Mapping[str, Step]:
        """The step that keeps each value, by the value's name."""
        return {name: step for step in self.steps for name in step.keeps}

    @cached_property
    def _places(self) -> Mapping[str, tuple[Lesson, Step]]:
        """Each step with its lesson, by its id and its aliases."""
        places = [(lesson, step) for lesson in self.lessons for step in lesson.steps]
        aliases = {alias: place for place in places for alias in place[1].aliases}
        return aliases | {place[1].id: place for place in places}

    @property
    def parts(self) -> list[tuple[str, tuple[Lesson, ...]]]:
        """The title of each part and its lessons. A single part has no title.

        The first failure is a part of its own. `course.yaml` cannot name it, because its first part is the default.
        """
        lessons_by_part = [
            (title, tuple(lesson for lesson in self.find_route("") if lesson.part == part))
            for part, title in self.definition.parts.items()
        ]
        titled = [(title, lessons) for title, lessons in lessons_by_part if lessons]
        if self.first_failure is not None:
            titled.insert(0, ("Start here", (self.first_failure,)))
        return titled if len(titled) > 1 else [("", self.lessons)]

    def keep_ids_of(self, before: Course) -> Course:
        """Return this course so that ids of an earlier version, which were removed since, still lead to a step.

        They lead to the step at the same place of the lesson.
        """
        lessons = []
        for lesson in self.lessons:
            old = next((candidate for candidate in before.lessons if candidate.path == lesson.path), lesson)
            steps = list(lesson.steps)
            for index, step in enumerate(old.steps):
                if step.id not in self._places:
                    at = min(index, len(steps) - 1)
                    steps[at] = replace(steps[at], aliases=(*steps[at].aliases, step.id))
            lessons.append(replace(lesson, steps=tuple(steps)))
        return replace(self, lessons=tuple(lessons))

    def step(self, step_id: str) -> Step:
        """Return the step with this id or alias; raises KeyError."""
        return self._places[step_id][1]

    def find_answer(self, name: str) -> Answer | None:
        """Return the course's own answer with this name, or else the built-in one, or None."""
        by_id = {answer.id: answer for answer in self.answers}
        return by_id.get(self.definition.qualify(name)) or by_id.get(name)

    def get_full_id(self, name: str) -> str:
        """Return the id of a lesson or step that a user named without its course: `check-rules`."""
        full_id = self.definition.qualify(name)
        return full_id if full_id in self._places or any(lesson.id == full_id for lesson in self.lessons) else name

    def to_current_ids(self, step_ids: Iterable[str]) -> set[str]:
        """Return the current ids for ids that an earlier release saved. Removed steps are left out."""
        return {self._places[step_id][1].id for step_id in step_ids if step_id in self._places}

    def update_saved_ids(self, step_ids: Iterable[str]) -> set[str]:
        """Return the current ids, and the unknown ids: of other courses, newer versions, or lessons with a mistake."""
        return {self._places[step_id][1].id if step_id in self._places else step_id for step_id in step_ids}

    @cached_property
    def first_failure(self) -> Lesson | None:
        """The lesson that comes before the course, for those who want to see a failure first; None if it has none."""
        return next((lesson for lesson in self.lessons if lesson.id == FIRST_FAILURE), None)

    @cached_property
    def teaching_order(self) -> tuple[Lesson, ...]:
        """All lessons as lists and plans show them: the first failure comes first, whatever its number."""
        return tuple(sorted(self.lessons, key=lambda lesson: lesson is not self.first_failure))

    def find_route(self, name: str) -> tuple[Lesson, ...]:
        """Return the lessons of a route in order; for an unknown one, the whole course without the first failure."""
        route = self.definition.routes.get(name)
        if route is None:
            return tuple(lesson for lesson in self.lessons if lesson is not self.first_failure)
        by_name = {name: lesson for lesson in self.lessons for name in (str(lesson.number), lesson.id)}
        names = (self.get_full_id(name) for name in route.lessons)
        return tuple(by_name[name] for name in names if name in by_name)

    def lesson_of(self, step_id: str) -> Lesson:
        """Return the lesson of the step with this id or alias; raises KeyError."""
        return self._places[step_id][0]


def hash_course(course: Course) -> str:
    """Return the first twelve hexadecimal digits of the hash."""
    steps = [
        [step.id, step.kind.name, step.kind.target.node, step.kind.target.user, step.kind.target.command]
        for step in course.steps
    ]
    return hashlib.sha256(json.dumps(steps).encode()).hexdigest()[:12]
