"""The base class of all step types, and helpers that validate the keys in a step's YAML block.

To reject a key is to report an error at its line in the lesson file.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Literal

from pghalab.course.yaml_lines import LocatedMapping
from pghalab.lab.types import User

if TYPE_CHECKING:
    from pghalab.course.models import Step
    from pghalab.course.progress.progress import Record

Types = type | tuple[type, ...]
TEXT: Types = str
FLAG: Types = bool
LIST: Types = list
MAPPING: Types = dict
NUMBER: Types = (int, float)
WHOLE: Types = int
TEXTS: Types = (str, list)

DEFAULT_TIMEOUT_SECONDS = 60.0
"""The default timeout of a step's command."""

_WORDS: Mapping[Types, str] = {
    TEXT: "text",
    LIST: "a list",
    MAPPING: "a mapping",
    FLAG: "true or false",
    NUMBER: "a number",
    TEXTS: "text or a list of texts",
    WHOLE: "a whole number",
}
_MAPPING_CONTENTS: Mapping[str, str] = {
    "question": "`text` and a list `choices`, each with `text`, `explain` and, if it is correct, `right: true`",
    "estimate": "`text`, `unit`, `measured_by`, `pattern` and `explain`",
    "starts": "`patroni`, such as `{patroni: pgha1}`",
    "edit": "the settings to change, such as `{ttl: 20}`",
    "keeps": "lines `name: pattern`",
    "names": "lines `value of the lab: NAME`",
    "tested_by": "lines `first words of a command: its test`",
}
"""For error messages: a description of the content of each key that takes a mapping."""


def check_type(block: LocatedMapping, key: str, types: Types) -> None:
    """Reject a key unless its value has the right type."""
    value = block.data[key]
    if isinstance(value, types) and (types is bool or not isinstance(value, bool)):
        return
    message = f"`{key}` must be {_WORDS[types]}"
    if types is TEXT and isinstance(value, (int, float)):
        message += ": put it in quotes"
    elif key in _MAPPING_CONTENTS and types is MAPPING:
        message += f" with {_MAPPING_CONTENTS[key]}"
    block.reject(key, message)


def read_timeout(block: LocatedMapping) -> float:
    """Return the seconds under `timeout`, or the default; rejects the key unless it is a number above 0."""
    timeout = block.data.get("timeout", DEFAULT_TIMEOUT_SECONDS)
    if is_duration(timeout):
        return float(timeout)
    block.reject("timeout", "`timeout` must be a number of seconds above 0")
    return DEFAULT_TIMEOUT_SECONDS


def is_duration(value: object) -> bool:
    """Return whether a value is a number of seconds above 0."""
    return isinstance(value, (int, float)) and not isinstance(value, bool) and 0 < value < 1e9


def read_choice(block: LocatedMapping, key: str, choices: tuple[str, ...], default: str = "") -> str:
    """Return the value of a key, or the default; rejects the key unless its value is in `choices`."""
    value = block.data.get(key, default)
    if value not in choices and value != default:
        block.reject(key, f"`{key}` must be one of {', '.join(choices)}; found `{value}`")
        return default
    return str(value)


AS_POSTGRES = "sudo -E -u postgres /bin/bash -l"
"""Opens the shell in which steps run as postgres, from a shell of root, and keeps root's environment."""
EVERY_NODE = "all"
"""The `node` of a step that runs its command on every node at the same time."""


@dataclass(frozen=True, slots=True)
class CommandTarget:
    """A command with its node and user; all empty if a step has no command."""

    node: str = ""
    """`pgha1`, or `all` for every node at once."""
    user: User = "postgres"
    command: str = ""

    @property
    def who(self) -> str:
        """User and node: `postgres@pgha1`, `root on every node`."""
        return f"{self.user} on every node" if self.node == EVERY_NODE else f"{self.user}@{self.node}"


@dataclass(frozen=True, slots=True)
class StepCardSpec:
    """The content of a step's card, the box that shows its command. With it, the widget need not know step types."""

    subject: Literal["command", "lab", "wait"]
    """What the card is about: a command on a node, an action on the lab itself, or waiting."""
    text: str = ""
    """The text that the card shows in place of a command."""
    editable: bool = False
    copyable: bool = False
    free_subnet: bool = False
    """Offer to use the next free subnet."""
    no_check: str = ""
    """Why the step has no check of the cluster."""


class StepType:
    """A type of step. An instance has the settings of one step."""

    __slots__ = ()

    name: ClassVar[str]
    """The value of `kind` in a lesson."""
    keys: ClassVar[Mapping[str, Types]] = {}
    """The keys of a step's block that only this type has, with the types of their values."""
    required_keys: ClassVar[tuple[str, ...]] = ()
    """The keys that the block of such a step must have."""
    acts: ClassVar[bool] = True
    """The step changes the lab or waits for it. Otherwise, the user completes the step by reading or answering."""
    exercise: ClassVar[bool] = False
    """The user must work out what to do. The step's command is the solution, which is shown only on request."""
    is_setup: ClassVar[bool] = False
    """pghalab runs the step for the user. Its command is not meant to be learnt, so it is shown only on request."""

    @classmethod
    def read(cls, block: LocatedMapping) -> StepType:
        """Read the settings from a step's block, and report invalid ones.

        Subclasses must tolerate missing required keys.
        """
        return cls()

    def find_problems(self, step: Step) -> Iterator[str]:
        """Yield a message for each problem of a step of this type."""
        if self.acts and not step.checks:
            yield f"a step of kind {self.name} needs `checks`"
        if not self.acts and step.checks:
            yield f"`checks` is not allowed in a step of kind {self.name}"

    @property
    def target(self) -> CommandTarget:
        """The command with its node and user, as written in the lesson."""
        return CommandTarget()

    @property
    def fails(self) -> bool:
        """Whether the command is expected to fail."""
        return False

    @property
    def starts_patroni_on(self) -> tuple[str, ...]:
        """The nodes on which the step starts Patroni, as written in the lesson."""
        return ()

    @property
    def timeout(self) -> float:
        """The timeout of the command, in seconds."""
        return DEFAULT_TIMEOUT_SECONDS

    @property
    def card(self) -> StepCardSpec | None:
        """The content of the step's card; None if it has no card."""
        return None

    def to_shell_command(self, command: str) -> str:
        """Return the non-interactive form of a command, for typing in a shell: it must not ask for confirmation."""
        return command

    def is_alternative(self, text: str) -> bool:
        """Return whether a typed command is another way to do this step."""
        return False

    def is_completed(self, record: Record) -> bool:
        """Return whether a step without checks is done, according to its saved state."""
        return False

    def is_still_completed(self, record: Record) -> bool:
        """Return whether progress that an earlier release saved under a former id of this step still counts as done."""
        return self.is_completed(record)

    def mark_completed(self, record: Record) -> None:
        """Update `record` so that a step that is only read or answered counts as completed."""


def is_page(step: Step) -> bool:
    """Return whether the learner sees a step. Only a setup step without text or an output to show is hidden."""
    return not step.kind.is_setup or bool(step.prose or step.after or (step.expect and step.page))
