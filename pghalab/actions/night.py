"""The key bindings of a night (`pghalab night`)."""

from __future__ import annotations

from pghalab.actions.models import Action, KeyContext

KEY_CONTEXTS: dict[str, KeyContext] = {
    "night": KeyContext(
        "A night on call",
        ("shell",),
        # The shell has the focus, and gets every other key.
        (
            Action("page", "f2", "turn_page", "Next page", priority=True),
            Action("phone", "f4", "phone", "Phone colleague", priority=True),
            Action("bed", "f6", "go_to_bed", "Go to bed", priority=True),
            Action("insert", "f7", "insert_solution", "Insert solution", priority=True),
            Action("leave", "f8,ctrl+q", "app.leave_night", "Leave", priority=True),
            Action("help", "f1", "app.help", "Help", priority=True),
        ),
    ),
    "night-pages": KeyContext(
        "The pages beside the shell of a night",
        ("night", "scroll"),
        (Action("shell", "escape,enter", "screen.focus_shell", "Shell"),),
    ),
    "night-start": KeyContext(
        "The start of a night",
        (),
        (
            Action("begin", "enter", "begin", "Begin the night"),
            Action("leave", "escape,q,f8", "app.leave_night", "Leave"),
        ),
    ),
    "night-ending": KeyContext(
        "The ending of a night",
        (),
        # No letters, because the player may still be typing when the time is over.
        (
            Action("debrief", "enter", "open_debrief", "Debrief"),
            Action("leave", "f8", "app.leave_night", "Leave"),
        ),
    ),
    "debrief": KeyContext(
        "The debrief of a night",
        (),
        (
            Action("again", "r,f5", "play_again", "Play again"),
            Action("solution", "s,f4", "show_solution", "See one solution"),
            Action("leave", "q,escape,f8", "app.leave_night", "Leave"),
            Action("help", "question_mark,f1", "app.help", "Help"),
        ),
    ),
    "solution": KeyContext(
        "The solution of a night",
        (),
        (
            Action("try", "r,f5", "play_again", "Try it on the same evening"),
            Action("back", "escape,q", "app.pop_screen", "Back"),
        ),
    ),
}
