"""The most important keys of each screen, grouped under headings. The help lists them before the other keys."""

from __future__ import annotations

from collections.abc import Mapping

HelpGroups = Mapping[str, Mapping[str, str]]
"""The help entries of one screen: a mapping from each heading to its entries and their descriptions.

An entry is an action id such as `lesson.hint`, or the literal label of a fixed key or of a symbol on the screen. A
description can name a key by the id of its action, in braces.
"""

HELP_GROUPS: Mapping[str, HelpGroups] = {
    "home": {
        "Learn": {
            "Enter": "Open the selected line",
            "home.continue": "Continue with your next step",
            "home.first-failure": "See a failover",
            "home.route": "Choose a route",
            "home.find": "Ask a question, or find a lesson",
        },
        "Your lab": {
            "home.live": "Watch the cluster",
            "home.shell": "Open a shell on a node",
            "app.repair": "Start what has stopped",
            "home.lab": "Create, stop or remove the nodes",
            "home.doctor": "Check this machine and the lab",
        },
        "Leave": {"home.quit": "Quit; your progress is saved"},
    },
    "lesson": {
        "Do the step": {
            "lesson.onward": "Run the step, or continue if it is done",
            "lesson.shell": "Open a shell, and type the command yourself",
            "typing.go-on": "Go on to the next page, and stay in the shell",
            "shell.leave": "Leave the shell",
        },
        "Get unstuck": {"lesson.hint": "Show a hint; in a shell, press {typing.hint}"},
        "Leave": {"lesson.home": "Home; your progress is saved"},
    },
    "live": {
        "Watch": {
            "live.zoom": "Enlarge the current pane",
            "live.pause": "Pause or resume the panes",
            "live.time": "Show the cluster's history",
            "live.live-log": "Follow a node's log",
        },
        "Act": {"live.shell": "Open a shell on a node", "app.repair": "Start what has stopped"},
        "Leave": {"live.back": "Back"},
        "Symbols": {"█": "A second with all orders", "▄": "With fewer orders", "×": "Without an order"},
    },
    "play": {
        "Ask": {
            "play.try": "Cause the failure of the suggested question",
            "play.guess": "Guess its result first",
            "play.next-question": "Suggest another question",
        },
        "Break": {
            "play.next": "Select the next machine",
            "play.menu": "Break it, or bring it back",
            "play.shell": "Open a shell on it",
            "play.repair": "Repair everything",
        },
        "Read": {"play.earlier": "Scroll the story back"},
        "Leave": {"play.leave": "Leave, and stop these nodes"},
    },
    "time": {
        "Move": {
            "time.earlier": "Earlier; at the first moment, load more",
            "time.later": "Later",
            "time.command-before": "Previous command",
            "time.command-after": "Next command",
        },
        "Read": {"time.log": "Open the command's full log"},
        "Leave": {"time.back": "Back"},
        "Symbols": {"▪": "A command", "!": "A serious problem", "·": "Any other change"},
    },
    "end": {
        "Continue": {
            "end.home": "Home",
            "end.night": "Play the night of the route",
            "end.follow-up": "Open the lesson that follows the route",
            "end.back": "Back to the last step",
        },
        "Your lab": {"end.live": "Watch the cluster", "end.lab": "Stop or remove the nodes"},
    },
    "answer": {
        "Continue": {"answer.practise": "Open the lesson that practises this", "answer.find": "Ask another question"},
        "Copy": {"answer.copy": "Copy the commands"},
        "Leave": {"answer.back": "Back"},
    },
    "log": {
        "Read": {"log.next": "Next part of the log", "log.previous": "Previous part"},
        "Copy": {"log.copy-text": "Copy the text", "log.copy": "Copy the file's path"},
        "Leave": {"log.back": "Back"},
    },
    "live-log": {
        "Follow": {
            "live-log.service": "Switch between Patroni, etcd and PostgreSQL",
            "live-log.next": "Next node",
            "live-log.previous": "Previous node",
        },
        "Leave": {"live-log.back": "Back"},
    },
    "wide": {
        "Read": {"wide.left": "Scroll left", "wide.right": "Scroll right", "wide.other": "Next page"},
        "Copy": {"wide.copy": "Copy all lines"},
        "Leave": {"wide.back": "Back"},
    },
    "lab": {
        "Run": {"Enter": "Run the selected command; a removal asks first", "lab.stop": "Stop the running command"},
        "Copy": {"lab.copy": "Copy the output"},
        "Leave": {"lab.back": "Back"},
    },
    "doctor": {
        "Fix": {"Enter": "Copy the command that fixes the selected problem", "doctor.look": "Check again"},
        "Copy": {"doctor.copy": "Copy the report"},
        "Leave": {"doctor.back": "Back"},
    },
    "demo": {
        "Present": {
            "demo.next": "Continue",
            "demo.back": "Go back, and undo nothing",
            "demo.black": "Turn the screen black",
            "demo.cluster": "Show the live panes",
            "demo.shell": "Open a shell of your own",
            "shell.leave": "Leave the shell",
        },
        "If a step fails": {
            "demo.again": "Run it again",
            "demo.mend": "Repair the lab first",
            "demo.recorded": "Play its recorded run",
            "demo.why": "Show the problem, also to the audience",
        },
        "Leave": {"demo.out": "Return to the current step, or end"},
        "Symbols": {"‖": "Paused", "▸": "Automatic", "◂": "An earlier step"},
    },
    "night": {
        "Investigate": {
            "night.page": "Turn the page: the alert, a note, a runbook",
            "night.phone": "Phone a colleague; the result counts the hints",
            "shell.page-up": "Scroll the shell",
            "shell.search": "Search the shell",
            "shell.leave": "Scroll the pages",
        },
        "Finish": {"night.bed": "Go to bed, once the cluster is safe", "night.leave": "Leave the night"},
        "Symbols": {"▄": "In orange: a second with fewer orders", "×": "A second without an order"},
    },
    "debrief": {
        "Continue": {
            "debrief.again": "Play again",
            "debrief.solution": "See one solution; later results are marked",
            "debrief.leave": "Leave",
        },
        "Symbols": {"◆": "An event", "$": "A command of yours", "✗": "A command that failed"},
    },
    "class": {
        "Help one": {
            "class.diagnose": "Diagnose the selected participant's lab",
            "class.watch": "Watch their console, read-only",
            "class.helped": "Mark them as helped",
            "class.restore": "Restore their lab from before its last move",
        },
        "Lead all": {
            "class.notice": "Send a message",
            "class.lesson": "Move all labs to a lesson",
            "class.answers": "Show the votes",
            "class.address": "Show the participants' address",
        },
        "Symbols": {
            "?": "Asks for help",
            "!": "Takes longer than planned, or has undone steps",
            "UNDONE": "Steps skipped, or left after a failure",
        },
    },
}
"""The help entries of each screen, by the name of the screen's key context."""

CONTEXTS_WITH_SHELL = ("lesson", "demo", "night", "play")
"""The key contexts whose help also lists the shell's keys, which the terminal widget handles without bindings."""
