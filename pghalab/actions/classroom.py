"""The key bindings of `pghalab class`: of the board, and of a participant's console."""

from __future__ import annotations

from pghalab.actions.models import Action, KeyContext

KEY_CONTEXTS: dict[str, KeyContext] = {
    "class": KeyContext(
        "The board of a class",
        (),
        (
            Action("diagnose", "enter,d", "diagnose", "Diagnose"),
            Action("watch", "o,f3", "watch", "Console"),
            Action("helped", "h,f4", "helped", "Helped"),
            Action("notice", "m,f6", "notice", "Message"),
            # With priority, the list of lessons opens before a digit that follows at once is dispatched.
            Action("lesson", "a,f5", "move(True)", "All to lesson", priority=True),
            Action("answers", "v,f7", "answers", "Votes"),
            Action("notice-one", "M", "notice(False)", "Message to one", in_footer=False),
            Action("lesson-one", "l", "move(False)", "One to a lesson", in_footer=False, priority=True),
            Action("restore", "u", "restore(False)", "One back to their own state", in_footer=False),
            Action("restore-all", "U", "restore(True)", "All back to their own state", in_footer=False),
            Action("pause", "p", "pause(False)", "Pause or resume a lab", in_footer=False),
            Action("pause-all", "P", "pause(True)", "Pause or resume all labs", in_footer=False),
            Action("reset", "r", "reset", "Reset a lab", in_footer=False),
            Action("remove", "delete,x", "remove", "Remove a participant and the lab", in_footer=False),
            Action("address", "c", "address", "Participants' address", in_footer=False),
            Action("address-one", "C", "personal_address", "Personal address of one", in_footer=False),
            Action("page", "b", "page", "Board as a web page", in_footer=False),
            Action("quit", "q,escape,ctrl+q", "app.quit", "Close"),
            Action("help", "question_mark,f1", "app.help", "Help"),
        ),
    ),
    "participant": KeyContext(
        "A participant's console",
        (),
        # It works in a shell too, where a letter would be typed.
        (Action("vote", "f10", "app.vote", "Answer the instructor's question", in_footer=False, priority=True),),
    ),
    "class-text": KeyContext(
        "A text about the class",
        (),
        (Action("close", "escape,q,enter", "dismiss", "Close"),),
    ),
    "class-message": KeyContext(
        "A message to participants",
        (),
        (
            Action("send", "f5,ctrl+r", "send", "Send", priority=True),
            Action("cancel", "escape", "dismiss", "Cancel", priority=True),
        ),
    ),
}
