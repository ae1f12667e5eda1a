"""The lab in memory passes the same checks as the recorded lab."""

from __future__ import annotations

from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.recording import fingerprint, recording
from tests.support.fake_lab.sources import cluster_of_three


async def test_lab_in_memory_gives_the_states_of_a_real_one(tmp_path, lab, sources):
    cluster_of_three(lab, sources)
    harness = SessionHarness(tmp_path, lab, sources, driver="Nobody writes here, as when it was recorded.")
    course = shipped_course()
    backend = await harness.connect("pgha", course)
    results = await backend.runner.check(step.id for step in course.steps if step.checks)
    found = {step: "done" if all(result.ok for result in found) else "todo" for step, found in results.items()}
    was = recording("three")
    # Steps with changed checks are left out, because the recording has no answers for them.
    same = [step for step in found if was.asked.get(step) == fingerprint(course, step)]
    assert {step for step in same if found[step] == "done"} == {step for step in same if was.steps[step] == "done"}
    assert sum(found[step] == "done" for step in same) > 10


async def test_stopped_lab_has_no_step_done(tmp_path, lab, sources):
    lab.put("exited")
    backend = await SessionHarness(tmp_path, lab, sources).connect("pgha", shipped_course())
    course = shipped_course()
    found = await backend.runner.check(step.id for step in course.steps if step.checks)
    assert all(not result.ok and result.actual for results in found.values() for result in results)
