"""The state folder of a lab on which the whole course was done, made of the recorded course that comes with pghalab."""

import time
import zlib

from pghalab.course.events import ChecksEvaluated, CommandEnded, CommandStarted, StepEnded, StepStarted
from pghalab.course.journal import Journal
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.recording import SHIPPED, read_recording
from pghalab.lab.types import CommandResult


def write_finished_course(folder, rounds=1):
    """Write the progress, and a journal with the cluster states and with all commands, each run `rounds` times."""
    recorded = read_recording(SHIPPED)
    journal = Journal(folder / "journal")
    for step in [*recorded.steps.values()] * rounds:
        with journal.log(step.step) as log:
            log.write(step.output)
        journal.append(StepStarted(step.step, step.step))
        journal.append(CommandStarted(step.step, step.node, step.user, step.command, log.path))
        journal.append(CommandEnded(step.step, CommandResult(step.how, step.status, step.seconds)))
        journal.append(ChecksEvaluated(step.step, step.results, final=True))
        journal.append(StepEnded(step.step, step.outcome, step.seconds, step.reason))
    _, *lines = zlib.decompress(SHIPPED.read_bytes(), 31).splitlines(keepends=True)
    journal.cluster_file.path.write_bytes(b"".join(lines[len(recorded.steps) :]))

    progress = Progress(folder / "progress.json")
    for step in load_course().steps:
        if step.reads_output and step.id in recorded.steps:
            progress.record(step.id).output = recorded.steps[step.id].output
        progress.mark_done(step.id)
        progress.record(step.id).at = time.time()
    progress.last = step.id
    progress.save()
