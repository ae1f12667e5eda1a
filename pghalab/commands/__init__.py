"""The commands of `pghalab`.

To add a command, list it here, in `arguments.DEFINITIONS` and in `cli.load_command`. A module is imported only when
one of its commands runs, so the help and the other commands do not wait for its imports.
"""

from __future__ import annotations

from itertools import chain
from typing import NamedTuple


class Command(NamedTuple):
    """A command of `pghalab`."""

    name: str
    summary: str
    read_only: bool = False
    """It creates no state folder, key or settings, and changes nothing on the nodes."""
    takes_course: bool = False
    """Its options include `--course`. Before the command, the option is always allowed."""
    is_brief: bool = False
    """It does so little that it can run without garbage collection."""


COMMAND_GROUPS = {
    "The course": (
        Command("play", "break a cluster and see how it reacts"),
        Command("night", "practise handling an on-call incident", takes_course=True),
        Command("goto", "prepare the lab for a lesson or step", takes_course=True),
        Command("reset", "restart a lesson or reset course progress", takes_course=True),
        Command("run", "run the course without the console", takes_course=True),
        Command(
            "ask", "answer a question, or explain an error message", read_only=True, takes_course=True, is_brief=True
        ),
        Command("course", "list, create or test courses", read_only=True, takes_course=True),
        Command("lint", "check lesson files", read_only=True, takes_course=True),
    ),
    "Presenting": (
        Command("demo", "present lessons on the live lab", takes_course=True),
        Command("notes", "show the presenter's notes in a second terminal", read_only=True),
        Command("rehearse", "time a presentation and check its setup", takes_course=True),
        Command("serve", "let an audience follow in their browsers"),
        Command("class", "run a class in the browser", takes_course=True),
        Command("replay", "replay a recording of the course, without Docker"),
    ),
    "The lab": (
        Command("build", "build the image for the nodes"),
        Command("up", "create and start the nodes"),
        Command("start", "start stopped nodes and resume paused ones"),
        Command("stop", "stop the nodes"),
        Command("restart", "restart the nodes"),
        Command("rm", "remove the nodes but keep their data"),
        Command("rmvolumes", "delete the data of removed nodes"),
        Command("down", "remove the nodes and their network"),
        Command("ls", "list the lab's containers, networks and volumes", read_only=True),
        Command("shell", "open a shell on a node"),
        Command("export", "export configuration for this lab or your machines", read_only=True),
    ),
    "Snapshots": (
        Command("snapshot", "save a snapshot of the lab"),
        Command("snapshots", "list the lab's snapshots", read_only=True),
        Command("restore", "restore the lab from a snapshot"),
    ),
    "Information": (
        Command("status", "show the nodes, etcd and Patroni", read_only=True),
        Command("doctor", "check this machine and suggest fixes", read_only=True),
        Command("journal", "show or export the lab's command history", read_only=True, takes_course=True),
        Command("keys", "list the console's actions and their keys", read_only=True),
    ),
    "Your application": (Command("drill", "test your application against five failures"),),
}
"""The commands by subject, as the help and the manual list them."""
COMMANDS = tuple(chain.from_iterable(COMMAND_GROUPS.values()))
