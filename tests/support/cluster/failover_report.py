"""Run `failover-report` in this process, and compare its conclusions with the known causes."""

import re
import tarfile
import types

from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.paths import DATA

PROGRAM = IMAGE_FOLDER / "rootfs/usr/local/bin/failover-report"
NODES = ("line1", "line2", "line3")
program = types.ModuleType("failover_report")
exec(compile(PROGRAM.read_text(encoding="utf-8"), PROGRAM, "exec"), program.__dict__)
NORMAL_STOP = "was stopped in the normal way: for an update, a reboot, or by hand."
REQUESTED = "It was requested: a switchover or a manual failover, not a fault."
NO_ANSWER = "did not answer: it was off, or cut off."
DIED = "died, but its machine kept running."
MAY_HAVE_DIED = (
    "Patroni on {0} was not running, but its machine answered. "
    "Possibly: Patroni on {0} died. A quick reboot of its machine looks the same."
)
HANGS = "accepted connections, but did not answer: it was frozen or overloaded."
UNKNOWN = "These logs do not show it."
NO_START = 'had stopped, and could not start: could not access file "pg_gone": No such file or directory.'


def explain(*arguments, zones=None, is_full=False):
    """Return the report in one line."""
    lines, _ = program.build_report([str(argument) for argument in arguments], zones or {}, None, is_full)
    return " ".join(" ".join(lines).split())


def conclude(*arguments, **options):
    """Return the change of the leader and the cause, of the last outage."""
    report = explain(*arguments, **options)
    after_cause = r"Error|Blocked|Danger|Next|>|\d\d:\d\d:\d\d"
    parts = re.search(rf"(unknown leader|\S+) -> (\S+)(?:(?! -> ).)*? What .*? Cause (.*?) (?:{after_cause}) ", report)
    assert parts, report
    return f"{parts[1]} -> {parts[2]}: {parts[3]}"


def unpack(name, folder):
    with tarfile.open(DATA / name) as archive:
        # Python 3.12 and 3.13 warn without a filter, and releases before 3.11.4 have none.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(folder)
    return folder


def assert_conclusion(conclusion, change, cause):
    assert conclusion.startswith(change) and conclusion.partition(": ")[2].startswith(cause), conclusion
