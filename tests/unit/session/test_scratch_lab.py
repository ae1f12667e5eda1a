"""A scratch lab explains a failed start."""

import pytest

from pghalab.drill.drill import DRILL
from pghalab.lab.types import CommandOutput, LabError, report_nothing
from tests.support.fake_lab.lab import FakeLab


@pytest.fixture
def lab(own_state):
    made = FakeLab()
    made.created = ""
    return made


@pytest.mark.parametrize(("status", "text"), [(0, "INFO: waiting on etcd"), (1, "No such file or directory")])
async def test_failed_start_quotes_the_log_instead_of_naming_it(lab, monkeypatch, status, text):
    async def time_out(*arguments, **options):
        raise LabError("Patroni did not lead.", node="pgha1", fix="Check its log on the node.", kind="no-answer")

    monkeypatch.setattr("pghalab.session.scratch_lab.return_to_start", time_out)
    lab.nodes["pgha1"].answers["patroni.log"] = CommandOutput(status, text, "", 0.1)
    with pytest.raises(LabError, match=r"could not be prepared\. Patroni did not lead") as raised:
        await DRILL.restore(lab, report_nothing)
    assert text in raised.value.what
    assert "Your program was not tested. Start the drill again." in raised.value.fix
