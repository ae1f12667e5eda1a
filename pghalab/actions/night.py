"""The key bindings of a night (`pghalab night`)."""

from __future__ import annotations

from pghalab.actions.models import Action, KeyContext

KEY_CONTEXTS: dict[str, KeyContext] = {
    "night": KeyContext(
        "A night on call",
        ("shell",),
        # The shell has the focus, and gets every other key.
        (
            Action("page", "f2", "turn_page", "Next page", priority=True, added=("f2",)),
            Action("phone", "f4", "phone", "Phone colleague", priority=True, added=("f4",)),
            Action("bed", "f6", "go_to_bed", "Go to bed", priority=True, added=("f6",)),
            Action("insert", "f7", "insert_solution", "Insert solution", priority=True, added=("f7",)),
            Action("leave", "f8,ctrl+q", "app.leave_night", "Leave", priority=True, added=("f8", "ctrl+q")),
            Action("help", "f1", "app.help", "Help", priority=True, added=("f1",)),
        ),
    ),
    "night-pages": KeyContext(
        "The pages beside the shell of a night",
        ("night", "scroll"),
        (Action("shell", "escape,enter", "screen.focus_shell", "Shell", added=("escape", "enter")),),
    ),
    "night-start": KeyContext(
        "The start of a night",
        (),
        (
            Action("begin", "enter", "begin", "Begin the night", added=("enter",)),
            Action("leave", "escape,q,f8", "app.leave_night", "Leave", added=("escape", "q", "f8")),
        ),
    ),
    "night-ending": KeyContext(
        "The ending of a night",
        (),
        # No letters, because the player may still be typing when the time is over.
        (
            Action("debrief", "enter", "open_debrief", "Debrief", added=("enter",)),
            Action("leave", "f8", "app.leave_night", "Leave", added=("f8",)),
        ),
    ),
    "debrief": KeyContext(
        "The debrief of a night",
        (),
        (
            Action("again", "r,f5", "play_again", "Play again", added=("r", "f5")),
            Action("solution", "s,f4", "show_solution", "See one solution", added=("s", "f4")),
            Action("leave", "q,escape,f8", "app.leave_night", "Leave", added=("q", "escape", "f8")),
            Action("help", "question_mark,f1", "app.help", "Help", added=("question_mark", "f1")),
        ),
    ),
    "solution": KeyContext(
        "The solution of a night",
        (),
        (
            Action("try", "r,f5", "play_again", "Try it on the same evening", added=("r", "f5")),
            Action("back", "escape,q", "app.pop_screen", "Back", added=("escape", "q")),
        ),
    ),
}
