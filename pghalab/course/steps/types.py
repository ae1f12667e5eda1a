"""The types of steps.

`read` parses a step's block. A step's card is the box on the screen that shows its command, and the property `card`
describes that box.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, ClassVar, Literal, Self, cast, get_args

import yaml

from pghalab.course.steps.base import (
    DEFAULT_TIMEOUT_SECONDS,
    EVERY_NODE,
    FLAG,
    MAPPING,
    NUMBER,
    TEXT,
    CommandTarget,
    StepCardSpec,
    StepType,
    Types,
    read_choice,
    read_timeout,
)
from pghalab.course.yaml_lines import LocatedMapping
from pghalab.lab.types import LabAction, User

if TYPE_CHECKING:
    from pghalab.course.models import Step
    from pghalab.course.progress.progress import Record


@dataclass(frozen=True, slots=True)
class UnreadStep(StepType):
    """Stands in for a step type that could not be parsed, so that the linter can check the rest. It never runs."""

    name: ClassVar[str] = "unknown"

    def find_problems(self, step: Step) -> Iterator[str]:
        """Yield nothing, because the rules of the real type are unknown."""
        yield from ()


@dataclass(frozen=True, slots=True)
class ReadStep(StepType):
    """Shows text. It is done when the user continues."""

    name: ClassVar[str] = "read"
    acts: ClassVar[bool] = False

    def is_completed(self, record: Record) -> bool:
        """Return whether the text was read."""
        return record.read

    def mark_completed(self, record: Record) -> None:
        """Mark the text as read."""
        record.read = True


@dataclass(frozen=True, slots=True)
class WaitStep(StepType):
    """Waits until its checks pass, for example after a slow start."""

    name: ClassVar[str] = "wait"
    required_keys: ClassVar[tuple[str, ...]] = ("checks",)

    @property
    def card(self) -> StepCardSpec:
        """Show that the step waits for its checks."""
        return StepCardSpec("wait", "Waits until the checks below pass.")


_WORDS: dict[LabAction, str] = {
    "build": "pghalab builds the image.",
    "up": "pghalab creates and starts the nodes.",
    "start": "pghalab starts the nodes.",
}


@dataclass(frozen=True, slots=True)
class ActionStep(StepType):
    """Runs an action on the lab itself, such as creating the nodes."""

    action: LabAction

    name: ClassVar[str] = "action"
    keys: ClassVar[dict[str, Types]] = {"action": TEXT}
    required_keys: ClassVar[tuple[str, ...]] = ("action",)

    @classmethod
    def read(cls, block: LocatedMapping) -> ActionStep:
        """Read the action from a step's block."""
        return cls(cast(LabAction, read_choice(block, "action", get_args(LabAction))))

    @property
    def card(self) -> StepCardSpec:
        """Describe the action, and offer another subnet for new nodes."""
        return StepCardSpec("lab", _WORDS[self.action], free_subnet=self.action == "up")


MAX_CHOICES = 4
"""The most choices of a question."""
_CHOICE_KEYS = {"text", "explain", "right"}


@dataclass(frozen=True, slots=True)
class QuestionStep(StepType):
    """Asks a multiple-choice question. It is done after a correct answer; a prediction is done after any answer."""

    text: str
    choices: tuple[str, ...]
    right: int
    """Index into `choices`."""
    explain: tuple[str, ...]
    """One explanation for each choice."""
    repeats: str = ""
    """The id of an estimate step that asks the same. A user who gave that estimate is not asked again."""
    answered_by: str = ""
    """The id of the later step whose result is the evidence. The answer is hidden until then."""

    name: ClassVar[str] = "question"
    keys: ClassVar[dict[str, Types]] = {"question": MAPPING, "repeats": TEXT, "answered_by": TEXT}
    required_keys: ClassVar[tuple[str, ...]] = ("question",)
    acts: ClassVar[bool] = False

    @classmethod
    def read(cls, block: LocatedMapping) -> StepType:
        """Read the question from a step's block."""
        data = block.data.get("question")
        if not data:
            return UnreadStep()
        for message in _find_question_errors(data):
            block.reject("question", message)
        if "question" in block.unread_keys:
            return UnreadStep()
        choices = data["choices"]
        right = [index for index, choice in enumerate(choices) if choice.get("right") is True]
        return cls(
            text=data["text"].strip(),
            choices=tuple(str(choice["text"]).strip() for choice in choices),
            right=right[0],
            explain=tuple(str(choice["explain"]).strip() for choice in choices),
            repeats=block.data.get("repeats", ""),
            answered_by=block.data.get("answered_by", ""),
        )

    @property
    def is_prediction(self) -> bool:
        """Whether the question asks the user to predict the result of a later step."""
        return bool(self.answered_by or self.repeats)

    @property
    def right_label(self) -> str:
        """The label before the correct choice: “Answer”, or “Expected” if the question asks for a measured number.

        The value that the user measures seldom equals the number in the choice.
        """
        return "Expected" if self.repeats else "Answer"

    def is_completed(self, record: Record) -> bool:
        """Return whether the question was answered correctly.

        A prediction also counts with any answer, or if skipped.
        """
        if self.is_prediction and (record.read or record.choice is not None):
            return True
        return record.right

    def is_still_completed(self, record: Record) -> bool:
        """Return whether an answer that an earlier release saved under a former id of this step is still correct."""
        return record.right and record.choice == self.right

    def mark_completed(self, record: Record) -> None:
        """Record the correct answer. A prediction is only marked as read, so that no guess is made up for the user."""
        if self.is_prediction:
            record.read = True
        else:
            record.choice = self.right
            record.right = True


def _find_question_errors(question: Mapping[str, Any]) -> Iterator[str]:
    choices = question.get("choices")
    if set(question) != {"text", "choices"} or not isinstance(choices, list) or not isinstance(question["text"], str):
        yield "a question needs `text` and a list `choices`, and nothing else"
    if not isinstance(choices, list):
        return
    can_count = True
    for number, choice in enumerate(choices, 1):
        if not isinstance(choice, dict) or not set(choice) <= _CHOICE_KEYS:
            # This may be the correct choice.
            can_count = False
            yield f"choice {number}: a choice has `text`, `explain` and, if it is correct, `right: true`"
        elif not all(isinstance(choice.get(key), (str, int, float)) for key in ("text", "explain")):
            yield f"choice {number} (`{choice.get('text', '')}`) needs `text` and `explain`"
    if not can_count:
        return
    right = sum(choice.get("right") is True for choice in choices)
    if not 2 <= len(choices) <= MAX_CHOICES or right != 1:
        counts = f"found {len(choices)}, {right} correct"
        yield f"a question needs 2 to {MAX_CHOICES} choices, one of them correct; {counts}"


Unit = Literal["seconds", "rows"]
_ESTIMATE_KEYS = ("text", "unit", "measured_by", "pattern", "explain")


@dataclass(frozen=True, slots=True)
class EstimateStep(StepType):
    """Asks for a number, which a later step measures. It is done after any answer."""

    text: str
    unit: Unit
    measured_by: str
    """The id of the step that measures the value."""
    pattern: str
    """A regular expression; its group finds the value in that step's output."""
    explain: str
    """Explains the measured value."""

    name: ClassVar[str] = "estimate"
    keys: ClassVar[dict[str, Types]] = {"estimate": MAPPING}
    required_keys: ClassVar[tuple[str, ...]] = ("estimate",)
    acts: ClassVar[bool] = False

    @classmethod
    def read(cls, block: LocatedMapping) -> StepType:
        """Read the question from a step's block."""
        data = block.data.get("estimate")
        if not data:
            return UnreadStep()
        if set(data) != set(_ESTIMATE_KEYS) or not all(isinstance(value, str) for value in data.values()):
            block.reject("estimate", f"an estimate needs the texts {', '.join(_ESTIMATE_KEYS)}, and nothing else")
        if isinstance(data.get("unit"), str) and data["unit"] not in get_args(Unit):
            block.reject("estimate", f"`unit` must be one of {', '.join(get_args(Unit))}; found `{data['unit']}`")
        if "estimate" in block.unread_keys:
            return UnreadStep()
        return cls(**{key: data[key].strip() for key in _ESTIMATE_KEYS})

    def is_completed(self, record: Record) -> bool:
        """Return whether there is an estimate, or the step was run without one."""
        return record.read

    def is_still_completed(self, record: Record) -> bool:
        """Return whether a record that an earlier release saved under a former id of this step counts as done.

        It does if the question was seen, or was answered correctly while it was still multiple choice.
        """
        return record.read or record.right

    def mark_completed(self, record: Record) -> None:
        """Mark the question as seen, without an estimate."""
        record.read = True


USERS = ("root", "postgres")
_PATRONI = re.compile(r"(?:^|[\s;&|\"'(/])patroni\s+[\w./-]+\.ya?ml\b")
"""Matches a command that starts Patroni: `patroni` and then a configuration file. patronictl has `-c` between."""
_FINDS = re.compile(r"\bp(?:grep|kill)\b")
"""Matches `pgrep` and `pkill`, whose arguments can look like the start of Patroni."""


@dataclass(frozen=True, slots=True)
class CommandStep(StepType):
    """Runs a command on a node."""

    node: str
    """`pgha1`, a placeholder (`{{leader}}`, `{{replica}}`), or `all`: every node, at the same time."""
    user: User
    command: str
    timeout: float = DEFAULT_TIMEOUT_SECONDS
    """The timeout of the command, in seconds."""
    fails: bool = False
    """It is expected to fail: the step shows an error on purpose."""
    no_check: str = ""
    """Why the step has no check of the cluster."""
    starts_patroni_on: tuple[str, ...] = ()
    """The nodes on which it starts Patroni, written `starts: {patroni: pgha1}`."""

    name: ClassVar[str] = "command"
    keys: ClassVar[dict[str, Types]] = {
        "node": TEXT,
        "user": TEXT,
        "command": TEXT,
        "timeout": NUMBER,
        "fails": FLAG,
        "no_check": TEXT,
        "starts": MAPPING,
    }
    required_keys: ClassVar[tuple[str, ...]] = ("command", "node")

    @classmethod
    def read(cls, block: LocatedMapping) -> Self:
        """Read the settings from a step's block."""
        data = block.data
        return cls(
            node=data.get("node", ""),
            user=cast(User, read_choice(block, "user", USERS, "postgres")),
            command=data.get("command", "").rstrip("\n"),
            timeout=read_timeout(block),
            fails=data.get("fails", False),
            no_check=data.get("no_check", "").strip(),
            starts_patroni_on=_read_started_nodes(block),
        )

    def find_problems(self, step: Step) -> Iterator[str]:
        """Yield problems, such as a step without checks that does not explain why it has none."""
        if not step.checks and not self.no_check:
            yield f"the step `{step.id}` needs `checks`, or `no_check` with the reason"
        if step.checks and self.no_check:
            yield f"the step `{step.id}` has both `checks` and `no_check`"
        if not self.starts_patroni_on and any(map(_starts_patroni, self.command.splitlines())):
            yield "a command that starts Patroni needs `starts` with the node: `starts: {patroni: pgha1}`"
        if self.node == EVERY_NODE and self.starts_patroni_on:
            yield "Patroni cannot be started with `node: all`, because the last leader must start first"
        if self.node == EVERY_NODE and self.fails:
            yield "`fails` cannot be combined with `node: all`"

    @property
    def target(self) -> CommandTarget:
        """The command with its node and user, as written in the lesson."""
        return CommandTarget(self.node, self.user, self.command)

    @property
    def card(self) -> StepCardSpec:
        """Show the command, which the user can edit."""
        return StepCardSpec("command", editable=True, copyable=True, no_check=self.no_check)

    def is_completed(self, record: Record) -> bool:
        """Return whether the command ended as expected."""
        return record.exit_status is not None and (record.exit_status != 0) == self.fails


@dataclass(frozen=True, slots=True)
class RepairStep(CommandStep):
    """An exercise, such as repairing a fault.

    Its command is the solution, which pghalab runs when it goes through the lesson without the user.
    """

    setup: str = ""
    """A script that clears the user's attempt. It is not shown, and runs only directly before the solution."""

    name: ClassVar[str] = "repair"
    keys: ClassVar[dict[str, Types]] = {
        **{key: types for key, types in CommandStep.keys.items() if key not in ("fails", "no_check")},
        "setup": TEXT,
    }
    required_keys: ClassVar[tuple[str, ...]] = ("command", "node", "checks")
    exercise: ClassVar[bool] = True

    @classmethod
    def read(cls, block: LocatedMapping) -> RepairStep:
        """Read the settings from a step's block."""
        return replace(super(RepairStep, cls).read(block), setup=block.data.get("setup", "").rstrip("\n"))

    def find_problems(self, step: Step) -> Iterator[str]:
        """Yield a command step's problems, and require hints: without them, the user could only run the solution."""
        yield from CommandStep.find_problems(self, step)
        if not step.hints:
            yield f"the step `{step.id}` needs `hints`"

    @property
    def card(self) -> StepCardSpec:
        """Show “Solve this yourself.” until the user asks for the command."""
        return StepCardSpec("command", "Solve this yourself.", editable=True, copyable=True)


@dataclass(frozen=True, slots=True)
class LabStep(CommandStep):
    """A setup step: a script that pghalab runs for the user, to prepare a situation, measure a result or clean up."""

    shell: str = ""
    """The node on which the user gets a shell during this step; by default, that of the script."""

    name: ClassVar[str] = "lab"
    keys: ClassVar[dict[str, Types]] = {**CommandStep.keys, "shell": TEXT}
    is_setup: ClassVar[bool] = True

    @classmethod
    def read(cls, block: LocatedMapping) -> LabStep:
        """Read the settings from a step's block."""
        return replace(super(LabStep, cls).read(block), shell=block.data.get("shell", ""))

    @property
    def card(self) -> StepCardSpec:
        """Show that there is nothing to type. The script only appears if the user chooses to edit the command."""
        return StepCardSpec("lab", "pghalab does this for you.", editable=True, no_check=self.no_check)


def _starts_patroni(line: str) -> bool:
    return bool(_PATRONI.search(line)) and not _FINDS.search(line)


def _read_started_nodes(block: LocatedMapping) -> tuple[str, ...]:
    starts = block.data.get("starts", {})
    nodes = starts.get("patroni", [])
    nodes = [nodes] if isinstance(nodes, str) else nodes
    if set(starts) - {"patroni"} or not isinstance(nodes, list) or not all(isinstance(node, str) for node in nodes):
        block.reject("starts", "`starts` must name the nodes on which Patroni starts: `{patroni: pgha1}`, or a list")
        return ()
    return tuple(nodes)


EDIT = "patronictl -c /pgha/config/patroni.yaml edit-config --apply -"
"""Prints the changes that the patch on stdin would make. With `--force`, it applies them.

See `edit_config` in patroni/ctl.py 4.1, also for its output.
"""


@dataclass(frozen=True, slots=True)
class EditStep(StepType):
    """Previews a merge patch of Patroni's dynamic configuration, and applies it after the user has confirmed."""

    patch: Mapping[str, Any]
    command: str
    """The command that previews the changes. It is precomputed, because screens read it many times a second."""
    node: str = "{{leader}}"
    user: User = "postgres"
    timeout: float = DEFAULT_TIMEOUT_SECONDS
    """The timeout in seconds for the preview, and again for applying the patch."""

    name: ClassVar[str] = "edit"
    keys: ClassVar[dict[str, Types]] = {"edit": MAPPING, "node": TEXT, "user": TEXT, "timeout": NUMBER}
    required_keys: ClassVar[tuple[str, ...]] = ("edit",)

    @classmethod
    def read(cls, block: LocatedMapping) -> EditStep:
        """Read the settings from a step's block."""
        data = block.data
        user = cast(User, read_choice(block, "user", USERS, "postgres"))
        patch = data.get("edit", {})
        return cls(patch, build_preview_command(patch), data.get("node", "{{leader}}"), user, read_timeout(block))

    def find_problems(self, step: Step) -> Iterator[str]:
        """Yield the problems that any step can have, and reject `node: all`: all nodes share the configuration."""
        yield from StepType.find_problems(self, step)
        if self.node == EVERY_NODE:
            yield "an edit needs a single node, not `node: all`"

    @property
    def target(self) -> CommandTarget:
        """The command that previews the patch without applying it, with its node and user."""
        return CommandTarget(self.node, self.user, self.command)

    @property
    def card(self) -> StepCardSpec:
        """Show the command, which the user cannot edit."""
        return StepCardSpec("command", copyable=True)

    def to_shell_command(self, command: str) -> str:
        """Return the command that applies the patch without confirmation."""
        return command.replace(EDIT, f"{EDIT} --force", 1)

    def is_alternative(self, text: str) -> bool:
        """Return whether a command that the user typed is another way to do this step: any `edit-config` command."""
        return "edit-config" in text.split()


def build_preview_command(patch: object) -> str:
    """Return the `patronictl edit-config` command that previews a patch. It applies the patch only with `--force`."""
    text = yaml.safe_dump(patch, sort_keys=False, default_flow_style=False)
    return f"{EDIT} <<'PATCH'\n{text}PATCH"
