"""The key bindings of “What if?” (`pghalab play`)."""

from __future__ import annotations

from pghalab.actions.models import Action, KeyContext

KEY_CONTEXTS: dict[str, KeyContext] = {
    "play": KeyContext(
        "What if?",
        (),
        # A presentation remote sends arrows, page keys, Enter, Space, F5, b and the full stop. They change nothing.
        (
            Action("previous", "left", "select(-1)", "Previous machine", in_footer=False),
            Action("next", "right", "select(1)", "Select"),
            Action("menu", "enter", "open_menu", "Break"),
            Action("repair", "B", "repair", "Repair all"),
            Action("try", "t", "try_question", "Try it", in_footer=False),
            Action("guess", "g", "guess", "Guess", in_footer=False),
            Action("next-question", "n", "turn(1)", "Next question"),
            Action("previous-question", "p", "turn(-1)", "Previous question", in_footer=False),
            Action("synchronous", "y", "change('synchronous')", "Synchronous mode", in_footer=False),
            Action("failsafe", "f", "change('failsafe')", "Failsafe mode", in_footer=False),
            Action("ttl", "l", "change('ttl')", "Short or normal ttl", in_footer=False),
            Action("earlier", "up,pageup", "scroll_story(-1)", "Earlier", in_footer=False),
            Action("later", "down,pagedown", "scroll_story(1)", "Later", in_footer=False),
            Action("shell", "s", "open_shell", "Shell"),
            Action("leave", "escape,q", "leave", "Leave"),
            Action("help", "question_mark,f1", "app.help", "Help"),
        ),
    ),
    "play-start": KeyContext(
        "The start of “What if?”",
        (),
        (Action("leave", "escape,q", "app.quit", "Leave"),),
    ),
    "guess": KeyContext(
        "A guess",
        (),
        (
            Action("save", "enter", "save", "Guess", priority=True),
            Action("cancel", "escape", "dismiss", "Cancel", priority=True),
        ),
    ),
}
