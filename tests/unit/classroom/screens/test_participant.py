"""What a participant's console may do."""

import pytest

from pghalab.actions import ACTIONS
from pghalab.actions.night import KEY_CONTEXTS as NIGHT_CONTEXTS
from pghalab.actions.play import KEY_CONTEXTS as PLAY_CONTEXTS
from pghalab.classroom.screens.participant import PARTICIPANT
from pghalab.policy import UNRESTRICTED
from pghalab.screens.menu_entries import MENU_ENTRIES
from pghalab.suggested_commands import MENU_EQUIVALENTS, complete_commands, use_lab

KNOWN_PLACES = (
    "class",
    "class-message",
    "class-text",
    "demo",
    "demo-end",
    "demo-jump",
    "demo-start",
    "notes",
    "settings",
    *NIGHT_CONTEXTS,
    *PLAY_CONTEXTS,
)
"""Places that a participant cannot open: the instructor's, presentations, and the settings of a new lab."""
KNOWN_ACTIONS = {
    "app.quit", "app.quit-letter", "app.room", "app.shell", "end.night", "end.shell", "home.first-failure", "home.quit",
    "home.recorded", "home.route", "home.shell", "lesson.notes", "lesson.present", "live.shell", "log.copy",
}  # fmt: skip
KNOWN_ENTRIES = {
    "Build image", "Create with settings…", "Export lab", "Remove all", "Remove data",
    "Remove lab", "Remove nodes",
}  # fmt: skip
UNLISTED = "is new: add it to pghalab/classroom/screens/participant.py if a participant may use it, or here if not"


def test_action_is_listed_or_known_as_not_allowed():
    for action in ACTIONS:
        known = action.partition(".")[0] in KNOWN_PLACES or action in KNOWN_ACTIONS
        assert PARTICIPANT.allows(action) != known, f"{action} {UNLISTED}"


def test_menu_entry_is_listed_or_known_as_not_allowed():
    for entry in MENU_ENTRIES:
        assert PARTICIPANT.allows_entry(entry.title) != (entry.title in KNOWN_ENTRIES), f"{entry.title} {UNLISTED}"


def test_advice_names_entries_that_a_participant_has():
    assert all(map(PARTICIPANT.allows_entry, MENU_EQUIVALENTS.values()))
    with use_lab("class-a1", has_program=False):
        assert complete_commands("Run `pghalab start`.") == "Run “Start nodes” in the lab menu (L)."
        assert complete_commands("`pghalab up --auto` takes the next") == (
            "“Create on free subnet” in the lab menu (L) takes the next"
        )
        assert "pghalab" in complete_commands("`pghalab up -n 3`")


def test_listed_actions_exist():
    assert PARTICIPANT.actions <= set(ACTIONS)
    assert PARTICIPANT.menu_entries <= {entry.title for entry in MENU_ENTRIES}


@pytest.mark.parametrize("action", sorted(KNOWN_ACTIONS))
def test_action_that_is_not_allowed_cannot_be_called(action):
    call = ACTIONS[action].action.partition("(")[0]
    of_app = action.startswith("app.") or call.startswith("app.")
    assert not PARTICIPANT.allows_call(call.removeprefix("app."), of_app=of_app)
    assert UNRESTRICTED.allows_call(call.removeprefix("app."), of_app=of_app)


def test_of_textuals_own_actions_only_harmless_ones_of_the_app_run():
    assert PARTICIPANT.allows_call("cursor_down", of_app=False)
    assert PARTICIPANT.allows_call("focus_next", of_app=True)
    for name in ("screenshot", "suspend_process", "quit", "push_screen"):
        assert not PARTICIPANT.allows_call(name, of_app=True)
