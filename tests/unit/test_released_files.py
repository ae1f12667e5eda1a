"""Files that earlier releases wrote open whole, by default those of 6865ad4."""

import gzip
import json
import shutil
from collections import Counter

import pytest

from pghalab import keymap
from pghalab.codec import from_json, to_tagged_json
from pghalab.course import events
from pghalab.course.journal import Journal
from pghalab.course.journal.cluster_history import ClusterTimeline
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.course_progress import exclude_prepared_steps, lesson_state
from pghalab.course.progress.migration import load_progress, migrate_position
from pghalab.course.progress.progress import Progress
from pghalab.course.recording import migrate_recording, read_recording
from pghalab.course.running.preconditions import find_building_steps, is_built
from pghalab.lab.settings import load_settings
from pghalab.lab.snapshots.store import SnapshotInfo
from pghalab.presenter.settings import load as load_demo_settings
from pghalab.session.layout import Layout
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.cluster.recorded_states import parse_readings
from tests.support.course.journal_entries import read_runs
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.backend import SessionHarness
from tests.support.paths import RECORDINGS

RELEASED = RECORDINGS / "release-1"

NUMBERS_IN_RELEASE_ORDER = (*range(1, 27), 29, 36, 37, 30, 38, 39, 31, 40, 32, 0, 27, 33, 34, 35, 28, 41)
"""The current number of each lesson of 0.9.0, which numbered them in the order in which they were added."""


@pytest.fixture
def state(tmp_path, own_state):
    """A state folder with the released files."""
    lab = tmp_path / "state" / "labs" / "golden"
    (lab / "journal").mkdir(parents=True)
    for name in ("settings.json", "progress.json"):
        shutil.copy(RELEASED / name, lab)
    for name in ("journal.jsonl", "lab.jsonl"):
        shutil.copy(RELEASED / name, lab / "journal")
    for name in ("settings.toml", "console.json"):
        shutil.copy(RELEASED / name, lab.parents[1])
    return lab


def test_lab_settings(state):
    settings = load_settings("golden")
    assert (settings.origin, settings.notices) == ("file", ())
    assert (settings.prefix, settings.subnet, settings.nodes) == ("golden", "192.168.69", 5)
    assert settings.password == "not-a-password"


def test_progress(state):
    progress = Progress.load(state / "progress.json")
    released = json.loads((RELEASED / "progress.json").read_text())["steps"]
    assert progress.notices == []
    assert set(progress.done()) == {step for step, record in released.items() if record["done"]}
    assert "leader-bootstrapped" in progress.done()


@pytest.mark.parametrize(
    ("release", "lessons"),
    [
        ("6865ad4", 17),
        ("0898047", 27),
        ("1a2d8377", 30),
        ("ca722ed4", 36),
        ("cb596354", 41),
        ("fead2b0d", 41),
        ("ae54dfbb", 41),
        ("20cee25e", 41),
        ("0f6faa90", 41),
        ("0eeb58a6", 42),
        ("45d1d7aa", 42),
    ],
)
async def test_finished_course_opens_as_finished(tmp_path, lab, sources, release, lessons):
    """Each file was saved by the code of its release, with all steps of that course completed."""
    saved = gzip.decompress((RECORDINGS / "released-progress" / f"{release}.json.gz").read_bytes())
    (tmp_path / "progress.json").write_bytes(saved)
    session = Session(SessionState("pgha"), connect=SessionHarness(tmp_path, lab, sources).connect)
    await session.open()
    try:
        state = session.state
        course = session.state.course
        own = state.steps
        skipped = state.skipped
        assert not state.notices and not state.statuses.prepared and state.place
        assert [name for name in json.loads(saved)["steps"] if own[course.to_current_id(name)] != "done"] == []
        done = {lesson.number for lesson in course.lessons if lesson_state(lesson, own, skipped)[0] == "done"}
        assert done == set(NUMBERS_IN_RELEASE_ORDER[:lessons])
        progress = state.backend.runner.progress
        progress.save()
        assert json.loads(progress.path.read_text())["version"] == 2
        assert all(Progress.load(progress.path).record(step) == progress.record(step) for step in progress.done()[::20])
    finally:
        await session.close()


@pytest.mark.parametrize("number", [7, 8, 9, 10, 11, 12, 13])
@pytest.mark.parametrize("is_prepared", [False, True])
def test_tutorial_of_0_9_0_continues_from_each_step(tmp_path, number, is_prepared):
    """Each line of the text file has the steps of one lesson of that release. With `is_prepared`, `goto` ran them."""
    folder = RECORDINGS / "released-progress"
    saved = json.loads(gzip.decompress((folder / "0eeb58a6.json.gz").read_bytes()))
    lessons = [line.split() for line in (folder / "0eeb58a6-tutorial.txt").read_text().splitlines()]
    earlier = [step for lesson in lessons[: number - 1] for step in lesson]
    course = shipped_course()
    lesson = course.lessons[number - 1]
    for index, last in enumerate(lessons[number - 1]):
        records = {step: saved["steps"][step] | {"prepared": is_prepared} for step in earlier}
        records |= {step: saved["steps"][step] for step in lessons[number - 1][:index]}
        (tmp_path / "progress.json").write_text(json.dumps(saved | {"last": last, "steps": records}))
        progress = load_progress(tmp_path, course, read_only=True)
        states = {step.id: "done" if progress.record(step.id).done else "todo" for step in course.steps}
        own = exclude_prepared_steps(course, states, progress.prepared())
        skipped = {step.id for step in course.steps if progress.record(step.id).skipped}
        finished = [other.number for other in course.lessons if lesson_state(other, own, skipped)[0] == "done"]
        assert [other for other in finished if other < number] == ([] if is_prepared else list(range(1, number))), last
        if number > 8:
            assert is_built(progress, find_building_steps(course, lesson)), last
        passed = lesson.steps[: lesson.steps.index(course.step(progress.last))]
        required = [step.id for step in passed if step.kind.acts and not step.optional and not step.reads_output]
        assert [step for step in required if states[step] != "done" and step not in skipped] == [], last


def test_journal(state):
    journal = Journal(state / "journal", read_only=True)
    written = Counter(json.loads(line)["event"] for line in (RELEASED / "journal.jsonl").read_text().splitlines())
    acts = read_runs(journal)
    assert sum(bool(act.command) for act in acts) == written["CommandStarted"]
    assert sum(act.fits is not None for act in acts) == written["Compared"]
    assert {act.outcome for act in acts} <= {"done", "already"}
    assert [act.step for act in acts if shipped_course().find_step(act.step) is None] == []


def test_history_of_the_cluster(state):
    timeline = ClusterTimeline((state / "journal" / "lab.jsonl").read_bytes().splitlines())
    last = timeline.at(max(timeline.moments))
    assert last.patroni.value.leader == "golden1"
    assert last.etcd.value.alive == 5


def keep_released_fields(value, released):
    """Return a JSON value without the fields that were added since the release, at any depth."""
    if isinstance(value, dict) and isinstance(released, dict):
        return {key: keep_released_fields(item, released[key]) for key, item in value.items() if key in released}
    if isinstance(value, list) and isinstance(released, list):
        return [keep_released_fields(*pair) for pair in zip(value, released, strict=True)]
    return value


def test_events_of_a_run():
    lines = [json.loads(line) for line in (RELEASED / "run.jsonl").read_text().splitlines()]
    classes_by_wire_name = {
        "StepStarted": events.StepStarted,
        "CommandStarted": events.CommandStarted,
        "Printed": events.OutputPrinted,
        "CommandEnded": events.CommandEnded,
        "ConfirmNeeded": events.ConfirmNeeded,
        "ChecksSeen": events.ChecksEvaluated,
        "StepEnded": events.StepEnded,
    }
    for line in lines:
        written = to_tagged_json(from_json(classes_by_wire_name[line["event"]], line))
        del line["at"]
        assert keep_released_fields(written, line) == line


def test_labels_of_a_snapshot():
    [released] = json.loads((RELEASED / "snapshots.json").read_text())
    about = SnapshotInfo.from_json(json.dumps(released))
    assert (about.name, about.leader, len(about.place.done)) == ("first-leader", "golden1", 75)
    course = shipped_course()
    assert about.belongs_to_user and not all(map(course.find_step, about.place.done))
    assert all(map(course.find_step, migrate_position(about.place, course).done))


def test_status():
    released = parse_readings(json.loads((RELEASED / "status.json").read_text()))
    assert released["patroni"].value.leader == "golden1"
    assert released["etcd"].value.has_quorum
    assert len(released["nodes"].value) == 5


def test_recording():
    recorded = read_recording(RELEASED / "course.gz")
    assert len(recorded.steps) > 80
    current = migrate_recording(recorded, load_course())
    assert list(current.steps.values()) == sorted(current.steps.values(), key=lambda step: step.at)
    # This step has replaced four others.
    replica = current.steps["replicas-pgha3"]
    earlier = [recorded.steps[f"replicas-pgha3-{part}"] for part in ("empty", "config", "start")]
    assert (replica.at, replica.ended) == (earlier[0].at, earlier[-1].ended)
    assert all(step.command in replica.command and step.output in replica.output for step in earlier)


def test_settings_of_the_user(state):
    keys, problems = keymap.load()
    assert (keys, problems) == ({"lesson.run": ("ctrl+r", "R"), "shell.leave": ("ctrl+g",)}, [])
    expected, problems = load_demo_settings()
    assert (expected.background, problems) == ("light", [])


def test_layout(state):
    layout = Layout.load(state.parents[1] / "console.json")
    assert (layout.hidden, layout.zoomed) == ({"events"}, {"lesson": "patroni"})
