"""The lab of a drill: claim it, and put it at a healthy cluster."""

from __future__ import annotations

import textwrap
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import replace

from pghalab.course.node_files import NodeFiles
from pghalab.course.reading.loader import LESSONS_FOLDER, load_course
from pghalab.course.running.runner import Runner
from pghalab.drill.cluster import run
from pghalab.lab.host.files import write_atomic
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError, Node, Report
from pghalab.redact import Secrets
from pghalab.session.lesson_start import (
    LessonStart,
    explain_failed_start,
    has_prepared_data,
    mark_data_as_prepared,
    return_to_start,
)
from pghalab.text import clean

SUBNET = "192.168.91"
"""The first subnets are for the user's own labs."""
LESSON = "failover"
"""A drill needs the same cluster as this lesson."""
MAX_LOG_LINES = 5
_RUNNING = "running"
"""The text of the marker while a drill can change the date of the data, as a restore does."""


@asynccontextmanager
async def claim_lab(lab: LocalLab) -> AsyncGenerator[None, None]:
    """Use a lab for a drill, which deletes its data; raises LabError if that data is not from a drill."""
    marker = state_dir(lab.name) / "drill"
    if await lab.data_created() and not (marker.exists() and await _has_drill_data(lab, marker.read_bytes())):
        raise LabError(
            f"The lab {lab.name} has data that is not from a drill, and a drill would delete it.",
            todo="Choose another lab with --lab, or remove this one: pghalab down -f",
        )
    if not marker.exists():
        await lab.configure(replace(lab.settings, subnet=SUBNET))
    write_atomic(marker, _RUNNING)
    try:
        yield
    finally:
        # If the engine is gone, the drill reports that itself. The next drill then treats this one as killed.
        with suppress(LabError):
            await mark_data_as_prepared(lab)
            write_atomic(marker, "")


async def _has_drill_data(lab: LocalLab, marker: bytes) -> bool:
    """Return whether the data is from a drill. The marker alone proves nothing, because it outlives the lab."""
    if await has_prepared_data(lab):
        return True
    # A killed drill has not saved the date. Its snapshot would have been removed with its lab.
    return marker == _RUNNING.encode() and _find_start().snapshot in [saved.name for saved in await lab.snapshots()]


def _find_start() -> LessonStart:
    course = load_course(LESSONS_FOLDER)
    return LessonStart("drill", course, next(lesson for lesson in course.lessons if lesson.id == LESSON), shared=True)


async def restore_cluster(lab: LocalLab, report: Report) -> None:
    """Restore the snapshot of a new cluster, or build the cluster and save one; raises LabError."""
    start = _find_start()
    runner = Runner.open(lab, state_dir(lab.name), course=start.course)
    with explain_failed_start("the drill", "Your program was not tested. Start the drill again."):
        try:
            await return_to_start(lab, runner, start, report, wipe=True)
        except LabError as error:
            if error.kind != "no-answer" or error.node is None:
                raise
            # The drill stops its nodes, so the user could not read a log there.
            log = await _quote_patroni_log(lab.nodes[error.node])
            raise LabError(f"{error.what}\n{log}", node=error.node) from error
    with closing(NodeFiles(start.course, lab)) as files:
        await files.copy(runner.names)


async def _quote_patroni_log(node: Node) -> str:
    """Return the end of Patroni's log, or the reason why it cannot be read."""
    try:
        log = await run(node, f"tail -n {MAX_LOG_LINES} /var/log/patroni/patroni.log")
    except LabError as error:
        return f"Patroni's log cannot be read. {error.what}"
    quote = Secrets().redact(clean(log)).rstrip()
    return f"The end of Patroni's log:\n{textwrap.indent(quote, '  ')}"
