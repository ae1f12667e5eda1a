"""The table of all subcommands, from which `pghalab --help` lists them without importing their modules."""

from typing import NamedTuple


class Command(NamedTuple):
    """A subcommand of `pghalab`: its name, the module that implements it, and its summary for `--help`."""

    name: str
    module: str
    """The module with `add_arguments(parser)` and `run(arguments)`. It is imported only if the command is used."""
    summary: str
    read_only: bool = False
    """Whether the command creates no state folder, SSH key or settings, and changes nothing on the nodes."""
    takes_course: bool = False
    """Whether `--course` is accepted after the command's name. Before the name, it is always accepted."""
    uses_lab: bool = True
    """Whether the command works on the user's lab. If so, messages that suggest it add the current `--lab`."""


COMMAND_GROUPS = {
    "Learning": (
        Command("play", "pghalab.commands.play", "break a cluster and see how it reacts", uses_lab=False),
        Command(
            "night",
            "pghalab.commands.night",
            "practise handling an on-call incident",
            takes_course=True,
            uses_lab=False,
        ),
        Command("goto", "pghalab.commands.goto", "prepare the lab for a lesson or step", takes_course=True),
        Command("reset", "pghalab.commands.reset", "restart a lesson or reset course progress", takes_course=True),
        Command("run", "pghalab.commands.run", "run the course without the console", takes_course=True),
        Command(
            "ask",
            "pghalab.commands.ask",
            "answer a question, or explain an error message",
            read_only=True,
            takes_course=True,
            uses_lab=False,
        ),
        Command("drill", "pghalab.commands.drill", "test your application against six failures", uses_lab=False),
        Command(
            "keys", "pghalab.commands.keys", "list the console's actions and their keys", read_only=True, uses_lab=False
        ),
    ),
    "Teaching": (
        Command("demo", "pghalab.commands.demo", "present lessons on the live lab", takes_course=True),
        Command("notes", "pghalab.commands.notes", "show the presenter's notes in a second terminal", read_only=True),
        Command("rehearse", "pghalab.commands.rehearse", "time a presentation and check its setup", takes_course=True),
        Command(
            "handout",
            "pghalab.commands.handout",
            "write lessons as HTML, to read or print",
            read_only=True,
            takes_course=True,
            uses_lab=False,
        ),
        Command("serve", "pghalab.commands.serve", "let an audience follow in their browsers"),
        Command("class", "pghalab.commands.classroom", "run a class in the browser", takes_course=True),
        Command(
            "replay", "pghalab.commands.replay", "replay a recording of the course, without Docker", uses_lab=False
        ),
        Command(
            "course",
            "pghalab.commands.course",
            "list, create or test courses",
            read_only=True,
            takes_course=True,
            uses_lab=False,
        ),
        Command(
            "lint", "pghalab.commands.lint", "check lesson files", read_only=True, takes_course=True, uses_lab=False
        ),
    ),
    "The lab": (
        Command("status", "pghalab.commands.status", "show the nodes, etcd and Patroni", read_only=True),
        Command("doctor", "pghalab.commands.doctor", "check this machine and suggest fixes", read_only=True),
        Command("build", "pghalab.commands.build", "build the image for the nodes"),
        Command("up", "pghalab.commands.up", "create and start the nodes"),
        Command("start", "pghalab.commands.start", "start stopped nodes and resume paused ones"),
        Command("stop", "pghalab.commands.stop", "stop the nodes"),
        Command("restart", "pghalab.commands.restart", "restart the nodes"),
        Command("rm", "pghalab.commands.rm", "remove the nodes but keep their data"),
        Command("rmvolumes", "pghalab.commands.rmvolumes", "delete the data of removed nodes"),
        Command("down", "pghalab.commands.down", "remove the nodes and their network"),
        Command("ls", "pghalab.commands.ls", "list the lab's containers, networks and volumes", read_only=True),
        Command("shell", "pghalab.commands.shell", "open a shell on a node"),
        Command(
            "export", "pghalab.commands.export", "export configuration for this lab or your machines", read_only=True
        ),
    ),
    "Saved work": (
        Command("snapshot", "pghalab.commands.snapshot", "save a snapshot of the lab"),
        Command("snapshots", "pghalab.commands.snapshots", "list the lab's snapshots", read_only=True),
        Command("restore", "pghalab.commands.restore", "restore the lab from a snapshot"),
        Command(
            "journal",
            "pghalab.commands.journal",
            "show or export the lab's command history",
            read_only=True,
            takes_course=True,
        ),
    ),
}
"""The commands by subject, as the help and the manual list them."""
COMMANDS = {command.name: command for group in COMMAND_GROUPS.values() for command in group}
COMMON_COMMANDS = ("status", "doctor", "stop", "down", "ask", "drill", "demo", "class")
"""The commands that `pghalab --help` describes. It only names the others."""
