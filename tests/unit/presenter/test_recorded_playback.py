"""The recorded run of a slow step, shown to the audience while the real one continues."""

from __future__ import annotations

import json

import pytest

from pghalab.course.journal.journal import Versions
from pghalab.course.recording import RecordingHeader, serialize_run, write_recording
from pghalab.course.run import Run
from pghalab.presenter import recorded_playback
from pghalab.presenter.notices import Notices
from pghalab.presenter.recorded_playback import MAX_SECONDS, SLOW_SECONDS, RecordedPlayback
from tests.support.course.shipped import shipped_course, shipped_recording

COURSE = shipped_course()
BUILD = COURSE.step("image-build")
READ = COURSE.step("quorum-five")


class Room:
    def __init__(self, path, output, seconds=100.0):
        self.now = 0.0
        self.notices = Notices(lambda: self.now, lambda: None)
        head = RecordingHeader(1_700_000_000.0, 5, Versions("1.0", "abc", {"postgresql": "17.5"}))
        played = Run(
            BUILD.id,
            head.made,
            command="pghalab build",
            output=output,
            how="exited",
            status=0,
            seconds=seconds,
            ended=head.made + seconds,
            outcome="done",
        )
        path.write_bytes(write_recording(head, [json.dumps(serialize_run(played)).encode()]))
        self.recorded_playback = RecordedPlayback(lambda: self.now, self.notices)

    @property
    def lines(self):
        seen = self.recorded_playback.visible
        return None if seen is None else seen.lines


@pytest.fixture
def elsewhere(tmp_path, monkeypatch):
    path = tmp_path / "some.gz"
    monkeypatch.setattr(recorded_playback, "SHIPPED", path)
    return path


def test_recorded_run_is_played_faster(elsewhere):
    room = Room(elsewhere, "\n".join(f"line {number}" for number in range(10)))
    room.recorded_playback.set_running_step(BUILD)
    assert room.lines is None
    room.recorded_playback.toggle()
    assert room.lines == ("line 0",)
    room.now += MAX_SECONDS / 2
    assert room.lines is not None and len(room.lines) == 5
    room.now += MAX_SECONDS
    assert room.lines is not None and room.lines[-1] == "line 9"
    seen = room.recorded_playback.visible
    assert seen.title.startswith("RECORDED 20") and "PostgreSQL 17.5" in seen.title
    room.recorded_playback.toggle()
    assert room.lines is None and room.notices.current == []


def test_real_run_is_shown_when_it_ends(elsewhere):
    room = Room(elsewhere, "built")
    room.recorded_playback.set_running_step(BUILD)
    room.recorded_playback.toggle()
    assert room.lines == ("built",)
    room.recorded_playback.set_running_step(None)
    assert room.lines is None
    room.recorded_playback.toggle()
    assert room.lines is None and "No step is running" in room.notices.current[-1]


def test_slow_step_offers_its_recording_once(elsewhere):
    room = Room(elsewhere, "built")
    for _ in range(2):
        room.recorded_playback.set_running_step(BUILD)
        room.now += SLOW_SECONDS - 0.1
        room.recorded_playback.tick()
        assert room.notices.current == []
        room.now += 0.2
        room.recorded_playback.tick()
        room.recorded_playback.tick()
        assert len(room.notices.current) == 1 and "This step is slow" in room.notices.current[0]
        room.recorded_playback.set_running_step(None)
        assert room.notices.current == [], "the step has ended"


def test_missing_step_and_damaged_recording(elsewhere):
    room = Room(elsewhere, "built")
    room.recorded_playback.set_running_step(READ)
    room.recorded_playback.toggle()
    assert room.lines is None and "no recorded output" in room.notices.current[-1]
    elsewhere.write_bytes(b"torn")
    room.recorded_playback.set_running_step(BUILD)
    room.recorded_playback.toggle()
    assert room.lines is None and "Cannot read" in room.notices.current[0]


def test_shipped_recording_has_the_image_build():
    played = shipped_recording().steps["image-build"]
    assert "step 2 of" in played.output and played.seconds > SLOW_SECONDS
