"""Decide what Enter does in a lesson, and which key hints the key bar shows.

In a hint, a placeholder such as `{lesson.next}` stands for the key that is bound to the action with that id, which the
user can remap.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

EnterAction = Literal[
    "nothing", "show page", "show failure", "scroll to command", "reveal", "run", "scroll", "continue"
]
PageKind = Literal["text", "question", "command", "work", "wait"]
"""What a page expects of the user.

`question`: it has an unanswered question. `command`: the user can type its command. `work`: only pghalab can run it.
"""

_NEXT = "{lesson.next}: next"
_BACK = "{lesson.previous}: back"
_HINT = "{lesson.hint}: hint"
_STOP = "{lesson.stop}: stop"


@dataclass(frozen=True, slots=True)
class LessonPageState:
    """The state of the open page, on which the effect of the lesson's keys depends."""

    kind: PageKind = "text"
    area: str = "lesson"
    is_visible: bool = True
    is_zoomed: bool = False
    is_due: bool = False
    """The step has yet to run."""
    is_running: bool = False
    is_busy: bool = False
    """This step or another command is running."""
    is_read_only: bool = False
    is_optional: bool = False
    is_concealed: bool = False
    """The command is hidden, because it is the solution of an exercise."""
    is_from_memory: bool = False
    """The command is hidden, so that the learner types it from memory."""
    is_command_visible: bool = True
    is_in_field: bool = False
    needs_answer: bool = False
    """The last run has asked for a confirmation."""
    has_failed: bool = False
    has_failed_setup: bool = False
    has_hint: bool = False
    has_shell: bool = False
    has_unseen_rows: bool = False
    has_rows_below: bool = False
    shows_checks: bool = False


@dataclass(frozen=True, slots=True)
class ShellState:
    """The state of the focused shell, on which the effect of the keys depends."""

    is_ready: bool = True
    """The shell shows an empty prompt, or is dead. Otherwise, the key that continues the lesson does not work."""
    is_wrong: bool = False
    """The step's command belongs in another shell, or needs a new one."""
    has_rows_below: bool = False
    """The step's text above the shell continues below its visible part."""
    has_others: bool = False
    leave_keys: tuple[str, ...] = ()
    """The hints for quitting the editor or pager that is running in the shell; empty if there is none."""


def decide_enter(page: LessonPageState) -> EnterAction:
    """Return the effect of Enter. It never runs a command, or moves past text, that has not been on the screen."""
    if page.area == "shell":
        return "nothing"
    if not page.is_visible:
        return "show page"
    if page.has_failed_setup:
        return "show failure"
    if not page.is_due:
        return "scroll" if page.has_unseen_rows else "continue"
    if not page.is_command_visible:
        return "scroll to command"
    return "reveal" if page.is_from_memory else "run"


def list_page_keys(page: LessonPageState) -> list[str]:
    """Return the key hints to show while no shell has the focus, the most useful one first."""
    if page.is_in_field:
        return ["Enter: answer", "{estimate.leave}: leave the field"]
    zoom = "{lesson.zoom}: all panes" if page.is_zoomed else "{lesson.zoom}: zoom"
    if page.area == "outline":
        return ["{lesson.area-lesson}: lesson", "Enter: open", zoom]
    if page.area == "live":
        return ["{lesson.area-lesson}: lesson", zoom, "{panes.hide}: hide"]
    keys = _list_step_keys(page)
    if page.is_zoomed:
        keys.append(zoom)
    if page.has_rows_below:
        keys.append("↓ {scroll.page-down}: more")
    if page.has_shell and not page.is_due and page.kind != "question":
        keys.append("{typing.go-on}: continue typing")
    if page.has_hint:
        keys.append(_HINT)
    if page.shows_checks:
        keys.append("{lesson.checks}: goals")
    elif page.has_failed:
        keys.append("{lesson.checks}: checks")
    if page.is_optional:
        keys.append("{lesson.skip}: skip")
    if page.is_due:
        keys.append(_NEXT)
    keys.append(_BACK)
    if page.kind not in ("text", "question") and not (page.is_due or page.is_busy or page.is_read_only):
        keys.append("{lesson.run}: run again")
    if not page.is_due and not page.is_read_only:
        keys.append("{lesson.shell}: shell")
    return list(dict.fromkeys(keys))


def _list_step_keys(page: LessonPageState) -> list[str]:
    if page.needs_answer:
        return ["{lesson.run}: answer the question", _STOP if page.is_running else _NEXT]
    if page.is_running:
        # The first key is a button, and a second click on "run" must not stop the command.
        return ["running…", _STOP]
    if page.kind == "question":
        return ["{lesson.next}: skip the question"]
    if page.is_due and page.is_read_only:
        return [_NEXT]
    action = decide_enter(page)
    if page.is_concealed and action != "show failure":
        return ["{lesson.shell}: shell", _HINT, "{lesson.run}: solution"]
    keys = []
    if action != "run" or not page.is_busy:
        keys.append(f"{{lesson.onward}}: {_name_action(action, page)}")
    else:
        keys.append("waiting…")
    if page.is_due and page.kind == "command":
        keys.append("{lesson.shell}: type it")
    return keys


def _name_action(action: EnterAction, page: LessonPageState) -> str:
    match action:
        case "show failure":
            return "show why"
        case "scroll to command" if page.is_from_memory:
            return "show the task"
        case "scroll to command" | "reveal":
            return "show the command"
        case "run":
            return "wait" if page.kind == "wait" else "run"
        case _:
            return "continue"


def list_shell_keys(page: LessonPageState, shell: ShellState) -> list[str]:
    """Return the key hints to show while a shell has the focus. Other keys are sent to the shell."""
    keys = list(shell.leave_keys)
    if effect := _label_continue_key(page, shell):
        keys.append(f"{{typing.go-on}}: {effect}")
    keys.append("{shell.leave}: lesson")
    if page.is_from_memory:
        keys.append("{typing.hint}: show the command")
    elif page.has_hint:
        keys.append("{typing.hint}: hint")
    if shell.has_others and not shell.leave_keys:
        keys.append("{lesson.next-shell}: next shell")
    return keys


def _label_continue_key(page: LessonPageState, shell: ShellState) -> str:
    if not shell.is_ready:
        return ""
    if shell.is_wrong:
        return "open the right shell"
    if not page.is_due and page.kind != "question":
        return "continue ↓" if shell.has_rows_below else "continue"
    if shell.has_rows_below:
        return "more ↓"
    return "" if page.is_visible else "whole page"
