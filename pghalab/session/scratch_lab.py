"""Reset a disposable lab to a healthy cluster.

`pghalab drill` tests an application on such a lab, and in `pghalab play` the user causes failures on one.
"""

from __future__ import annotations

import textwrap
from contextlib import closing
from dataclasses import dataclass
from functools import cached_property

from pghalab.course.node_files import NodeFiles
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.parsing.loader import load_course
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError, Node, ProgressLine, Report
from pghalab.redact import Secrets
from pghalab.session.lab_owner import REMOVE_ADVICE, LabOwner
from pghalab.session.lesson_start import LessonStart, explain_failed_start, restore_cached_start, return_to_start
from pghalab.text import clean, one_line

LESSON = "failover"
"""A scratch lab has the same cluster as this lesson."""
MAX_LOG_LINES = 5


@dataclass(frozen=True)
class ScratchLab:
    """Describes and resets the disposable lab of `pghalab drill` or `pghalab play`.

    The lab's data is replaced each time that the command starts.
    """

    owner: LabOwner
    subject: str
    """The command's name in error messages, where it completes "The lab for … could not be prepared"."""
    retry_advice: str
    waits_for_replicas: bool = True
    """If False, a restore returns as soon as the leader is back, and the caller watches the replicas join."""

    @cached_property
    def start(self) -> LessonStart:
        """The state to which `restore` resets the lab: the healthy cluster at the start of the lesson `LESSON`."""
        course = load_course(LESSONS_FOLDER)
        lesson = next(lesson for lesson in course.lessons if lesson.id == LESSON)
        return LessonStart(self.owner.purpose, course, lesson, shared=True)

    async def has_snapshot(self, lab: LocalLab) -> bool:
        """Return whether `restore` can do without building the cluster; raises LabError."""
        return self.start.snapshot in [saved.name for saved in await lab.snapshots()]

    async def restore(self, lab: LocalLab, report: Report) -> None:
        """Restore the snapshot of a new cluster, or build the cluster and save one; raises LabError.

        The containers are replaced, so frozen processes and firewall rules do not matter.
        """
        runner = Runner.open(lab, state_dir(lab.name), course=self.start.course)
        with explain_failed_start(self.subject, self.retry_advice):
            try:
                await self._return_to_start(lab, runner, report)
            except LabError as error:
                if error.kind != "no-answer" or error.node is None:
                    raise
                # The caller stops the nodes, so the user could not read a log there.
                log = await _quote_patroni_log(lab.nodes[error.node])
                raise LabError(f"{error.what}\n{log}", node=error.node) from error
        report(ProgressLine("", 1, 1, "copying the course's files to the nodes"))
        with closing(NodeFiles(self.start.course, lab)) as files:
            await files.copy(runner.names)

    async def _return_to_start(self, lab: LocalLab, runner: Runner, report: Report) -> None:
        if self.waits_for_replicas or not await self.has_snapshot(lab):
            await return_to_start(lab, runner, self.start, report, wipe=True)
        else:
            await restore_cached_start(lab, runner, self.start, report)
            await lab.wait_for_connections()


PLAY = ScratchLab(
    LabOwner("play", "`pghalab play`", REMOVE_ADVICE, subnet="192.168.92"),
    subject="“What if?”",
    retry_advice="Start it again.",
    waits_for_replicas=False,
)


async def _quote_patroni_log(node: Node) -> str:
    """Return the end of Patroni's log, or the reason why it cannot be read."""
    try:
        output = await node.run(f"tail -n {MAX_LOG_LINES} /var/log/patroni/patroni.log", user="postgres", timeout=60.0)
    except LabError as error:
        return f"Patroni's log cannot be read. {error.what}"
    if output.exit_status:
        return f"Patroni's log cannot be read. {one_line(output.stderr.strip() or output.stdout.strip())}"
    quote = Secrets().redact(clean(output.stdout)).rstrip()
    return f"The end of Patroni's log:\n{textwrap.indent(quote, '  ')}"
