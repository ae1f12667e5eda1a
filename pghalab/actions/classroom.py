"""The key bindings of `pghalab class`: of the board, and of a participant's console."""

from __future__ import annotations

from pghalab.actions.models import Action, KeyContext

KEY_CONTEXTS: dict[str, KeyContext] = {
    "class": KeyContext(
        "The board of a class",
        (),
        (
            Action("diagnose", "enter,d", "diagnose", "Diagnose", added=("enter", "d")),
            Action("watch", "o,f3", "watch", "Console", added=("o", "f3")),
            Action("helped", "h,f4", "helped", "Helped", added=("h", "f4")),
            Action("notice", "m,f6", "notice", "Message", added=("m", "f6")),
            # With priority, the list of lessons opens before a digit that follows at once is dispatched.
            Action("lesson", "a,f5", "move(True)", "All to lesson", priority=True, added=("a", "f5")),
            Action("answers", "v,f7", "answers", "Votes", added=("v", "f7")),
            Action("notice-one", "M", "notice(False)", "Message to one", in_footer=False, added=("M",)),
            Action("lesson-one", "l", "move(False)", "One to a lesson", in_footer=False, priority=True, added=("l",)),
            Action("restore", "u", "restore(False)", "One back to their own state", in_footer=False, added=("u",)),
            Action("restore-all", "U", "restore(True)", "All back to their own state", in_footer=False, added=("U",)),
            Action("pause", "p", "pause(False)", "Pause or resume a lab", in_footer=False, added=("p",)),
            Action("pause-all", "P", "pause(True)", "Pause or resume all labs", in_footer=False, added=("P",)),
            Action("reset", "r", "reset", "Reset a lab", in_footer=False, added=("r",)),
            Action(
                "remove",
                "delete,x",
                "remove",
                "Remove a participant and the lab",
                in_footer=False,
                added=("delete", "x"),
            ),
            Action("address", "c", "address", "Participants' address", in_footer=False, added=("c",)),
            Action("address-one", "C", "personal_address", "Personal address of one", in_footer=False, added=("C",)),
            Action("page", "b", "page", "Board as a web page", in_footer=False, added=("b",)),
            Action("quit", "q,escape,ctrl+q", "app.quit", "Close", added=("q", "escape", "ctrl+q")),
            Action("help", "question_mark,f1", "app.help", "Help", added=("question_mark", "f1")),
        ),
    ),
    "participant": KeyContext(
        "A participant's console",
        (),
        # It works in a shell too, where a letter would be typed.
        (
            Action(
                "vote",
                "f10",
                "app.vote",
                "Answer the instructor's question",
                in_footer=False,
                priority=True,
                added=("f10",),
            ),
        ),
    ),
    "class-text": KeyContext(
        "A text about the class",
        (),
        (Action("close", "escape,q,enter", "dismiss", "Close", added=("escape", "q", "enter")),),
    ),
    "class-message": KeyContext(
        "A message to participants",
        (),
        (
            Action("send", "f5,ctrl+r", "send", "Send", priority=True, added=("f5", "ctrl+r")),
            Action("cancel", "escape", "dismiss", "Cancel", priority=True, added=("escape",)),
        ),
    ),
}
