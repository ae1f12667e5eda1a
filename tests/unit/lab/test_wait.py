"""The line that shows what the user is waiting for."""

import io

from pghalab.course.running import activity
from pghalab.lab.types import ProgressLine
from pghalab.lab.wait import SLOW_PROBLEM, Wait
from tests.support.waiting import until


def test_wait_shows_its_time_and_its_last_part():
    now = 100.0
    wait = Wait("Restore", lambda: now)
    assert not wait.is_long
    now = 102.0
    wait.report(ProgressLine("", 1, 2, "copying"))
    wait.report("a line of the copy\n")
    assert wait.is_long and wait.describe() == "◐ Restore · 2 s · 1 of 2: copying"
    wait.report(ProgressLine("", 2, 2, "starting"))
    wait.report("Waiting for \x1b[2Ja leader\n")
    wait.report("\n")
    wait.report(f"{SLOW_PROBLEM}\n")
    assert wait.describe() == "◐ Restore · 2 s · Waiting for a leader"


async def test_command_prints_the_time_of_its_current_activity(monkeypatch):
    now = 0.0
    begun = []

    def begin(title):
        begun.append(title)
        return Wait(title, lambda: now)

    out = io.StringIO()
    bar = activity.ActivityBar(to=out, activity="Kill the leader")
    monkeypatch.setattr(activity, "Wait", begin)
    async with bar.show_activity():
        await until(lambda: begun)
        now = 274.0
        bar.wait.title = "Start the old leader"
        await until(lambda: len(begun) == 2)
        now = 277.0
        await until(out.getvalue)
    assert out.getvalue() == "    3 s: Start the old leader\n"
