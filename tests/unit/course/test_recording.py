"""The recording of the course: small, up to date, without secrets, and readable after damage."""

from __future__ import annotations

import itertools
import json
import re
import time
import zlib
from dataclasses import replace
from types import SimpleNamespace

import pytest

from pghalab import __version__, cli
from pghalab.course import recording
from pghalab.course.events import StepEnded, StepStarted
from pghalab.course.journal import Journal
from pghalab.course.journal.export import select_entries
from pghalab.course.journal.journal import Versions
from pghalab.course.journal.recordings import to_recording
from pghalab.course.recording import (
    SHIPPED,
    VERSION,
    RecordingHeader,
    read_recording,
    serialize_run,
    write_recording,
)
from pghalab.course.run import Run
from pghalab.course.templating import LabNames
from pghalab.lab.types import LabError
from pghalab.redact import MARK, Secrets
from pghalab.replay.runner import describe_outdated
from pghalab.text import clean
from tests.recorders.faults import find_faults
from tests.support.cluster.recorded_states import moment
from tests.support.course.journal_entries import OWN, ran
from tests.support.course.shipped import shipped_course, shipped_recording
from tests.support.fake_lab.updates import apply

COURSE = shipped_course()


@pytest.fixture(scope="module")
def shipped():
    return shipped_recording()


def test_shipped_recording_names_its_date_and_versions(shipped):
    assert SHIPPED.stat().st_size <= 300_000
    assert 1_700_000_000 < shipped.head.made < time.time() + 86_400 * 365
    assert {"postgresql", "patroni", "etcd"} <= set(shipped.head.versions.image)
    assert shipped.names == LabNames(), "it is in the names of the lessons"


def test_shipped_recording_is_from_this_release(shipped):
    assert shipped.head.versions.pghalab == __version__, "`replay` shows the old version. Record again: make record"


def test_shipped_recording_matches_the_lessons(shipped):
    faults = {str(lesson.number): found for lesson in COURSE.lessons if (found := find_faults(lesson, shipped))}
    assert faults == {}, f'Record these lessons again: make record ARGS="course {" ".join(faults)}"'


def test_first_failure_is_recorded_with_its_shop_and_its_story(shipped):
    kill = shipped.steps["first-kill"]
    (shop,) = shipped.timeline.at((kill.at + kill.ended) / 2).writes.value
    assert shop.per_second[0] > 0 and shop.per_second[-1] == 0
    assert any(event.kind == "decision" and kill.at < event.at < kill.ended for event in shipped.timeline.events)


def test_shipped_recording_has_the_whole_cluster_history(shipped):
    timeline = shipped.timeline
    begin = timeline.at(timeline.moments[0])
    end = timeline.at(timeline.moments[-1])
    assert {row.container for row in begin.nodes.value or ()} == {"absent"}
    assert end.patroni.value is not None and end.patroni.value.leader
    assert len([member for member in end.patroni.value.members if member.state == "streaming"]) == 2
    leaders = [event.text for event in timeline.events if event.kind == "leader"]
    assert any("leader changed" in text for text in leaders)
    assert len(timeline.events) > 30


def test_shipped_recording_has_no_secret(shipped):
    data = zlib.decompress(SHIPPED.read_bytes(), 31).decode()
    for played in shipped.steps.values():
        for text in (played.command, played.output, *(result.actual for result in played.results)):
            assert clean(text) == text and Secrets().redact(text) == text and MARK not in text, played.step
    assert "192.168.50." in data and "PRIVATE KEY" not in data and "SCRAM-SHA-256$" not in data
    # The sources of the image's packages are private.
    hosts = set(re.findall(r"https?://([^/:\s\"\\]+)", data))
    assert {
        host for host in hosts if not re.fullmatch(r"pgha\d|192\.168\.50\.\d+|localhost|127\.0\.0\.1|[${].*", host)
    } == {"mirror", "0.0.0.0"}


# Making one


@pytest.fixture
def journal(tmp_path, monkeypatch):
    # The journal stores milliseconds. On a fast machine, all entries of a test would have the same time.
    clock = itertools.count(time.time() - 60, 0.01)
    monkeypatch.setattr("pghalab.course.journal.journal.time", SimpleNamespace(time=lambda: next(clock)))
    return Journal(tmp_path / "labs" / "pghr" / "journal")


def made(journal, names=None):
    names = names or LabNames("pghr", "192.168.60", "scram-sha-256", "pghrnet")
    file = journal.folder.parent / "made.gz"
    file.write_bytes(to_recording(select_entries("pghr", names, COURSE, journal, OWN, whole=True)))
    return read_recording(file)


def test_recording_has_the_last_successful_run_of_each_step(journal):
    journal.record_versions(Versions("1.2", "abc", {"patroni": "4.1.0"}))
    seen = moment("read-only")
    journal.record(*apply(("nodes", seen.nodes)))
    ran(journal, "deploy-up", "pghalab up", "network pghrnet 192.168.60.0/24\nmade pghr1\n", node="")
    ran(journal, "names-dns", "getent hosts pghr1", "192.168.60.10  pghr1\npghr2\n", node="pghr1")
    ran(journal, "names-dns", "getent hosts pghr1", "nothing\n", node="pghr1", outcome="failed")
    ran(journal, "names-dns", "getent hosts pghr1", f"192.168.60.11  pghr1 {OWN}\npghr2\n", node="pghr1")
    for event in (StepStarted("names-dns", "A step"), StepEnded("names-dns", "already", 0.1)):
        journal.append(event)
    journal.record(*apply(("etcd", seen.etcd)))
    found = made(journal)
    assert list(found.steps) == ["deploy-up", "names-dns"]
    assert found.steps["deploy-up"].output == "network pghanet 192.168.50.0/24\nmade pgha1"
    played = found.steps["names-dns"]
    assert (played.node, played.command) == ("pgha1", "getent hosts pgha1")
    assert played.output == f"192.168.50.11  pgha1 {MARK}\npgha2"
    assert (found.head.nodes, found.head.versions.image) == (5, {"patroni": "4.1.0"})
    # The state before the first command is the state at its start.
    begin = found.timeline.at(found.head.made)
    assert begin.nodes.value and begin.etcd.value is None
    frame = found.timeline.at(time.time())
    assert frame.etcd.value == seen.etcd.value
    nodes = frame.nodes
    assert [row.container for row in nodes.value] == [row.container for row in seen.nodes.value]


def test_recording_of_a_quiet_cluster_has_its_state(journal):
    seen = moment("read-only")
    journal.record(*apply(("nodes", seen.nodes)))
    ran(journal, "names-dns", "getent hosts pghr1", "x\n")
    found = made(journal)
    assert found.head.nodes == 5 and found.timeline.at(time.time()).nodes.value


def test_recording_needs_names_of_the_same_length(journal):
    ran(journal, "names-dns", "ls")
    with pytest.raises(LabError, match="must be as long as"):
        made(journal, LabNames("another", "192.168.60"))


def test_recording_needs_a_run(journal):
    with pytest.raises(LabError, match="No steps of the course were run"):
        made(journal)


def test_recording_is_written_only_to_a_file(journal, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    ran(journal, "names-dns", "getent hosts pghr1", "x\n")
    assert cli.main(["--lab", "pghr", "journal", "export", "--format", "recording"]) == 1
    assert "Name a FILE" in capsys.readouterr().err
    file = tmp_path / "mine.gz"
    assert cli.main(["--lab", "pghr", "journal", "export", "--format", "recording", str(file)]) == 0
    assert list(read_recording(file).steps) == ["names-dns"]


# Reading one


HEAD = RecordingHeader(1_700_000_000.0, 5, Versions("1.0", "abc", {}))


def packed(text):
    packer = zlib.compressobj(9, zlib.DEFLATED, 31)
    return packer.compress(text.encode()) + packer.flush()


@pytest.mark.parametrize(
    ("data", "words"),
    [
        (b"", "it is not a pghalab recording"),
        (b'{"version": 3, "width": 100}', "not a pghalab recording"),
        (b"# Runbook", "not a pghalab recording"),
        (b"\x1f\x8b\x08nonsense", "it is damaged"),
        (write_recording(HEAD, [])[:-20], "it is damaged"),
        (packed("\n" * 600_000), "more than 500,000 lines"),
        (packed("no json"), "not a pghalab recording"),
        (packed("[]"), "not a pghalab recording"),
        (packed('{"format": "else"}'), "not a pghalab recording"),
        (packed(json.dumps({"format": "pghalab-recording", "version": VERSION + 1})), f"reads version {VERSION}"),
        (packed(json.dumps({"format": "pghalab-recording", "version": VERSION, "made": "x"})), "it is damaged"),
        (packed("[" * 100_000), "not a pghalab recording"),
        (write_recording(HEAD, [b'{"event": "Played", "step": 7}']), "it is damaged"),
    ],
)
def test_invalid_recording_is_an_error(data, words, tmp_path):
    file = tmp_path / "x.gz"
    file.write_bytes(data)
    with pytest.raises(LabError, match=words):
        read_recording(file)


def test_size_of_a_recording_is_limited(tmp_path, monkeypatch):
    monkeypatch.setattr(recording, "MAX_FILE_BYTES", 1000)
    file = tmp_path / "x.gz"
    file.write_bytes(packed("\n" + "x" * 1000))
    with pytest.raises(LabError, match=r"larger than 0\.001 MB"):
        read_recording(file)


def test_missing_recording_is_an_error(tmp_path):
    with pytest.raises(LabError, match="does not exist"):
        read_recording(tmp_path / "none.gz")
    with pytest.raises(LabError, match="it is a folder"):
        read_recording(tmp_path)


def test_invalid_lines_are_skipped(tmp_path):
    file = tmp_path / "x.gz"
    played = Run("a", 1.0, "pgha1", "root", "ls", output="x", how="exited", status=0, seconds=1.0, ended=2.0)
    played.outcome = "done"
    step = {**serialize_run(played), "from the future": [1]}
    happened = {"at": 1.5, "event": "Happened", "kind": "etcd", "text": "well", "good": True}
    lines = [
        json.dumps(step).encode(),
        b"{nonsense",
        b"[]",
        b'{"at": 1, "event": "New"}',
        json.dumps(happened).encode(),
    ]
    file.write_bytes(write_recording(HEAD, lines))
    found = read_recording(file)
    assert list(found.steps) == ["a"] and [event.text for event in found.timeline.events] == ["well"]


def test_outdated_recording_names_the_differences(shipped):
    assert describe_outdated(COURSE, shipped) == ()
    steps = dict(shipped.steps)
    del steps["etcd-start-pgha1"], steps["names-dns"]
    steps["leader-start"] = replace(steps["leader-start"], command="patroni --old")
    older = replace(
        shipped, steps=steps, head=replace(shipped.head, versions=replace(shipped.head.versions, course="000000000000"))
    )
    (said,) = describe_outdated(COURSE, older)
    assert "`names-dns` is missing; `etcd-start-pgha1` is missing; `leader-start` now runs a different command" in said
    prose = replace(shipped, head=replace(shipped.head, versions=replace(shipped.head.versions, course="0" * 12)))
    assert describe_outdated(COURSE, prose) == (), "other steps or commands count, and not the version alone"
