"""`pghalab journal` shows or exports the lab's command history."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterator

from pghalab.classroom.handouts import to_class_handout
from pghalab.commands.output_file import parse_output_path, write_output
from pghalab.commands.parser import CommandParser
from pghalab.course.journal import Journal
from pghalab.course.journal.export import JournalExport, format_time, select_entries, to_json_export
from pghalab.course.journal.failure_table import measure_failures, to_failure_table
from pghalab.course.journal.recordings import to_asciicast, to_recording
from pghalab.course.journal.runbook import count_commands, to_markdown
from pghalab.course.journal.sheet import to_sheet
from pghalab.course.journal.storage import MAX_AGE_SECONDS, MAX_TOTAL_LOG_BYTES
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.migration import load_progress
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import load_settings
from pghalab.lab.types import LabError
from pghalab.out import say, say_error
from pghalab.suggested_commands import complete_commands
from pghalab.text import format_count, format_size

_WRITERS: dict[str, Callable[[JournalExport], Iterator[str | bytes]]] = {
    "md": to_markdown,
    "html": to_class_handout,
    "json": to_json_export,
    "cast": to_asciicast,
    "recording": lambda export: iter((to_recording(export),)),
    "failures": to_failure_table,
    "sheet": to_sheet,
}


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Shows the journal's folder, size and age. `pghalab journal export` writes the commands, outputs and checks "
        "of the current nodes, without passwords, tokens and keys. The format `md` is a runbook, `html` is a handout "
        "with the lessons' texts, `cast` is for asciinema and `recording` is for `pghalab replay`. `failures` is a "
        "table of the outage and the data loss that you have measured for each failure. `sheet` is a cheat sheet to "
        "print, with the commands of your lessons for your own cluster.",
        example="pghalab journal export --from etcd-config --to replicas runbook.md",
        exit_statuses={0: "success", 1: "failed, or the listed parts are missing"},
    )
    parser.add_argument("action", nargs="?", choices=("export",), metavar="export", help="export the history")
    parser.add_argument("file", nargs="?", metavar="FILE", help="file to write (default: standard output)")
    parser.add_argument("--format", choices=_WRITERS, help="format (default: md)")
    parser.add_argument("--from", dest="since", metavar="LESSON|TIME", help="start at this lesson or time")
    parser.add_argument("--to", dest="until", metavar="LESSON|TIME", help="end after this lesson or time")
    parser.add_argument("--all", action="store_true", help="include earlier nodes of this lab")
    parser.add_argument("--rehearsals", action="store_true", help="include the commands of rehearsals")
    parser.add_argument("--force", action="store_true", help="overwrite an existing file")


def run(arguments: argparse.Namespace) -> int:
    """Show where the journal is, or export it."""
    if arguments.action == "export":
        return _export(arguments)

    for name, option in (("file", "a FILE"), ("since", "--from"), ("until", "--to"), ("format", "--format")):
        if getattr(arguments, name):
            raise LabError(f"{option} needs `export`.", fix="For example: pghalab journal export")
    return _show_info(arguments.lab)


def _show_info(lab: str) -> int:
    journal = Journal(lab_folder(lab) / "journal", read_only=True)
    commands_size = journal.commands_file.size()
    cluster_size = journal.cluster_file.size()
    log_sizes = journal.list_log_sizes()
    size = commands_size + cluster_size + sum(log_sizes)
    if not size:
        say(f"The lab {lab} has no journal yet. It will be in {journal.folder}")
        return 0
    say(f"{journal.folder}")
    say(
        f"{format_size(size)}: {format_size(commands_size)} of commands, "
        f"{format_size(cluster_size)} of cluster states, {format_size(sum(log_sizes))} in {len(log_sizes)} outputs"
    )
    if first_time := journal.find_first_time():
        since = format_time(first_time)
        say(
            f"since {since}. Entries are deleted after {MAX_AGE_SECONDS / 86_400:.0f} days, "
            "and the oldest outputs above "
            f"{format_size(MAX_TOTAL_LOG_BYTES)}"
        )
    say(complete_commands(f"To export it: pghalab journal export [--format {'|'.join(_WRITERS)}] [FILE]"))
    return 0


def _export(arguments: argparse.Namespace) -> int:
    settings = load_settings(arguments.lab, read_only=True)
    course = load_course()
    selected = select_entries(
        settings.name,
        LabNames.from_lab(settings),
        course,
        Journal(lab_folder(settings.name) / "journal", read_only=True),
        settings.password,
        since=arguments.since or "",
        until=arguments.until or "",
        # A recording also shows how the nodes were created. Measurements and lessons count on earlier nodes, too.
        whole=arguments.all or arguments.format in ("recording", "failures", "sheet"),
        rehearsals=arguments.rehearsals or arguments.format == "recording",
        progress=load_progress(lab_folder(settings.name), course, read_only=True),
    )
    for missing in selected.missing:
        say_error(f"Missing: {missing}")
    if not selected.entries:
        more = "Add `--all` to include earlier nodes." if selected.before else "Run a step, or choose another range."
        raise LabError(f"The journal of the lab {settings.name} has nothing to export.", fix=more)
    path = parse_output_path(arguments.file, force=arguments.force)
    if arguments.format == "recording" and path is None:
        raise LabError("A recording cannot be printed. Name a FILE.")
    pieces = _WRITERS[arguments.format or "md"](selected)
    if path is None:
        for piece in pieces:
            say(piece, end="")
        return 1 if selected.missing else 0
    write_output(path, pieces, 0o600)
    say(f"{path}: {_describe_file(selected, arguments.format or 'md')}")
    return 1 if selected.missing else 0


def _describe_file(export: JournalExport, file_format: str) -> str:
    if file_format in ("sheet", "html"):
        return "open it in a browser to print it"
    if file_format == "failures":
        measured = sum(failure.is_measured for failure in measure_failures(export))
        return format_count(measured, "measured failure")
    return format_count(count_commands(export) if file_format == "md" else len(export.commands), "command")
