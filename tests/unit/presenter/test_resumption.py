"""A presentation that is resumed in the middle of a failure."""

from __future__ import annotations

import json
import time

import pytest

from pghalab.cluster.story.entries import list_entries
from pghalab.course.running import runner as runner_module
from pghalab.presenter.saved_positions import NAME, SavedPosition, SavedPositions
from pghalab.presenter.slide import WITHHELD_GOAL
from pghalab.presenter.warnings import CONTINUED
from pghalab.session.events import VotesCounted
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.cluster import views
from tests.support.course.lesson_files import write_lesson
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.setup_step_lesson import LESSON, play_on
from tests.support.session.lifecycle import PublishedEvents
from tests.support.session.presentation import PresentationTester

RESTART = "Repairing the cluster first. Lesson 1 starts again, because the state that its steps had created is gone."
VICTIM_IS_WELL = "  - process: {on: [pgha2], name: etcd, running: false}\n"
SPANNING = LESSON.replace("it is]}\n", f"it is]}}\n{VICTIM_IS_WELL}needed_until: start\n")
"""As in lesson 19, the failure ends the state that the step before it needs."""
PLAIN = LESSON.replace("needed_until: solve\n", "")
PREDICTION = """## Predict

```yaml step
id: predict
kind: question
answered_by: start
question:
  text: Will etcd start?
  choices:
    - {text: It will., right: true, explain: Nothing stops it.}
    - {text: It will not., explain: Nothing stops it.}
```

"""
PREDICTING = PLAIN.replace("## Start it", f"{PREDICTION}## Start it").replace(
    '    otherwise: "{{old', '    goal: etcd has started\n    otherwise: "{{old'
)


class Stage:
    """Presents a lesson several times on one lab, and notes the warnings at each start of the services."""

    def __init__(self, harness, monkeypatch):
        self.harness = harness
        self.tester = None
        self.starts = []

        async def start_services(*_):
            self.starts.append(self.tester.notes.warnings)
            return False

        monkeypatch.setattr(runner_module, "start_services", start_services)

    async def present(self, lesson):
        await self.close()
        self.starts.clear()
        folder = self.harness.folder.parent / "lessons"
        folder.mkdir(exist_ok=True)
        write_lesson(folder / "01-staged.md", lesson.replace("credit:", "begins_with: nodes\ncredit:"))
        session = Session(SessionState("pgha"), connect=self.harness.connect, lessons=folder)
        published = PublishedEvents(session)
        await session.open()
        await published.until(lambda: self.harness.opened)
        self.tester = PresentationTester(self.harness, session, published)
        self.tester.presentation.open()
        await self.tester.until(lambda: not self.tester.is_at("preparing"))
        return self.tester

    async def enter_drill(self, lesson):
        tester = await self.present(lesson)
        tester.presentation.jump("start")
        await tester.wait_for("text", "start")
        await tester.run_command()
        assert tester.is_at("running")
        return tester

    async def close(self):
        if self.tester is not None:
            self.tester.presentation.close()
            await self.tester.session.close()


@pytest.fixture
async def stage(tmp_path, lab, sources, monkeypatch):
    play_on(lab)
    monkeypatch.setattr(BashTerminal, "slow", True)
    for node in lab.nodes.values():
        node.opens = BashTerminal
    made = Stage(SessionHarness(tmp_path / "state", lab, sources), monkeypatch)
    yield made
    await made.close()


@pytest.mark.parametrize("lesson", [SPANNING, PLAIN], ids=["needed", "not needed"])
async def test_failure_of_an_interrupted_step_stays(stage, lab, lesson):
    await stage.enter_drill(lesson)
    await stage.close()
    lab.nodes["pgha2"].processes["etcd"] = "postgres"
    tester = await stage.present(lesson)
    assert (tester.presentation.position.step.id, tester.presentation.position.phase, tester.notes.warnings) == (
        "start",
        "result",
        (CONTINUED,),
    )
    tester = await stage.present(lesson)
    assert (tester.presentation.position.step.title, tester.presentation.position.phase) == ("Look", "text")
    assert stage.harness.runner.ran == [] and "etcd" in lab.nodes["pgha2"].processes


async def test_step_without_its_effect_is_presented_again(stage):
    await stage.enter_drill(SPANNING)
    tester = await stage.present(SPANNING)
    assert (tester.presentation.position.step.id, tester.presentation.position.phase, tester.notes.warnings) == (
        "start",
        "text",
        (CONTINUED,),
    )


async def test_restart_of_the_lesson_is_announced_first(stage, lab):
    await stage.enter_drill(SPANNING)
    lab.nodes["pgha2"].processes["etcd"] = "postgres"
    await stage.present(SPANNING)
    lab.nodes["pgha2"].processes.clear()
    tester = await stage.present(SPANNING)
    assert stage.starts == [(RESTART,)]
    assert tester.notes.warnings[:2] == ("The cluster was repaired, and set up for this step.", CONTINUED)
    tester.presentation.press("next")
    (notice,) = tester.notes.warnings
    assert notice.endswith("To undo this, press `u`.")


async def test_start_of_a_stopped_node_is_announced_first(stage, lab):
    lab.states["pgha3"] = lab.container("pgha3", "exited")
    await stage.present(PLAIN)
    assert stage.starts[0][0] == "Repairing the cluster first. A node had stopped, or did not answer."


async def test_healthy_lab_has_no_repair(stage):
    tester = await stage.present(PLAIN)
    assert stage.starts == [()] and not any(status.repair_reason for status in tester.statuses)
    assert tester.notes.warnings == ()


async def test_votes_outlast_the_console(stage):
    tester = await stage.present(PREDICTING)
    await tester.go_to("predict")
    tester.session.bus.publish(VotesCounted("predict", (3, 1)))
    await tester.go_to("predict", "result")
    tester = await stage.present(PREDICTING)
    assert tester.presentation.position.step.id == "start"
    assert tester.presentation.slide.capture().measurement.guesses[0].votes == (3, 1)
    tester.presentation.press("restart")
    assert tester.presentation.status.votes_by_step == {}


async def test_goal_of_an_experiment_is_only_in_the_notes_until_it_is_reached(stage):
    tester = await stage.enter_drill(PREDICTING)
    assert tester.presentation.slide.capture().goals == (WITHHELD_GOAL,)
    assert [goal.text for goal in tester.notes.goals] == ["etcd has started"]
    stage.harness.lab.nodes["pgha2"].processes["etcd"] = "postgres"
    tester.shell.finish()
    await tester.wait_for("result")
    assert [goal.text for goal in tester.presentation.slide.capture().goals] == ["etcd has started"]


async def test_disruption_of_a_working_cluster_begins_a_new_story(stage):
    tester = await stage.present(PLAIN)
    await tester.go_to("start", "ready")
    switchover = views.event("left the key, as requested", kind="decision", at=time.time() - 10)
    stage.harness.feed(views.nodes(), views.etcd(), views.patroni(), switchover)
    assert len(list_entries(tester.presentation.slide.find_cluster().cluster)) == 1
    tester.presentation.press("next")
    await tester.wait_for("running")
    stage.harness.feed(views.event("is waiting", kind="decision", at=time.time()))
    entries = list_entries(tester.presentation.slide.find_cluster().cluster)
    assert [entry.event.text for entry in entries] == ["is waiting"]


def test_place_of_an_earlier_release_opens(tmp_path):
    places = {"welcome": {"step": "a", "elapsed": 3.0}}
    (tmp_path / NAME).write_text(json.dumps({"version": 1, "places": places}))
    assert SavedPositions(tmp_path, shipped_course()).get(shipped_course().lessons[:1]) == SavedPosition("a", 3.0)
