"""The key bindings of a presentation (`pghalab demo`) and of the presenter's notes (`pghalab notes`)."""

from __future__ import annotations

from pghalab.actions.models import Action, KeyContext

KEY_CONTEXTS: dict[str, KeyContext] = {
    "demo": KeyContext(
        "A presentation",
        (),
        (
            Action("next", "right,space,pagedown,enter", "press('next')", "Continue"),
            Action("back", "left,pageup", "press('back')", "Back"),
            Action("black", "b,full_stop", "press('black')", "Black screen"),
            Action("out", "escape,q", "out", "Return to the current step, or end"),
            Action("pause", "p,f6", "press('pause')", "Pause"),
            # F5 is the start button of a presentation remote: it must never run a command.
            Action("again", "a,f12", "press('again')", "Run again"),
            Action("mend", "m,f7", "press('repair')", "Fix it"),
            Action("undo", "u", "press('undo')", "Undo a change of the lab"),
            Action("skip", "S,f8", "press('skip')", "Skip the step"),
            Action("restart", "R", "press('restart')", "Restart presentation"),
            Action("faster", "plus,equals_sign", "press('faster')", "Faster"),
            Action("slower", "minus,underscore", "press('slower')", "Slower"),
            Action("jump", "j,f2", "jump", "Go to a lesson"),
            Action("shell", "s,f3", "own_shell", "Your own shell"),
            Action("take", "t,f9", "take", "Take over the shell"),
            Action("cluster", "c,f4", "cluster", "The live panes"),
            Action("recorded", "r", "press('recorded')", "Play the recorded run"),
            Action("by-keys", "K,f10", "by_keys", "Type with any key"),
            Action("show-keys", "k", "show_keys", "Show the keys"),
            Action("why", "w", "why", "Show the problem"),
            Action("play", "i", "app.present_play", "What if?"),
            Action("room", "V", "app.share", "Share the lesson"),
            Action("help", "question_mark,f1", "app.help", "Help"),
            Action("quit", "ctrl+q", "app.quit", "Quit"),
        ),
    ),
    "notes": KeyContext(
        "The presenter's notes",
        (),
        (
            Action("next", "right,space,pagedown,enter", "press('next')", "Continue"),
            Action("back", "left,pageup", "press('back')", "Back"),
            Action("pause", "p,f6", "press('pause')", "Pause"),
            Action("again", "a,f12", "press('again')", "Again"),
            Action("mend", "m,f7", "press('repair')", "Fix"),
            Action("skip", "S,f8", "press('skip')", "Skip"),
            Action("black", "b,full_stop", "press('black')", "Black"),
            Action("cluster", "c,f4", "press('cluster')", "Panes"),
            Action("restart", "R", "press('restart')", "Restart"),
            Action("recorded", "r", "press('recorded')", "Recorded", in_footer=False),
            Action("undo", "u", "press('undo')", "Undo", in_footer=False),
            Action("faster", "plus,equals_sign", "press('faster')", "Faster", in_footer=False),
            Action("slower", "minus,underscore", "press('slower')", "Slower", in_footer=False),
            Action("down", "down,j", "scroll(1)", "Notes further down", in_footer=False),
            Action("up", "up,k", "scroll(-1)", "Notes further up", in_footer=False),
            Action("quit", "q,ctrl+q", "app.quit", "Quit"),
        ),
    ),
    "demo-start": KeyContext(
        "Before a presentation begins",
        (),
        (Action("leave", "escape,q", "app.quit", "Leave"),),
    ),
    "demo-jump": KeyContext(
        "The lessons of a presentation",
        ("choose",),
        (
            Action("down", "pagedown", "down", "Next lesson", priority=True),
            Action("up", "pageup", "up", "Previous lesson", priority=True),
        ),
    ),
    "demo-end": KeyContext(
        "Before a presentation ends",
        ("confirm",),
        (
            Action("continue", "pagedown,f5", "answer(False)", "Continue"),
            Action("end", "pageup", "end", "End, pressed twice"),
        ),
    ),
}
