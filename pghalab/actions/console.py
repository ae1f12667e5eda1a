"""The actions of the console that have a key."""

from __future__ import annotations

from pghalab.actions.models import Action, Place

_SCREENS = ("home", "lesson", "live", "time", "end", "log", "wide", "lab", "doctor")

PLACES: dict[str, Place] = {
    "app": Place(
        "Everywhere",
        (),
        (
            Action("help", "question_mark,f1", "help", "Help"),
            Action("quit", "ctrl+q", "quit", "Quit", in_footer=False, priority=True),
            Action("quit-letter", "Q", "quit", "Quit", in_footer=False),
            Action("take-over", "T", "take_over", "Take control of the lab", in_footer=False),
            Action("shell", "exclamation_mark", "shell", "Shell on the whole screen", in_footer=False),
            Action("lab", "L", "lab_menu", "Lab", in_footer=False),
            Action("doctor", "D", "doctor", "Doctor", in_footer=False),
            Action("repair", "B", "repair", "Start what has stopped, or prepare the lesson", in_footer=False),
            Action("room", "V", "room", "Share the lesson", in_footer=False),
            Action("paint", "ctrl+l", "refresh_screen", "Redraw", in_footer=False),
        ),
    ),
    "home": Place(
        "Home",
        ("app",),
        (
            Action("continue", "c,f5", "go_on", "Continue"),
            Action("choose", "tab,o", "choose", "To the first line, and back", in_footer=False),
            Action("choose-list", "down,up,j,k", "choose_from", "Next line", in_footer=False),
            Action("choose-first", "g", "choose_from(0)", "First line", in_footer=False),
            Action("choose-last", "G", "choose_from(-1)", "Last line", in_footer=False),
            Action("route", "r", "route", "Route", added=("r",)),
            Action("find", "slash", "find", "Find", added=("slash",)),
            Action("lab", "l,f6", "app.lab_menu", "Lab"),
            Action("doctor", "d,f7", "app.doctor", "Doctor"),
            Action("shell", "s,f3", "app.shell", "Shell"),
            Action("live", "v,f4", "watch", "Live"),
            Action("first-failure", "b", "first_failure", "See a failover", in_footer=False, added=("b",)),
            Action("about", "a", "app.about", "About", in_footer=False),
            Action("recorded", "w", "app.replay", "Recorded course", in_footer=False),
            Action("stop", "x,f8", "stop", "Stop"),
            Action("quit", "Q", "app.quit", "Quit"),
        ),
    ),
    "lesson": Place(
        "A lesson",
        ("app",),
        (
            Action("onward", "enter", "onward", "Continue"),
            Action("stop", "x,f8", "stop", "Stop"),
            Action("run", "r,f5", "run_step", "Run"),
            Action("next", "n,full_stop", "next_step", "Next"),
            Action("previous", "p,comma", "previous_step", "Prev"),
            Action("hint", "h,f4", "hint", "Hint"),
            Action("shell", "s,f3", "shell", "Shell"),
            Action("type", "i,insert", "type_here", "Insert"),
            Action("wide", "w", "wide", "Wide"),
            Action("zoom", "z,f11", "zoom", "Zoom"),
            Action("left", "left", "sideways(-1)", "Scroll the output left", in_footer=False),
            Action("right", "right", "sideways(1)", "Scroll the output right", in_footer=False),
            Action("home", "escape,q", "home", "Home"),
            Action("edit", "e,f2", "edit_step", "Edit before running", in_footer=False),
            Action("copy", "y,f6", "copy_command", "Copy the command", in_footer=False),
            Action("copy-output", "Y", "copy_output", "Copy the output", in_footer=False),
            Action("log", "l,f9", "full_log", "Full log", in_footer=False),
            Action("expected", "o", "expected", "Expected output", in_footer=False),
            Action("why", "W", "why", "Why?", in_footer=False, added=("W",)),
            Action("find", "slash", "find", "Find", in_footer=False, added=("slash",)),
            Action("look", "u,f7", "look", "Run the checks again", in_footer=False),
            Action("checks", "C", "checks", "Show the checks behind the goals", in_footer=False, added=("C",)),
            Action("elsewhere", "t", "run_elsewhere", "Use the free subnet", in_footer=False),
            Action("pause", "P", "pause", "Pause the live panes", in_footer=False),
            Action("time", "m", "app.time", "Cluster history", in_footer=False),
            Action("notes", "N", "notes", "Presenter's notes", in_footer=False),
            Action("source-text", "O", "source_text", "Errors in the tutorial", in_footer=False, added=("O",)),
            Action("skip", "S", "skip", "Skip an optional step", in_footer=False),
            Action("present", "v,shift+f5", "app.present", "Present from here", in_footer=False),
            Action("next-lesson", "right_square_bracket", "lesson(1)", "Next lesson", in_footer=False),
            Action("previous-lesson", "left_square_bracket", "lesson(-1)", "Previous lesson", in_footer=False),
            Action("area-lesson", "1", "area('lesson')", "Lesson", in_footer=False),
            Action("area-outline", "3", "area('outline')", "Outline", in_footer=False),
            Action("area-shell", "4", "shell", "Shell", in_footer=False),
            Action("area-output", "8", "to_output", "Output of the step", in_footer=False),
            Action("another-shell", "plus", "another_shell", "Another shell", in_footer=False),
            Action("next-shell", "ctrl+pagedown", "shell_tab(1)", "Next shell", in_footer=False, priority=True),
            Action("previous-shell", "ctrl+pageup", "shell_tab(-1)", "Previous shell", in_footer=False, priority=True),
        ),
    ),
    "live": Place(
        "The live cluster",
        ("app",),
        (
            Action("back", "escape,q,v", "back", "Back"),
            Action("pause", "P", "pause", "Pause"),
            Action("time", "m", "app.time", "History"),
            Action("look", "u,f7", "refresh", "Refresh"),
            Action("zoom", "z,f11", "zoom", "Zoom"),
            Action("shell", "s,f3", "app.shell", "Shell"),
            Action("stop", "x,f8", "stop", "Stop"),
        ),
    ),
    "end": Place(
        "The end of the course",
        ("app",),
        (
            Action("home", "escape,q,enter", "home", "Home"),
            Action("night", "n", "night", "Play the night", added=("n",)),
            Action("back", "p", "app.pop_screen", "Back to the last step"),
            Action("live", "v,f4", "watch", "Live"),
            Action("lab", "l,f9", "app.lab_menu", "Lab"),
            Action("shell", "s,f3", "app.shell", "Shell"),
        ),
    ),
    "log": Place(
        "The full log",
        ("app",),
        (
            Action("back", "escape,q", "app.pop_screen", "Back"),
            Action("next", "n,right_square_bracket", "piece(1)", "Next"),
            Action("previous", "p,left_square_bracket", "piece(-1)", "Prev"),
            Action("first", "g,home", "edge(0)", "First line", priority=True),
            Action("last", "G,end", "edge(1)", "Last line", priority=True),
            Action("copy", "y,f6", "copy_path", "Copy path"),
            Action("copy-text", "Y", "copy_text", "Copy text"),
        ),
    ),
    "wide": Place(
        "An output at full width",
        ("app",),
        (
            Action("back", "escape,q,w", "app.pop_screen", "Back"),
            Action("left", "left", "sideways(-1)", "Left", priority=True),
            Action("right", "right", "sideways(1)", "Right", priority=True),
            Action("other", "tab", "other", "Next page", priority=True),
            Action("copy", "y,f6", "copy_all", "Copy all"),
            Action("first", "g,home", "edge(0)", "First line", priority=True),
            Action("last", "G,end", "edge(1)", "Last line", priority=True),
        ),
    ),
    "time": Place(
        "Cluster history",
        ("app",),
        (
            Action("back", "escape,q,m", "app.pop_screen", "Back"),
            Action("earlier", "left", "step(-1)", "Earlier", priority=True),
            Action("later", "right", "step(1)", "Later", priority=True),
            Action("command-before", "pageup,p", "command(-1)", "Previous command", priority=True),
            Action("command-after", "pagedown,n", "command(1)", "Next command", priority=True),
            Action("log", "l,enter", "log", "Log"),
            Action("first", "home,g", "edge(0)", "First", in_footer=False, priority=True),
            Action("last", "end,G", "edge(1)", "Last", in_footer=False, priority=True),
            Action("copy", "y,f6", "copy", "Copy the output", in_footer=False),
        ),
    ),
    "lab": Place(
        "The lab menu",
        ("app",),
        (
            Action("back", "escape,q", "app.pop_screen", "Back"),
            Action("stop", "x,f8", "stop", "Stop"),
            Action("doctor", "d,f7", "app.doctor", "Doctor"),
            Action("copy", "y,f6", "copy_output", "Copy the output"),
        ),
    ),
    "doctor": Place(
        "The doctor",
        ("app",),
        (
            Action("back", "escape,q", "app.pop_screen", "Back"),
            Action("look", "u,f5", "examine", "Check again"),
            Action("copy", "y,f6", "copy_report", "Copy the report"),
            Action("lab", "l", "app.lab_menu", "Lab"),
            Action("stop", "x,f8", "stop", "Stop"),
        ),
    ),
    "scroll": Place(
        "Scrolling",
        (*_SCREENS, "class-text", "help", "debrief", "solution"),
        (
            Action("down", "j", "scroll_down", "Down", in_footer=False),
            Action("up", "k", "scroll_up", "Up", in_footer=False),
            Action("page-down", "space", "page_down", "Page down", in_footer=False),
            Action("top", "g", "scroll_home", "Top", in_footer=False),
            Action("end", "G", "scroll_end", "End", in_footer=False),
        ),
    ),
    "panes": Place(
        "The live panes",
        ("lesson", "live", "demo", "time"),
        (
            Action("map", "0", "pane('map')", "Map", in_footer=False, added=("0",)),
            Action("nodes", "2", "pane('nodes')", "Nodes", in_footer=False),
            Action("etcd", "5", "pane('etcd')", "etcd", in_footer=False),
            Action("patroni", "6", "pane('patroni')", "Patroni", in_footer=False),
            Action("events", "7", "pane('events')", "Events", in_footer=False),
            Action("writes", "9", "pane('writes')", "Writes", in_footer=False, added=("9",)),
            Action("hide", "H", "hide", "Hide the current pane", in_footer=False),
        ),
    ),
    "pane": Place(
        "A live pane", ("scroll", "panes"), (Action("copy", "y,f6", "copy", "Copy the table", in_footer=False),)
    ),
    "output": Place(
        "An output",
        ("scroll",),
        (
            Action("left", "left", "sideways(-1)", "Scroll left", in_footer=False),
            Action("right", "right", "sideways(1)", "Scroll right", in_footer=False),
        ),
    ),
    "list": Place(
        "A list",
        (*_SCREENS, "class", "scroll", "question", "choose", "snapshots"),
        (
            Action("down", "j", "cursor_down", "Down", in_footer=False),
            Action("up", "k", "cursor_up", "Up", in_footer=False),
            Action("first", "g", "first", "First", in_footer=False),
            Action("last", "G", "last", "Last", in_footer=False),
        ),
    ),
    "question": Place(
        "A question",
        ("scroll",),
        tuple(
            Action(letter, letter, f"choose({index})", f"Choose {letter}", in_footer=False)
            for index, letter in enumerate("abcd")
        ),
    ),
    "estimate": Place(
        "A number to estimate",
        (),
        (Action("leave", "escape", "leave", "Leave the field", in_footer=False, priority=True, added=("escape",)),),
    ),
    "quorum": Place(
        "The quorum table",
        ("scroll",),
        (
            Action("more", "plus,equals_sign,right", "members(1)", "Member +", in_footer=False),
            Action("fewer", "minus,left", "members(-1)", "Member -", in_footer=False),
            Action("fail", "f,underscore", "failed(1)", "Fail one", in_footer=False),
            Action("back", "b,backspace", "failed(-1)", "Bring back", in_footer=False),
        ),
    ),
    "shell": Place(
        "A shell beside a lesson",
        (),
        # The terminal widget handles these keys itself: it gets every key.
        (
            Action("leave", "ctrl+right_square_bracket,f12", "", "Leave the shell", in_footer=False),
            Action("cluster", "alt+2", "", "Leave the shell, to the cluster", in_footer=False),
            Action("search", "f3", "", "Search", in_footer=False),
            Action("copy", "ctrl+shift+c", "", "Copy the selection", in_footer=False),
            Action("page-up", "shift+pageup,alt+pageup", "", "Page up", in_footer=False),
            Action("page-down", "shift+pagedown,alt+pagedown", "", "Page down", in_footer=False),
        ),
    ),
    "search": Place(
        "The search in a shell",
        (),
        (
            Action("up", "f3,up", "seek(False)", "Previous match", in_footer=False),
            Action("down", "shift+f3,down", "seek(True)", "Next match", in_footer=False),
            Action("end", "escape,ctrl+right_square_bracket,f12", "end", "End the search", in_footer=False),
        ),
    ),
    "help": Place(
        "The help",
        (),
        (
            Action("close", "escape,q,question_mark,f1", "dismiss", "Close"),
            Action("ask", "a", "ask_for_help", "Ask the instructor for help, in a class", added=("a",)),
        ),
    ),
    "confirm": Place(
        "A confirmation",
        (),
        (
            Action("yes", "y,f5", "answer(True)", "Yes"),
            Action("no", "n,escape", "answer(False)", "No"),
            Action("other", "left,right", "other"),
        ),
    ),
    "change": Place(
        "A change to confirm",
        ("confirm",),
        (
            Action("down", "j,down", "scroll(1)"),
            Action("up", "k,up", "scroll(-1)"),
            Action("first", "g,home", "edge(0)"),
            Action("last", "G,end", "edge(1)"),
        ),
    ),
    "edit": Place(
        "A command to edit",
        (),
        (
            Action("run", "f5,ctrl+r", "run_it", "Run", priority=True),
            Action("cancel", "escape", "dismiss", "Cancel", priority=True),
        ),
    ),
    "settings": Place(
        "The settings of a lab",
        (),
        (
            Action("create", "f5,ctrl+r", "create", "Create", priority=True),
            Action("cancel", "escape", "dismiss", "Cancel", priority=True),
            Action("next", "down", "app.focus_next"),
            Action("previous", "up", "app.focus_previous"),
        ),
    ),
    "snapshot-name": Place(
        "A snapshot's name",
        (),
        (
            Action("keep", "f5,ctrl+r", "keep", "Save", priority=True),
            Action("cancel", "escape", "dismiss", "Cancel", priority=True),
        ),
    ),
    "snapshots": Place(
        "The snapshots of the lab",
        (),
        (Action("remove", "d,delete", "remove", "Remove"), Action("cancel", "escape,q", "dismiss", "Cancel")),
    ),
    "choose": Place("A choice", (), (Action("cancel", "escape,q", "dismiss", "Cancel"),)),
    "about": Place("About", (), (Action("close", "escape,q,enter,a", "dismiss", "Close"),)),
}
