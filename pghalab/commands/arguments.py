"""The arguments and the help of each command.

This module imports little, so that the help appears at once.
"""

from __future__ import annotations

import argparse

from pghalab.advice import DRILL_LAB, NIGHT_LAB, PLAY_LAB
from pghalab.commands.parser import CommandParser

# The exit statuses of `pghalab status`.
DEGRADED = 3
BROKEN = 4
UNKNOWN = 5
EMPTY = 6

JOURNAL_FORMATS = ("md", "html", "json", "cast", "recording", "failures", "sheet")
_COURSE_ACTIONS = ("new", "try", "test")
_CLASS_ACTIONS = ("plan", "prepare", "start", "add", "watch", "stop")


def define_build(parser: CommandParser) -> None:
    parser.add_argument("-i", dest="image", metavar="IMAGE", help="name of the image (default: the lab's)")


def define_up(parser: CommandParser) -> None:
    parser.describe(
        "Existing nodes are started, not created again. With `-p -`, pghalab asks for the password of the postgres "
        "superuser, or reads it from standard input.",
        example="pghalab up -n 5 -c pgha -w pghanet -s 192.168.50",
    )
    parser.add_argument("-n", dest="nodes", type=int, metavar="NUMBER", help="number of nodes (default: 5)")
    _add_network_options(parser)
    parser.add_argument("-i", dest="image", metavar="IMAGE", help="image to use (default: pghalab-pg17:latest)")
    parser.add_argument("-p", dest="password", metavar="-", help="ask for the postgres password (default: random)")
    parser.add_argument(
        "-m", dest="auth_method", action="store_const", const="md5", help="store passwords as md5, not scram-sha-256"
    )
    parser.add_argument(
        "--open", dest="open_network", action="store_const", const=True, help="accept connections from any host"
    )
    parser.add_argument(
        "--no-open",
        dest="open_network",
        action="store_const",
        const=False,
        help="accept only nodes and pghalab (default)",
    )
    parser.add_force()


def define_rm(parser: CommandParser) -> None:
    parser.describe(
        "Keeps the data, and changed files in /etc, /home, /root, /srv, /usr/local and /var. Other changes, such as "
        "installed packages, are deleted."
    )
    parser.add_force()


def define_rmvolumes(parser: CommandParser) -> None:
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_force()


def define_down(parser: CommandParser) -> None:
    parser.describe(example="pghalab down -f")
    parser.add_argument("-f", dest="volumes", action="store_true", help="delete their data and snapshots too")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_force()


def define_ls(parser: CommandParser) -> None:
    parser.add_argument("--all", action="store_true", help="list the resources of every lab")


def define_shell(parser: CommandParser) -> None:
    parser.describe(
        "Press Ctrl-] to leave it, even if the node hangs. The exit status is the shell's.",
        example="pghalab shell pgha1 -u postgres",
    )
    parser.add_argument("node", metavar="NODE", help="name or number of the node")
    parser.add_argument("-u", dest="user", choices=("root", "postgres"), default="root", help="user (default: root)")


def define_export(parser: CommandParser) -> None:
    parser.describe(
        "To print to standard output, use `-` as FILE. `--real` does not need a lab. It writes the course's "
        "configuration for your own Debian 13 machines, with TLS, backups and alerts. Its README.md lists the steps "
        "to install it. With --force, it updates such a folder and names the machines that change. It keeps the "
        "passwords, the backup host and the networks. It also keeps files that you changed, and their new versions "
        "are written beside them. The options are stored in the folder's pghalab-export.json. If they cannot be read, "
        "the command changes nothing, and asks for --backup-host and --applications.",
        example="pghalab export --real cluster --hosts db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13",
    )
    parser.add_argument("--compose", metavar="FILE", help="write a Compose file")
    parser.add_argument("--script", metavar="FILE", help="write a shell script of docker commands")
    parser.add_argument("--real", metavar="FOLDER", help="write the configuration for your own machines")
    parser.add_argument("--hosts", metavar="LIST", help="database servers for --real: NAME=ADDRESS,...")
    parser.add_argument("--etcd-hosts", metavar="LIST", help="machines for etcd only: NAME=ADDRESS,...")
    parser.add_argument("--backup-host", metavar="HOST", help="machine for backups: NAME=ADDRESS (default: the last)")
    parser.add_argument("--applications", metavar="LIST", help="networks of your applications: 10.1.0.0/16,...")
    parser.add_argument("--force", action="store_true", help="overwrite existing files; --real keeps your changes")


def define_snapshot(parser: CommandParser) -> None:
    parser.describe(
        "Pauses all nodes for a moment and saves their data, configuration, logs and running services. Named "
        "snapshots are kept until you remove them. Of the others, the last 5 are kept, and the last one from the "
        "start of each lesson while 5 GiB of disk space are free. `pghalab snapshot list` only lists the snapshots.",
        example="pghalab snapshot before-failover",
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="name of the snapshot (default: the time)")
    parser.add_argument("--remove", action="store_true", help="remove this snapshot instead")
    parser.add_force()


def define_snapshots(parser: CommandParser) -> None:
    parser.add_argument("--json", action="store_true", help="print JSON")


def define_restore(parser: CommandParser) -> None:
    parser.describe(
        "Works even if the nodes were removed. Changes made since the snapshot are lost, and completed steps are reset "
        "to match. Pages you read and questions you answered stay completed.",
        example="pghalab restore before-failover",
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="snapshot to restore (default: the newest)")
    parser.add_force()


def define_ask(parser: CommandParser) -> None:
    parser.describe(
        "Opens an answer by its name, its title or a known message. For other words, it offers the five closest "
        "questions. Without a question, it reads a log from a pipe, up to a million characters, or else lists all "
        "questions. It does not need a lab.",
        example='pghalab ask "pg_wal fills the disk"',
        exit_statuses={0: "an answer matches", 1: "no answer matches, or the course cannot be used"},
    )
    parser.add_argument(
        "question", nargs="*", metavar="QUESTION", help="a question or a message; - reads standard input"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def define_run(parser: CommandParser) -> None:
    parser.describe(
        "Runs steps in order until one fails. Completed steps are skipped, and a cluster that has stopped is started "
        "again. With `--prove`, it tests the course itself. The checks of each step have to fail before the step and "
        "pass after it, and a second run has to do nothing.",
        example="pghalab run --to etcd-status",
        exit_statuses={0: "every step passed", 1: "a step failed or was not reached"},
    )
    steps = parser.add_mutually_exclusive_group()
    steps.add_argument("--all", action="store_true", help="run every step (default)")
    steps.add_argument("--to", metavar="STEP", help="stop after this step")
    parser.add_argument("--lesson", nargs="+", metavar="ID", help="run only the steps of these lessons")
    parser.add_argument("--no-optional", action="store_true", help="skip optional lessons and steps")
    parser.add_argument(
        "--without", nargs="+", default=[], metavar="NODE", help="start Patroni without these nodes (may lose data)"
    )
    parser.add_argument("--prove", action="store_true", help="test each step on a new lab (TAP)")
    parser.add_argument("--json", action="store_true", help="print one JSON event per line")
    parser.add_argument("--junit", metavar="FILE", help="write a JUnit report")


def define_goto(parser: CommandParser) -> None:
    parser.describe(
        "Starts stopped nodes and services, ends an unfinished lesson, and runs the missing steps that build the "
        "cluster. If you interrupt it, completed steps are kept.",
        example="pghalab goto 12",
        exit_statuses={0: "the lesson or step is ready", 1: "a prerequisite failed"},
    )
    parser.add_argument("place", metavar="LESSON|STEP", help="number or id of a lesson, or a step's id")
    _add_network_options(parser)


def define_reset(parser: CommandParser) -> None:
    parser.describe(
        "`pghalab reset LESSON` undoes the lesson's changes, after you confirm. A lesson that builds the cluster "
        "restores the snapshot from its start; without one, only its progress is reset.",
        example="pghalab reset etcd-start",
        exit_statuses={0: "the lesson or the progress was reset", 1: "failed, or you did not confirm"},
    )
    target = parser.add_mutually_exclusive_group(required=True)
    target.add_argument("start_over", nargs="?", metavar="LESSON", help="restart this lesson (number or id)")
    target.add_argument(
        "--progress-only", "--lesson", dest="lesson", metavar="LESSON", help="reset only the progress of this lesson"
    )
    target.add_argument("--all", action="store_true", help="reset only the progress, of all lessons")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")


def define_course(parser: CommandParser) -> None:
    parser.describe(
        "Without an action, it lists the installed courses. `pghalab course new FOLDER` creates a small working "
        "course for you to edit. `pghalab course try LESSON` runs a lesson from its start until a step fails, and "
        "writes the outputs into its file. The lab is kept, so the next try begins at once. `pghalab course test "
        "FOLDER` checks the files, then creates a lab of its own and proves each step on it (TAP). The checks must "
        "fail before the step and pass after it. The output must be as expected, and a second run must do nothing. To "
        "open a course: pghalab --course FOLDER",
        example="pghalab course test ./acme --junit report.xml",
        exit_statuses={0: "success", 1: "failed, or the course has an error"},
    )
    parser.add_argument(
        "action",
        nargs="?",
        choices=_COURSE_ACTIONS,
        metavar="|".join(_COURSE_ACTIONS),
        help="what to do (default: list the courses)",
    )
    parser.add_argument(
        "folder", nargs="?", metavar="FOLDER|LESSON", help="folder of the course (default for `test`: the current one)"
    )
    parser.add_argument("--lesson", nargs="+", default=[], metavar="ID", help="test only these lessons")
    parser.add_argument("--junit", metavar="FILE", help="write a JUnit report of the test")
    parser.add_argument("--keep", action="store_true", help="keep the lab after the test")
    parser.add_argument(
        "--lab", default=argparse.SUPPRESS, metavar="NAME", help="lab to use (default: pgct, or pgtr for `try`)"
    )


def define_drill(parser: CommandParser) -> None:
    parser.usage = "pghalab drill [OPTION ...] [--image IMAGE] [-- COMMAND ...]"
    parser.describe(
        "Runs your program, unchanged, against a real Patroni cluster, and causes a switchover, a crash, a power cut, "
        "a freeze and the loss of etcd. After each failure, the program has to resume its work. The report shows the "
        "outage and the lost transactions, with cause and remedy. The program finds its database in PGHOST, PGPORT, "
        "PGDATABASE, PGUSER and PGPASSWORD, or in DATABASE_URL. Commands and --env can contain {hosts}, {hostports}, "
        "{host}, {port}, {database}, {user}, {password}, {url} and {jdbc_url}. Without a program, only the cluster is "
        f"measured. Drills have a lab of their own, `{DRILL_LAB}`, unless --lab names another.",
        example="pghalab drill --max-outage 45 -- python manage.py worker",
        exit_statuses={0: "every failure test passed", 1: "a failure test did not pass, or did not run"},
    )
    failures = ("switchover", "crash", "power-cut", "freeze", "etcd-loss", "replica-lag")
    add = parser.add_argument
    add("program", nargs=argparse.REMAINDER, metavar="COMMAND", help="the program and its arguments, after `--`")
    add("--image", default="", metavar="IMAGE", help="run a container of this local image")
    add("--network", action="append", default=[], metavar="NAME", help="let that container reach this network, too")
    add("--env", action="append", default=[], metavar="NAME=VALUE", help="set a variable for the program")
    add("--via", choices=("direct", "haproxy", "pgbouncer"), default="direct", help="connect through a proxy")
    add("--init", metavar="FILE", help="run this SQL file before the program starts")
    add("--setup", default="", metavar="COMMAND", help="run this once before the first failure")
    add("--restart", action="store_true", help="restart the program when it exits")
    probes = parser.add_mutually_exclusive_group()
    probes.add_argument("--probe", default="", metavar="URL", help="request this URL, and measure its responses")
    probes.add_argument("--probe-command", default="", metavar="COMMAND", help="use this shell command as the probe")
    add(
        "--start-timeout",
        type=_parse_limit,
        default=90,
        metavar="SECONDS",
        help="wait this long for startup (default: 90)",
    )
    add(
        "--answer-timeout",
        type=_parse_timeout,
        default=10,
        metavar="SECONDS",
        help="wait this long for each response (default: 10)",
    )
    add("--config", metavar="FILE", help="apply your Patroni settings; - reads standard input")
    add(
        "--only",
        action="append",
        choices=failures,
        metavar="NAME",
        help=f"test only this: {', '.join(failures)}",
    )
    add("--max-outage", type=_parse_limit, metavar="SECONDS", help="fail if an outage is longer")
    add("--max-lost", type=_parse_limit, metavar="N", help="fail if more transactions are lost")
    add("--check", metavar="FILE", help="fail if this SQL file returns a row")
    add("--json", action="store_true", help="print JSON")
    add("--junit", metavar="FILE", help="also write a JUnit report")
    add("--lab", default=argparse.SUPPRESS, metavar="NAME", help=f"lab to use (default: {DRILL_LAB})")


def _parse_timeout(text: str) -> int:
    # A call of the container engine may take a minute.
    if text not in map(str, range(1, 51)):
        raise argparse.ArgumentTypeError("must be a whole number from 1 to 50")
    return int(text)


def _parse_limit(text: str) -> int:
    if not text.isdecimal() or len(text) > 6:
        raise argparse.ArgumentTypeError("must be a whole number from 0 to 999999")
    return int(text)


def define_play(parser: CommandParser) -> None:
    parser.describe(
        "Opens the map of a real cluster, with the shop running. Select a machine, cause a failure, and read why each "
        f"node acts as it does. It always uses a lab of its own, `{PLAY_LAB}`, and stops its nodes when you leave. The "
        "first start builds the cluster.",
        example="pghalab play",
        exit_statuses={0: "you quit", 1: "it could not start, or its lab failed"},
    )
    # Accepted as by every command, but without an effect.
    parser.add_argument("--lab", default=argparse.SUPPRESS, help=argparse.SUPPRESS)
    # A presentation passes these to its child process.
    parser.add_argument("--presentation-socket", type=int, help=argparse.SUPPRESS)
    parser.add_argument("--background", choices=("dark", "light"), default="dark", help=argparse.SUPPRESS)


def define_night(parser: CommandParser) -> None:
    parser.describe(
        "A night is an incident that you handle on call. Without a name, it lists the nights and your best results. A "
        "night begins with an alert, a shell and a clock. Type `exit` when you think the cluster is safe. Most nights "
        "then test the cluster with a second failure before you get your result. The nights always use a lab of their "
        f"own, `{NIGHT_LAB}`. Commands can come from standard input, so that a program can play.",
        example="pghalab night gitlab",
        exit_statuses={0: "you won the night", 1: "you lost or quit, or the night could not start"},
    )
    parser.add_argument("name", nargs="?", metavar="NAME", help="the night to play; `random` picks a short one")
    parser.add_argument("--present", action="store_true", help="show the night to an audience")
    parser.add_argument("--prove", action="store_true", help="verify that waiting loses and the solution wins")
    parser.add_argument("--json", action="store_true", help="print JSON")
    # Accepted as by every command, but without an effect.
    parser.add_argument("--lab", default=argparse.SUPPRESS, help=argparse.SUPPRESS)


def define_lint(parser: CommandParser) -> None:
    parser.describe(
        "Prints a line for each problem, as FILE:LINE: MESSAGE.",
        example="pghalab lint ./acme --watch",
        exit_statuses={0: "no problems", 1: "problems were found"},
    )
    parser.add_argument("folder", nargs="?", metavar="FOLDER", help="folder of the course (default: the current one)")
    lab = parser.add_mutually_exclusive_group()
    lab.add_argument("--against-lab", action="store_true", help="compare expected outputs with the lab's last ones")
    lab.add_argument("--record", action="store_true", help="write the lab's last outputs into the lessons")
    lab.add_argument("--watch", action="store_true", help="check the files again whenever one is saved")


def define_status(parser: CommandParser) -> None:
    parser.describe(
        "Also lists common mistakes that may explain a problem. `pghalab doctor --lab` shows how to fix them. While a "
        "`writer` is running, also shows its last minute: `█` all rows accepted, `▄` fewer, `×` none.",
        example="pghalab status --watch",
        exit_statuses={
            0: "healthy: clients can write, all members are working, and a replica could take over",
            1: "pghalab could not check the lab",
            2: "unknown or missing argument",
            DEGRADED: "degraded: a node, member or replica is not working, no failover is possible, or archiving fails",
            BROKEN: "broken: no quorum, no leader, no writes or several writers",
            UNKNOWN: "unknown: the engine, the nodes or a service are not responding",
            EMPTY: "empty: no running node, or no cluster",
            70: "internal error in pghalab",
        },
    )
    parser.add_argument("--json", action="store_true", help="print JSON; with --watch, one update per line")
    parser.add_argument("--watch", action="store_true", help="print changes until interrupted")


def define_doctor(parser: CommandParser) -> None:
    parser.describe(example="pghalab doctor --lab", exit_statuses={0: "no problems", 1: "problems were found"})
    parser.add_argument(
        "--lab", nargs="?", const="", dest="lab_to_check", metavar="NAME", help="check the lab too (default: pgha)"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def define_journal(parser: CommandParser) -> None:
    parser.describe(
        "Shows the journal's folder, size and age. `pghalab journal export` writes the commands, outputs and checks "
        "of the current nodes, without passwords, tokens and keys. The format `md` is a runbook, `html` is a handout "
        "with the lessons' texts, `cast` is for asciinema and `recording` is for `pghalab replay`. `failures` is a "
        "table of the outage and the data loss that you have measured for each failure. `sheet` is one page to print, "
        "with the commands of your lessons.",
        example="pghalab journal export --from etcd-config --to replicas runbook.md",
        exit_statuses={0: "success", 1: "failed, or the listed parts are missing"},
    )
    parser.add_argument("action", nargs="?", choices=("export",), metavar="export", help="export the history")
    parser.add_argument("file", nargs="?", metavar="FILE", help="file to write (default: standard output)")
    parser.add_argument("--format", choices=JOURNAL_FORMATS, help="format (default: md)")
    parser.add_argument("--from", dest="since", metavar="LESSON|TIME", help="start at this lesson or time")
    parser.add_argument("--to", dest="until", metavar="LESSON|TIME", help="end after this lesson or time")
    parser.add_argument("--all", action="store_true", help="include earlier nodes of this lab")
    parser.add_argument("--rehearsals", action="store_true", help="include the commands of rehearsals")
    parser.add_argument("--force", action="store_true", help="overwrite an existing file")


def define_keys(parser: CommandParser) -> None:
    parser.describe(
        "To change a key, use the action's id under [keymap] in the settings file.",
        exit_statuses={0: "the keymap is valid", 1: "the keymap has invalid entries"},
    )


def define_demo(parser: CommandParser) -> None:
    parser.describe(
        "Shows each step, then types and runs its command. Press Right or PageDown to continue and ? for help. "
        "Missing prerequisites run first. Errors appear only in the presenter's view, `pghalab notes`. If you present "
        "the same lessons again, it continues where you stopped. Set the typing speed and the background under [demo] "
        "in the settings file.",
        example="pghalab demo etcd-config etcd-start",
    )
    parser.add_argument(
        "lessons", nargs="*", metavar="LESSON", help="numbers or ids of lessons (default: the whole course)"
    )
    parser.add_argument("--restart", action="store_true", help="begin with the first step")
    parser.add_argument("--auto", action="store_true", help="continue automatically after each step")
    parser.add_argument("--loop", action="store_true", help="repeat automatically, restoring the lab each time")
    parser.add_argument("--notes", action="store_true", help="open the presenter's notes in a new window")
    parser.add_argument("--instant", action="store_true", help="show commands at once and skip all pauses")
    parser.add_argument("--speed", type=float, metavar="N", help="speed factor (default: from the settings, or 1)")


def define_notes(parser: CommandParser) -> None:
    parser.describe(
        "Shows the notes, the next step, the time and the cluster. The arrow keys, PageDown and PageUp control the "
        "presentation. If the console closes, the notes reconnect once it is open again."
    )


def define_rehearse(parser: CommandParser) -> None:
    parser.describe(
        "Checks the engine, image, disk, subnet and terminal. Then it runs the lessons and adds the time for typing "
        "and reading. Steps that you have done before are measured too, except for building steps whose effect is "
        "still there. Afterwards it restores the lab and your progress, even if a step fails or you interrupt it.",
        example="pghalab rehearse etcd-config etcd-start",
        exit_statuses={0: "the setup is ready and every step passed", 1: "a check or a step failed"},
    )
    parser.add_argument(
        "lessons", nargs="*", metavar="LESSON", help="numbers or ids of lessons (default: the whole course)"
    )
    parser.add_argument("--no-optional", action="store_true", help="skip optional steps")
    parser.add_argument("--room", action="store_true", help="check only the setup, run nothing")
    parser.add_argument("--json", action="store_true", help="print JSON: the setup, then each lesson")


def define_serve(parser: CommandParser) -> None:
    parser.describe(
        "Prints the address of the page and its QR code. The page shows each step with its text, command, output and "
        "checks, and questions to answer. Passwords, keys, your home folder and this machine's name are hidden. By "
        "default, only this machine can open the page. With `--listen`, anyone on the network who has the address can "
        "read it, and the connection is not encrypted. Press Ctrl+C to stop.",
        example="pghalab serve --listen 0.0.0.0 --port 8080",
    )
    parser.add_argument(
        "--listen",
        metavar="ADDRESS",
        default="127.0.0.1",
        help="address to listen on, 0.0.0.0 for all (default: 127.0.0.1)",
    )
    parser.add_argument(
        "--port", type=int, default=0, metavar="NUMBER", help="port (default: the last one, or any free port)"
    )
    parser.add_argument("--new-address", action="store_true", help="replace the address and block the old one")
    parser.add_argument("--until-eof", action="store_true", help=argparse.SUPPRESS)


def define_class(parser: CommandParser) -> None:
    parser.describe(
        "`pghalab class start N` prepares N labs and prints the address that participants open. The server runs in "
        "the background. `pghalab class` shows the board: who needs help, who is stuck, and keys to move all labs to "
        "a lesson. `pghalab class add N` creates N more labs. `pghalab class watch N` opens the console of "
        "participant N read-only. `pghalab class stop` ends the class and deletes its labs. `pghalab class prepare 15 "
        "18` prepares lessons, before the class or during it, so that labs move there within seconds. `pghalab class "
        "plan` prints a day's timetable with breaks. Anyone on the network who has the address can take a free place. "
        "Without `--cert` or a proxy, the connection is not encrypted.",
        example="pghalab class start 15 --lesson 8",
    )
    # Only `prepare` has lessons instead of a number, which argparse cannot check.
    parser.set_defaults(refuse=parser.error)
    parser.add_argument(
        "action",
        nargs="?",
        choices=(*_CLASS_ACTIONS, "serve", "serve-machine"),
        metavar="|".join(_CLASS_ACTIONS),
        help="what to do (default: show the board)",
    )
    parser.add_argument("number", nargs="?", metavar="N", help="number of labs, of the participant, or of a lesson")
    parser.add_argument("lessons", nargs="*", metavar="LESSON", help="more lessons to prepare")
    parser.add_argument("--lesson", metavar="LESSON", help="lesson to begin with (default: the first)")
    parser.add_argument("--start", metavar="TIME", help="start time for `plan` (default: 9:00)")
    parser.add_argument("--route", metavar="NAME", help="route whose lessons `plan` prints (default: all lessons)")
    parser.add_argument(
        "--listen", metavar="ADDRESS", help="address to listen on (default: all, or 127.0.0.1 behind a proxy)"
    )
    parser.add_argument("--port", type=int, metavar="NUMBER", help="port (default: any free port)")
    parser.add_argument("--cert", metavar="FILE", help="certificate for HTTPS")
    parser.add_argument("--key", metavar="FILE", help="private key of the certificate")
    parser.add_argument("--public-url", metavar="URL", help="address of a proxy that participants use")
    parser.add_argument("--swarm", action="store_true", help="use all machines of Docker's Swarm")
    parser.add_argument("--json", action="store_true", help="print the board as JSON")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_argument("--force", action="store_true", help="continue despite low disk space or missing handouts")


def define_replay(parser: CommandParser) -> None:
    parser.describe(
        "Nothing is executed, and the recorded lab cannot be changed. To record your own lab: "
        "pghalab journal export --format recording FILE"
    )
    parser.add_argument("file", nargs="?", metavar="FILE", help="recording to open (default: the whole course)")


def _add_network_options(parser: CommandParser) -> None:
    """Add the options that give new nodes other names and addresses."""
    parser.add_argument("-c", dest="prefix", metavar="NAME", help="prefix of node names (default: the lab's name)")
    parser.add_argument(
        "-w", dest="network", metavar="NETWORK", help="network to create (default: the lab's name + net)"
    )
    parser.add_argument("-s", dest="subnet", metavar="SUBNET", help="first three octets (default: 192.168.50)")
    parser.add_argument("--auto", action="store_true", help="use a free subnet and free names")


DEFINITIONS = {
    "ask": define_ask,
    "build": define_build,
    "class": define_class,
    "course": define_course,
    "demo": define_demo,
    "doctor": define_doctor,
    "down": define_down,
    "drill": define_drill,
    "export": define_export,
    "goto": define_goto,
    "journal": define_journal,
    "keys": define_keys,
    "lint": define_lint,
    "ls": define_ls,
    "night": define_night,
    "notes": define_notes,
    "play": define_play,
    "rehearse": define_rehearse,
    "replay": define_replay,
    "reset": define_reset,
    "restart": CommandParser.add_force,
    "restore": define_restore,
    "rm": define_rm,
    "rmvolumes": define_rmvolumes,
    "run": define_run,
    "serve": define_serve,
    "shell": define_shell,
    "snapshot": define_snapshot,
    "snapshots": define_snapshots,
    "start": CommandParser.add_force,
    "status": define_status,
    "stop": CommandParser.add_force,
    "up": define_up,
}
"""The function that defines the arguments of each command."""
