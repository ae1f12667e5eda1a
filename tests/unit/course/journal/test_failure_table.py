"""The table of the outages and losses that a learner has measured."""

from pghalab.course.events import CommandEnded, CommandStarted, FiguresMeasured, StepStateChanged
from pghalab.course.failures import list_failures
from pghalab.course.figures import Figures
from pghalab.course.handout.journal_handout import to_handout
from pghalab.course.journal.failure_table import to_failure_table
from pghalab.lab.types import CommandResult
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.course.journal_entries import COURSE, ran, select
from tests.support.course.shipped import shipped_recording
from tests.support.fake_lab.backend import SessionHarness
from tests.support.waiting import until

REPORT = "confirmed rows  900\nlost rows       794 (1 to 794)\nlongest gap     25.4 s, 10:45:09.3 to 10:45:34.7, a to b"


def read_table(journal):
    lines = "".join(to_failure_table(select(journal))).splitlines()
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines if line.startswith("|")]
    return {name: cells for name, *cells in rows}


def test_table_has_own_figures_and_names_the_rest_in_one_line(journal):
    ran(journal, "lost-count", "writer report", REPORT)
    table = read_table(journal)
    assert table["The leader is cut off, then crashes"] == ["18", "25.4 s", "794 rows", "`synchronous_mode`"]
    assert len(table) == 3, "the heading, the rule and one failure"
    rest = "".join(to_failure_table(select(journal))).splitlines()[-1]
    assert rest.startswith("Not measured yet: 24 failures in lessons 0, 14, 15, 18, 19, ")
    assert len(rest) < 120


def test_outages_of_the_clients_are_read_from_their_table(journal):
    ran(journal, "clients-outages", "psql", " haproxy   | 00:00:05.79304\n pgbouncer | 00:00:15.469846")
    ran(journal, "clients-power", "psql", " haproxy     | 00:00:30.13625\n no-shutdown | 00:01:04.602851")
    outages = [cells[1] for cells in read_table(journal).values() if cells[0] == "22"]
    assert outages == ["5.8 s", "15.5 s", "30.1 s", "64.6 s"]


def test_only_a_run_that_completed_its_step_counts(journal):
    ran(journal, "lost-count", "writer report", REPORT)
    ran(journal, "lost-count", "writer report", REPORT.replace("25.4", "0.1"), outcome="failed")
    ran(journal, "failover-measure", "writer report", REPORT, outcome="failed")
    table = read_table(journal)
    assert table["The leader is cut off, then crashes"][1] == "25.4 s"
    assert "The leader crashes" not in table


def test_figures_do_not_depend_on_the_words_of_the_report(journal):
    with journal.log("typed") as log:
        log.write("Ausfall 30,1 s\n")
    for event in (
        CommandStarted("failover-measure", "pgha4", "postgres", "writer report --wait", log.path, typed=True),
        CommandEnded("failover-measure", CommandResult("exited", 0, 0.0)),
        FiguresMeasured("failover-measure", Figures(30.1, 2)),
        StepStateChanged("failover-measure", "done"),
    ):
        journal.append(event)
    assert read_table(journal)["The leader crashes"][1:3] == ["30.1 s", "2 rows"]


def test_preparation_does_not_replace_own_figures(journal):
    ran(journal, "lost-count", "writer report", REPORT)
    ran(journal, "lost-count", "writer report", REPORT.replace("25.4", "0.1"), prepares=True)
    assert read_table(journal)["The leader is cut off, then crashes"][1] == "25.4 s"


def test_failure_that_pghalab_has_caused_is_not_measured(journal):
    ran(journal, "failover-measure", "writer report", REPORT, prepares=True)
    ran(journal, "lost-crash", "crash", prepares=True)
    ran(journal, "lost-count", "writer report", REPORT)
    assert read_table(journal) == {}
    assert "25.4 s</" not in "".join(to_handout(select(journal)))


def test_handout_has_the_measured_failures_in_front(journal):
    ran(journal, "failover-measure", "writer report", REPORT)
    front = "".join(to_handout(select(journal))).partition('<ul class="contents">')[0]
    assert "<td>The leader crashes</td><td>15</td><td>25.4 s</td><td>794 rows</td><td><code>ttl</code></td>" in front
    assert "not measured" not in front and front.count("Not measured yet: ") == 1


def test_recorded_course_measures_every_failure():
    steps = shipped_recording().steps
    failures = list_failures(COURSE, lambda step: (Figures(), steps[step].output))
    assert len(failures) == len(COURSE.definition.failures)
    assert [failure.failure.name for failure in failures if not failure.is_measured] == []


async def test_console_counts_only_steps_that_are_done(tmp_path, lab, sources):
    harness = SessionHarness(tmp_path / "state", lab, sources)
    session = Session(SessionState("pgha"), connect=harness.connect)
    await session.open()
    try:
        await until(lambda: session.state.backend is not None and not session.state.opening)
        harness.runner.progress.set_output(COURSE.step("lost-count"), REPORT)
        assert not any(failure.is_measured for failure in session.state.failures)
        harness.runner.tracker.mark_done("lost-count")
        assert [failure.outage for failure in session.state.failures if failure.is_measured] == [25.4]
        harness.runner.progress.record("lost-count").outage = 30.1
        assert [failure.outage for failure in session.state.failures if failure.is_measured] == [30.1]
    finally:
        await session.close()
