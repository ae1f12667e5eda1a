"""A sample status for the presenter's notes, and the text of their screen."""

from textual.widgets import Digits, Static

from pghalab.course.events import CheckResult
from pghalab.presenter.notes import PresenterNotes
from pghalab.presenter.status import CommandStatus

NOTES = (
    "Say: one Patroni is started.\n\nAsked: Why two log files? Patroni writes `patroni.log` itself.\n\n"
    "Point at: the Patroni pane."
)
STATUS = PresenterNotes(
    lesson_title="The first leader",
    step="leader-start",
    title="Start Patroni on pgha1",
    at=2,
    of=9,
    phase="ready",
    does="Enter",
    command=CommandStatus("leader-start", "postgres@pgha1", "nohup patroni /pgha/config/patroni.yaml &"),
    next_step="leader-data",
    next_title="The data directory is made",
    next_command=CommandStatus("leader-data", "", "Waits until the checks below hold."),
    elapsed=3725.0,
    planned=7200.0,
    remaining=3600.0,
    for_step=60.0,
    headline="lab pgha · ● 5 of 5 nodes up · ★ pgha1 leads, timeline 1, 2 streaming",
    checks=(
        CheckResult("etcd runs as postgres", True, "the server runs", "", "pgha1"),
        CheckResult("Patroni runs as postgres", False, "it does not run", "", "pgha1"),
        CheckResult("the login works", False, "the node did not answer", "", "pgha2", known=False),
    ),
    warnings=("The leader is pgha3, but the text of the next step names pgha1.",),
    notes=NOTES,
)


def shown(app):
    """Return all text on the screen."""
    parts = [str(part.content) for part in app.screen.query(Static) if part.display]
    return "\n".join([*parts, app.screen.query_one("#elapsed", Digits).value])
