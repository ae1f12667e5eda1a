"""A scratch lab deletes only its own data."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from pghalab.drill.lab import DRILL
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import CommandOutput, LabError, report_nothing
from pghalab.session.lesson_start import mark_data_as_prepared
from pghalab.session.scratch_lab import PLAY
from tests.fake_lab.lab import FakeLab


@pytest.fixture
def lab(own_state):
    made = FakeLab()
    made.created = ""
    return made


async def run_drill(lab, created):
    """Run a drill, after which the data has this date."""
    async with DRILL.claim(lab):
        lab.created = created


async def kill_drill(lab):
    """Leave the state of a drill that was killed during its restore."""
    async with DRILL.claim(lab):
        lab.created = "Tuesday"
        lab.kept = [SimpleNamespace(name=DRILL.start.snapshot)]
        saved = {path: path.read_bytes() for path in state_dir(lab.name).iterdir()}
    for path in state_dir(lab.name).iterdir():
        path.write_bytes(saved[path]) if path in saved else path.unlink()


async def test_drill_follows_a_drill(lab):
    await run_drill(lab, "Monday")
    await run_drill(lab, "Tuesday")
    await run_drill(lab, "Wednesday")
    assert lab.created == "Wednesday"


async def test_later_lab_of_the_same_name_is_refused(lab):
    await run_drill(lab, "Monday")
    lab.created = "Friday"
    for _ in range(2):
        with pytest.raises(LabError, match="not from a drill"):
            await run_drill(lab, "Saturday")


async def test_lab_of_a_course_is_refused(lab):
    lab.created = "Monday"
    await mark_data_as_prepared(lab)
    with pytest.raises(LabError, match="not from a drill"):
        await run_drill(lab, "Tuesday")


async def test_drill_follows_a_killed_one(lab):
    await kill_drill(lab)
    await run_drill(lab, "Wednesday")
    assert lab.created == "Wednesday"


async def test_lab_that_has_replaced_that_of_a_killed_drill_is_refused(lab):
    await kill_drill(lab)
    lab.created = "Friday"
    lab.kept = []
    with pytest.raises(LabError, match="not from a drill"):
        await run_drill(lab, "Saturday")


@pytest.mark.parametrize(("status", "text"), [(0, "INFO: waiting on etcd"), (1, "No such file or directory")])
async def test_failed_start_quotes_the_log_instead_of_naming_it(lab, monkeypatch, status, text):
    async def time_out(*arguments, **options):
        raise LabError("Patroni did not lead.", node="pgha1", todo="Check its log on the node.", kind="no-answer")

    monkeypatch.setattr("pghalab.session.scratch_lab.return_to_start", time_out)
    lab.nodes["pgha1"].answers["patroni.log"] = CommandOutput(status, text, "", 0.1)
    with pytest.raises(LabError, match=r"could not be prepared\. Patroni did not lead") as raised:
        await DRILL.restore(lab, report_nothing)
    assert text in raised.value.what
    assert "Your program was not tested. Start the drill again." in raised.value.todo


async def test_play_refuses_the_lab_of_a_drill(lab):
    await run_drill(lab, "Monday")
    with pytest.raises(LabError, match="not from `pghalab play`"):
        async with PLAY.claim(lab):
            pass


async def test_killed_first_build_owns_only_the_data_of_its_time(lab, monkeypatch):
    began = datetime.now(UTC)

    async def end(*arguments, **options):
        raise LabError("killed")

    monkeypatch.setattr("pghalab.session.scratch_lab.return_to_start", end)
    (state_dir(lab.name) / "drill").write_text("running")
    with pytest.raises(LabError, match="killed"):
        await DRILL.restore(lab, report_nothing)
    lab.created = (datetime.now(UTC) + timedelta(minutes=1)).isoformat()
    with pytest.raises(LabError, match="not from a drill"):
        await run_drill(lab, "Tuesday")
    lab.created = began.isoformat()
    await run_drill(lab, "Tuesday")
