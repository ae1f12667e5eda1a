"""The commands of `pghalab`.

Each command has a function of its own name in one of these modules, and `define_NAME` in `arguments.py`. A module is
imported only when one of its commands runs, so the help and the other commands do not wait for its imports.
"""

from __future__ import annotations

from itertools import chain
from typing import NamedTuple


class Command(NamedTuple):
    """A command of `pghalab`."""

    name: str
    module: str
    """The module of this package that has its function."""
    summary: str
    read_only: bool = False
    """It creates no state folder, key or settings, and changes nothing on the nodes."""

    takes_course: bool = False
    """Its options include `--course`. Before the command, the option is always allowed."""

    @property
    def function(self) -> str:
        """The name of its function. `class` is a keyword."""
        return f"{self.name}_" if self.name == "class" else self.name


COMMAND_GROUPS = {
    "Your application": (Command("drill", "drill", "test your program against five failures"),),
    "The lab": (
        Command("build", "lab", "build the image for the nodes"),
        Command("up", "lab", "create and start the nodes"),
        Command("start", "lab", "start stopped nodes and resume paused ones"),
        Command("stop", "lab", "stop the nodes"),
        Command("restart", "lab", "restart the nodes"),
        Command("rm", "lab", "remove the nodes but keep their data"),
        Command("rmvolumes", "lab", "delete the data of removed nodes"),
        Command("down", "lab", "remove the nodes and their network"),
        Command("ls", "lab", "list the lab's containers, networks and volumes", read_only=True),
        Command("shell", "shell", "open a shell on a node"),
        Command("export", "export", "write files for this lab or your machines", read_only=True),
    ),
    "Snapshots": (
        Command("snapshot", "snapshots", "save a snapshot of the lab"),
        Command("snapshots", "snapshots", "list the lab's snapshots", read_only=True),
        Command("restore", "snapshots", "restore the lab from a snapshot"),
    ),
    "The course": (
        Command("ask", "ask", "answer a question, or explain an error message", read_only=True, takes_course=True),
        Command("run", "run", "run the course without the console", takes_course=True),
        Command("goto", "run", "prepare the lab for a lesson or step", takes_course=True),
        Command("reset", "run", "restart a lesson or reset course progress", takes_course=True),
        Command("course", "courses", "list courses or create one", read_only=True, takes_course=True),
        Command("play", "play", "break a cluster, and see why it reacts"),
        Command("night", "night", "play an incident at night", takes_course=True),
        Command("lint", "lint", "check lesson files", read_only=True, takes_course=True),
    ),
    "Information": (
        Command("status", "status", "show the nodes, etcd and Patroni", read_only=True),
        Command("doctor", "doctor", "check this machine and suggest fixes", read_only=True),
        Command("journal", "journal", "show or export the lab's command history", read_only=True, takes_course=True),
        Command("keys", "keys", "list the console's actions and their keys", read_only=True),
    ),
    "Presenting": (
        Command("demo", "demo", "present lessons on the live lab", takes_course=True),
        Command("notes", "notes", "show the presenter's notes in a second terminal", read_only=True),
        Command("rehearse", "rehearse", "time a presentation and check its setup", takes_course=True),
        Command("serve", "serve", "share the lesson with browsers"),
        Command("class", "classroom", "run a class in the browser", takes_course=True),
        Command("replay", "console", "replay a recording of the course, without Docker"),
    ),
}
"""The commands by subject, as the help and the manual list them."""
COMMANDS = tuple(chain.from_iterable(COMMAND_GROUPS.values()))
