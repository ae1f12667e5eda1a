"""The command line of failover-report: parse the arguments, run the analysis and print the report."""

import argparse
import bisect
import signal
import sys
from typing import Callable, Dict, List, Optional, Tuple

from .causes import AFTER, BEFORE, Evidence, explain
from .clocks import Clocks
from .files import list_inputs
from .logs import Event, Log, read_around, scan_logs
from .nodes import assign_nodes
from .outages import Outage, find_gaps, find_outages
from .printing import Printer, make_printable
from .times import MINUTE, Stamp, format_time, has_time, has_year, parse_zone, split_stamp


def _parse_since(text: str) -> Stamp:
    for completed in (text, text[:16] + ":00" + text[16:], text + " 00:00:00"):
        stamp, rest = split_stamp(completed)
        if stamp and not rest and has_year(stamp.wall):
            return stamp
    raise argparse.ArgumentTypeError(f"{text!r} is not a time such as '2026-03-10 09:00'")


def _parse_node_zone(text: str) -> Tuple[str, int]:
    node, _, zone = text.rpartition("=")
    offset = parse_zone(zone)
    if offset is None:
        raise argparse.ArgumentTypeError(f"{zone!r} is not a time zone such as +02:00")
    return node, offset


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description="Report the outages of a Patroni cluster and their causes.")
    add = parser.add_argument
    add(
        "logs",
        nargs="+",
        metavar="[NODE=]FILE|FOLDER",
        help="logs of Patroni, PostgreSQL, etcd and the system; also compressed or in an archive; - is standard input",
    )
    add(
        "--tz",
        action="append",
        default=[],
        type=_parse_node_zone,
        metavar="NODE=+02:00",
        help="time zone of a node whose logs do not name it; without NODE, of all nodes",
    )
    add("--since", type=_parse_since, metavar="TIME", help="ignore outages before a time such as '2026-03-10 09:00'")
    add("--all", action="store_true", help="print the whole report of each outage, not only of the last")
    return parser.parse_args()


def _is_since(event: Event, since: Optional[Stamp], clocks: Clocks) -> bool:
    """Return whether an event is not before `--since`, whose default zone is the one that the report prints."""
    if since is None or not has_time(event.when):
        return True
    offset = since.offset
    if offset is None:
        offset, _ = clocks.get_display(event)
    return event.when >= since.wall - offset


def _select_times(outages: List[Outage], clocks: Clocks) -> Callable[[Log, Stamp, Stamp], bool]:
    """Return a predicate for whether the part of a log between two timestamps is near one of the outages.

    Near means from `BEFORE` seconds before a key event of an outage until a minute more than `AFTER` seconds after it.
    """
    moments = sorted(
        event.when
        for outage in outages
        for event in (outage.healthy, outage.first, outage.start, outage.reason, outage.end)
        if event
    )

    def is_near(log: Log, first: Stamp, last: Stamp) -> bool:
        times = [clocks.place(stamp, node) for stamp in (first, last) for node in log.nodes or [""]]
        return bisect.bisect(moments, min(times) - AFTER - MINUTE) < bisect.bisect(moments, max(times) + BEFORE)

    return is_near


def build_report(
    arguments: List[str], zones: Dict[str, int], since: Optional[Stamp], is_full: bool
) -> Tuple[List[str], bool]:
    """Return the lines of the report, and whether it has an outage; raises OSError, ValueError."""
    logs = scan_logs(list_inputs(arguments), since.wall if since else None)
    events = assign_nodes(logs)
    clocks = Clocks(events, logs, zones)

    def select(outages: List[Outage]) -> List[Outage]:
        # An outage without an end still lasts.
        return [
            outage
            for outage in outages
            if (outage.is_certain and not outage.end) or _is_since(outage.end or outage.start, since, clocks)
        ]

    candidates = select(find_outages(clocks.merge(events)))
    read_around(logs, _select_times(candidates, clocks))
    events = clocks.merge(assign_nodes(logs))
    outages = select(find_outages(events))
    times = [event.when for event in events]
    printer = Printer(logs, clocks)
    lines = [f"Since {format_time(since.wall)}:"] if since else []
    next_starts = [outage.first.when for outage in outages[1:]]
    for outage, until in zip(outages, [*next_starts, float("inf")]):
        evidence = Evidence(outage, events, times, logs, until)
        if is_full or outage is outages[-1]:
            if lines and lines[-1]:
                lines.append("")
            lines += printer.describe(evidence, explain(evidence))
        else:
            lines.append(printer.summarize(outage, explain(evidence)))
    if not outages:
        gaps = [gap for gap in find_gaps(logs, events, clocks) if _is_since(gap[1], since, clocks)]
        lines += printer.describe_calm([event for event in events if _is_since(event, since, clocks)], gaps)
    return [*lines, *printer.list_files()], bool(outages)


def main() -> int:
    """Print the report. Return 0 if it has an outage, 1 if it has none, and 2 after an error."""
    arguments = _parse_arguments()
    try:
        lines, has_outage = build_report(arguments.logs, dict(arguments.tz), arguments.since, arguments.all)
    except (OSError, ValueError) as error:
        sys.stderr.write(make_printable(f"failover-report: {error}") + "\n")
        return 2
    if hasattr(signal, "SIGPIPE"):
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # `| head` is no error.
    text = "".join(make_printable(line) + "\n" for line in lines)
    sys.stdout.buffer.write(text.encode(sys.stdout.encoding or "utf-8", "replace"))
    return 0 if has_outage else 1
