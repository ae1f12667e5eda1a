"""The journal survives a crash, and a shortened log ends with a note."""

from pghalab.course.events import CheckResult, ChecksEvaluated, CommandStarted, OutputPrinted, StepEnded, StepStarted
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import Versions
from pghalab.course.journal.storage import MAX_LOGS
from pghalab.lab.types import Output
from pghalab.text import HeadTailBuffer


def test_events_are_lines(tmp_path):
    journal = Journal(tmp_path / "journal")
    assert list(journal.entries()) == []
    journal.append(StepStarted("a", "A"))
    journal.append(CommandStarted("a", "pgha1", "postgres", "ls", tmp_path / "x.log"))
    journal.append(OutputPrinted("a", Output("stdout", "noise")))
    journal.append(ChecksEvaluated("a", (CheckResult("etcd", True, "s", "w", "pgha1"),), True))
    journal.append(StepEnded("a", "done", 1.0))
    entries = list(journal.entries())
    assert [entry["event"] for entry in entries] == ["StepStarted", "CommandStarted", "ChecksSeen", "StepEnded"]
    assert entries[2]["results"][0]["node"] == "pgha1"


def test_torn_line_is_skipped(tmp_path):
    journal = Journal(tmp_path)
    journal.append(StepStarted("a", "A"))
    with journal.commands_file.path.open("ab") as file:
        file.write(b'{"at": 1, "event": "StepEn')
    assert len(list(journal.entries())) == 1
    journal.append(StepStarted("b", "B"))
    assert [entry["step"] for entry in journal.entries()] == ["a", "b"]


def test_log_size_is_limited(tmp_path):
    with Journal(tmp_path).log("a", limit=1000) as log:
        for _ in range(100):
            log.write("x" * 99 + "\n")
    data = log.path.read_bytes()
    assert data.startswith(b"x" * 99)
    assert len(data) < 1100
    assert b"the log ends here, after 1000 bytes" in data


def test_log_is_readable_while_it_is_written(tmp_path):
    with Journal(tmp_path).log("a") as log:
        log.write("one\n")
        log.write("two")
        assert log.path.read_text() == "one\n", "the line that is being written may turn out to hold a secret"
        log.write(", three\nfour")
        assert log.path.read_text() == "one\ntwo, three\n"
    assert log.path.read_text() == "one\ntwo, three\nfour"


def test_secrets_are_removed(tmp_path):
    journal = Journal(tmp_path)
    passwords = ["Tr0ub4dor"]
    journal.hide(lambda: tuple(passwords))
    with journal.log("a") as log:
        for piece in ("x Tr0ub", "4dor y\nPGPASS", "WORD=hun", "ter2\n", "z Tr0ub4dor"):
            log.write(piece)
    journal.append(CommandStarted("a", "pgha1", "postgres", "PGPASSWORD=Tr0ub4dor psql; : other-one", log.path))
    passwords[0] = "other-one"
    journal.append(StepEnded("a", "failed", 1.0, "it said other-one; postgres://a:b@c"))
    assert log.path.read_text() == "x (removed) y\nPGPASSWORD=(removed)\nz (removed)"
    begun, ended = journal.entries()
    assert begun["command"] == "PGPASSWORD=(removed) psql; : other-one"
    assert ended["reason"] == "it said (removed); postgres://a:(removed)@c"


def test_oldest_logs_are_removed(tmp_path):
    folder = tmp_path / "logs"
    folder.mkdir()
    for number in range(MAX_LOGS + 5):
        (folder / f"20250101-{number:06}-a.log").touch()
    with Journal(tmp_path).log("a") as log:
        kept = sorted(folder.iterdir())
    assert len(kept) == MAX_LOGS
    assert (kept[0].name, kept[-1]) == ("20250101-000006-a.log", log.path)


def test_unwritable_folder_is_ignored(tmp_path):
    (tmp_path / "file").write_text("")
    journal = Journal(tmp_path / "file")
    journal.append(StepStarted("a", "A"))
    with journal.log("a") as log:
        log.write("lost")
    assert (tmp_path / "file").read_text() == ""


def test_buffer_keeps_both_ends():
    tail = HeadTailBuffer(half=10)
    tail.add("begin-")
    for number in range(1000):
        tail.add(f"{number},")
    text = tail.text()
    assert text.startswith("begin-0,1,")
    assert text.endswith("998,999,")
    assert "[…]" in text
    assert len(text) < 40
    short = HeadTailBuffer(half=10)
    short.add("a" * 20)
    assert short.text() == "a" * 20


def test_versions_are_written_when_they_change(tmp_path):
    journal = Journal(tmp_path)
    for patroni in ("4.1.0", "4.1.0", "4.1.1"):
        journal.record_versions(Versions("1.0", "abc", {"patroni": patroni}))
    told = [(entry["event"], entry["image"]["patroni"]) for entry in journal.cluster_file.entries()]
    assert told == [("Versions", "4.1.0"), ("Versions", "4.1.1")]
    assert list(journal.entries()) == []
