"""Exports of a journal: a runbook, JSON and asciicast v3, without secrets and control characters."""

from __future__ import annotations

import json
import re
import shutil
import time
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from pghalab import cli
from pghalab.classroom.handouts import build_handout
from pghalab.cluster.models import ClusterEvent
from pghalab.course.events import (
    CommandEnded,
    CommandStarted,
    OutputCompared,
    StepEnded,
    StepStarted,
    StepStateChanged,
)
from pghalab.course.journal import Journal
from pghalab.course.journal.export import to_json_export
from pghalab.course.journal.journal import Answered, LabCommandRan, Versions
from pghalab.course.journal.reader import OUTPUT_PART_BYTES, read_journal
from pghalab.course.journal.recordings import to_asciicast
from pghalab.course.journal.runbook import code_block, escape_markdown, inline_code, to_markdown
from pghalab.course.progress.progress import Progress, Record
from pghalab.course.run import Run
from pghalab.course.steps import AS_POSTGRES
from pghalab.course.templating import LabNames
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import default_settings, save_settings
from pghalab.lab.types import CommandResult, LabError
from tests.support.cluster.recorded_states import moment
from tests.support.course.asciicast import require_asciicast
from tests.support.course.journal_entries import COURSE, HOSTILE, OWN, START, check, ran, read_runs, select, typed
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.updates import apply
from tests.support.paths import RECORDINGS


class Clock:
    def __init__(self, monkeypatch):
        self.now = time.mktime((2026, 3, 1, 14, 0, 0, 0, 0, -1))
        monkeypatch.setattr(time, "time", lambda: self.now)


@pytest.fixture
def clock(monkeypatch):
    return Clock(monkeypatch)


def test_command_record_has_its_results(journal, clock):
    ran(journal, START.id, "start etcd", "started\n", checks=(check("runs as postgres"),))
    journal.append(StepStarted("etcd-status", "A step that was done already"))
    journal.append(StepEnded("etcd-status", "already", 0.1))
    clock.now += 60
    command = COURSE.step("etcd-write").kind.target.command
    typed(journal, "etcd-write", command, StepStateChanged("etcd-write", "done", (check("listed"),)))
    journal.append(OutputCompared("etcd-write", False, "1 line differs", ("expected `a`, printed `b`",)))
    journal.append(Answered("etcd-question-format", 1, True))
    journal.append(LabCommandRan("Restart", False, 4.0))
    first, already, second = (entry for entry in select(journal).entries if isinstance(entry, Run))
    assert (already.step, already.outcome, already.command) == ("etcd-status", "already", "")
    assert (first.command, first.how, first.status, first.outcome) == ("start etcd", "exited", 0, "done")
    assert first.results == (check("runs as postgres"),) and not first.typed
    assert (second.command, second.typed, second.node, second.user) == (command, True, "pgha2", "root")
    assert (second.outcome, second.results, second.summary) == ("done", (check("listed"),), "1 line differs")
    assert second.at == clock.now - 3.0, "it is select of when it has ended"
    kinds = [type(one).__name__ for one in read_journal(journal, shipped_course()).entries]
    assert kinds == ["Run"] * 3 + ["GivenAnswer", "LabCommandRun"]


def test_parallel_and_interrupted_runs_are_kept_apart(journal):
    for event in (
        StepStarted("a", ""),
        StepStarted("b", ""),
        CommandStarted("a", "pgha1", "postgres", "one", Path("a.log")),
        CommandStarted("b", "pgha2", "postgres", "two", Path("b.log")),
        CommandEnded("b", CommandResult("exited", 1, 1.0)),
        CommandEnded("a", CommandResult("exited", 0, 1.0)),
        StepEnded("a", "done", 1.0),
        CommandStarted("c", "pgha3", "postgres", "three", Path("c.log")),
    ):
        journal.append(event)
    found = {act.command: (act.step, act.status, act.outcome, act.how) for act in read_runs(journal)}
    assert found == {
        "one": ("a", 0, "done", "exited"),
        "two": ("b", 1, None, "exited"),
        "three": ("c", None, None, None),
    }


@pytest.mark.parametrize(
    "line",
    [
        "{}",
        "[]",
        "null",
        '{"at": 1}',
        '{"at": "x", "event": "StepStarted", "step": "a"}',
        '{"at": true}',
        '{"at": 1, "event": "CommandStarted", "step": 1}',
        '{"at": 1, "event": "CommandStarted", "step": {}}',
        '{"at": 1, "event": "CommandStarted", "step": "a", "command": ["x"]}',
        '{"at": 1, "event": "StepEnded", "step": []}',
        '{"at": 1, "event": "CommandEnded", "step": "", "ended": 3}',
        '{"at": 1, "event": "ChecksSeen", "step": "a", "results": [{"check": 3}]}',
        '{"at": 1, "event": "Answered", "step": "a", "choice": "b"}',
        '{"at": 1, "event": "FromTheFuture", "x": []}',
        '{"at": 1, "event": "CommandSta',
        "\x00\x01",
    ],
)
def test_invalid_entries_are_ignored(line, journal):
    journal.append(StepStarted("a", ""))
    for path in (journal.commands_file.path, journal.cluster_file.path):
        with path.open("a") as file:
            file.write(line + "\n")
    ran(journal, "b", "ls")
    assert "ls" in [act.command for act in read_runs(journal)]
    for writer in (to_markdown, to_json_export, to_asciicast):
        assert "".join(writer(select(journal)))


def test_only_logs_of_the_journal_are_read(journal, tmp_path):
    (tmp_path / "elsewhere.log").write_text("not yours")
    journal.append(StepStarted("a", ""))
    journal.append(CommandStarted("a", "pgha1", "root", "ls", tmp_path / "elsewhere.log"))
    journal.append(StepEnded("a", "done", 1.0))
    found = select(journal)
    (act,) = found.commands
    assert found.output(act) == ""
    ran(journal, "b", "ls", "mine\n")
    moved = journal.folder.rename(tmp_path / "moved")
    found = select(Journal(moved, read_only=True))
    assert [found.output(act) for act in found.commands] == ["", "mine"]


def test_middle_of_a_long_output_is_omitted(journal):
    ran(journal, "a", "seq", "first line\n" + "x" * 100 + "\n" + "y\n" * 2 * OUTPUT_PART_BYTES + "last line\n")
    found = select(journal)
    text = found.output(found.commands[0])
    assert text.startswith("first line\n") and text.endswith("\nlast line") and len(text) < 2 * OUTPUT_PART_BYTES + 100
    assert re.search(r"\[… \d+ bytes omitted …\]", text)
    assert len("".join(to_markdown(found))) < 3000 and "lines omitted" in "".join(to_markdown(found))


def recreate_nodes(journal, clock, old_system_id, new_system_id):
    """Record a command, the removal and creation of the nodes, and another command."""
    ran(journal, "a", "old command")
    clock.now += 10
    nodes = moment("read-only").nodes
    for container, system_id in (("running", old_system_id), ("absent", old_system_id), ("running", new_system_id)):
        rows = tuple(replace(row, container=container, system_id=system_id) for row in nodes.value)
        journal.record(*apply(("nodes", replace(nodes, value=rows))))
        clock.now += 10
    ran(journal, "b", "new command")


def test_commands_stay_if_nodes_are_recreated_with_their_data(journal, clock):
    recreate_nodes(journal, clock, "7001", "7001")
    assert [act.command for act in select(journal).commands] == ["old command", "new command"]


@pytest.mark.parametrize("new_system_id", ["7002", ""])
def test_commands_on_earlier_nodes_are_left_out(journal, clock, new_system_id):
    recreate_nodes(journal, clock, "7001", new_system_id)
    found = select(journal)
    assert ([act.command for act in found.commands], found.before) == (["new command"], 1)
    assert "1 command on earlier nodes" in "".join(to_markdown(found))
    assert "rebuild this cluster" in " ".join("".join(to_markdown(found)).split())
    assert [act.command for act in select(journal, whole=True).commands] == ["old command", "new command"]


def test_selection_by_lesson_or_time(journal, clock):
    def between(since="", until=""):
        return [
            getattr(one, "command", getattr(one, "text", ""))
            for one in select(journal, since=since, until=until).entries
        ]

    for name in ("etcd-config", "etcd-start", "patroni-config"):
        lesson = next(one for one in COURSE.lessons if one.id == name)
        step = next(step.id for step in lesson.steps if step.kind.acts)
        ran(journal, step, name)
        clock.now += 30
        journal.record(*apply(("event", ClusterEvent(clock.now, "etcd", f"after {name}", True))))
        clock.now += 3570
    assert between("etcd-start", "etcd-start") == ["etcd-start"]
    assert between("etcd-start") == ["etcd-start", "after etcd-start", "patroni-config"]
    assert between("", "8") == ["etcd-config", "after etcd-config", "etcd-start"]
    assert between("15:00") == [*between("etcd-start"), "after patroni-config"]
    assert between("", "2026-03-01 14:59")[-1] == "after etcd-config"
    assert len(between("2026-03-01", "2026-03-01")) == len(between("20260301", "20260301")) == 6
    assert between("2026-03-02") == []
    assert between("17") == []
    with pytest.raises(LabError, match="not a lesson or a time"):
        between("nonsense")


@pytest.mark.parametrize(
    ("until", "commands"),
    [
        ("2026-03-01 15:05:09", 0),
        ("2026-03-01 15:05:10", 1),
        ("2026-03-01T15:05:10", 1),
        ("20260301T150510", 1),
        ("2026-03-01 15:05", 2),
        ("20260301T1505", 2),
        ("15:05", 2),
        ("2026-03-01 15", 3),
        ("2026-03-01", 4),
    ],
)
def test_end_time_includes_its_last_unit(journal, clock, until, commands):
    for time_of_day in ("15:05:10.5", "15:05:40", "15:30:00", "17:00:00"):
        clock.now = datetime.fromisoformat(f"2026-03-01 {time_of_day}").timestamp()
        ran(journal, START.id, "date")
    assert len(select(journal, until=until).commands) == commands


# Markdown


def test_runbook_has_commands_outputs_and_checks(journal, clock):
    journal.record_versions(Versions("1.2", "abcdef", {"postgresql": "17.5", "patroni": "4.1.0"}))
    ran(journal, START.id, "nohup etcd &", "[1] 17\n", checks=(check("runs as postgres"), check("no", ok=False)))
    journal.append(OutputCompared(START.id, True, "as expected"))
    clock.now += 1
    journal.record(*apply(("event", ClusterEvent(clock.now, "quorum", "etcd lost its quorum", False))))
    clock.now += 1
    ran(journal, "leader-start", "a; b", outcome="failed", status=3)
    clock.now += 10
    typed(journal, "", "ls -l")
    journal.append(LabCommandRan("Restart", True, 4.0))
    text = "".join(to_markdown(select(journal)))
    assert text.startswith("# Runbook of lab pgha\n\nFrom 2026-03-01 14:00:00 to 14:00:12")
    assert "| postgresql | 17.5 |" in text and "| pghalab | 1.2 |" in text
    lesson = COURSE.lesson_of(START.id)
    assert f"## {lesson.number} {lesson.title}\n\n### {START.title}\n\n" in text
    assert "As `postgres` on `pgha1`, at 14:00:00:\n\n```sh\nnohup etcd &\n```\n" in text
    assert "```text\n[1] 17\n```" in text
    assert "- ✓ pgha1: etcd runs as postgres: runs as postgres\n- ✗ pgha1: etcd runs as postgres: no\n" in text
    assert "14:00:01 **!** etcd lost its quorum" in text
    assert "Exit status 3 after 1.5 s. Step failed: it is not so." in text
    assert "## Outside the lessons\n\n### Commands\n\nAs `root` on `pgha2`, at 14:00:09, typed:" in text
    assert "Ran “Restart”." in text


def test_runbook_keeps_the_title_that_a_step_had(journal):
    ran(journal, "switchover-pgha1", "patronictl switchover", title="Switch over by hand")
    assert "### Switch over by hand\n" in "".join(to_markdown(select(journal)))


def test_runbook_marks_commands_that_name_the_leader(journal):
    ran(journal, "leader-list", "patronictl list")
    assert "Replace them if the roles" not in "".join(to_markdown(select(journal)))
    ran(journal, "switchover-pgha2", "patronictl switchover --candidate pgha3")
    assert "".join(to_markdown(select(journal))).count("Replace them if the roles") == 1


def test_runbook_uses_the_names_of_the_lab(journal):
    step = next(step for step in COURSE.steps if "pgha2" in step.title)
    ran(journal, step.id, "ls", node="lab2")
    text = "".join(to_markdown(select(journal, names=LabNames("lab", "192.168.60"))))
    assert step.title.replace("pgha2", "lab2") in text and "pgha2" not in text


def test_markdown_is_escaped():
    assert code_block("a\n```\nb\n`````", "sh") == "``````sh\na\n```\nb\n`````\n``````\n"
    assert inline_code("a`b") == "``a`b``" and inline_code("`a") == "`` `a ``"
    assert escape_markdown("a_b <script> [x](y) | `c` #") == r"a\_b \<script\> \[x\](y) \| \`c\` \#"


# asciicast v3, by https://docs.asciinema.org/manual/asciicast/v3/


def test_terminal_recording_follows_the_specification(journal, clock):
    ran(journal, START.id, "etcd \\\n  --x", "started\nwell\n", checks=(check("runs"),))
    ran(journal, "patroni-start", "ls", "a b\n")
    clock.now += 10
    typed(journal, "", "uptime")
    text = "".join(to_asciicast(select(journal)))
    events = require_asciicast(text)
    lesson = COURSE.lesson_of(START.id)
    markers = [data for _, name, data in events if name == "m"]
    assert markers == [f"{lesson.number} {lesson.title} › {START.title}", "patroni-start", "a command"]
    shown = "".join(data for _, name, data in events if name == "o")
    assert (
        "postgres@pgha1:~$ etcd \\\r\n>   --x\r\nstarted\r\nwell\r\n# ✓ pgha1: etcd runs as postgres: runs\r\n" in shown
    )
    assert "root@pgha2:~$ uptime\r\ntyped\r\n" in shown
    assert re.search(r"(?<!\r)\n|\r(?!\n)", shown) is None
    assert "".join(to_asciicast(select(journal))) == text, "the same journal makes the same recording"


# All of them


def test_json_export(journal):
    journal.record_versions(Versions("1.2", "abcdef", {"patroni": "4.1.0"}))
    ran(journal, START.id, "start etcd", "started\n", checks=(check("runs"),))
    journal.append(Answered("etcd-question-format", 1, True))
    found = json.loads("".join(to_json_export(select(journal))))
    assert (found["format"], found["version"], found["lab"]) == ("pghalab-journal", 1, "pgha")
    assert found["versions"]["image"] == {"patroni": "4.1.0"}
    act, answer = found["told"]
    assert (act["what"], act["lesson"], act["step"], act["command"]) == ("act", "etcd-start", START.id, "start etcd")
    assert (act["output"], act["well"], act["results"][0]["saw"]) == ("started", True, "runs")
    assert (answer["what"], answer["choice"], answer["right"]) == ("answer", 1, True)


@pytest.mark.parametrize("writer", [to_markdown, to_json_export, to_asciicast])
def test_export_has_no_secret_and_no_control_character(writer, journal):
    secret = f"PGPASSWORD={OWN} x; password=hunter2; postgres://a:hunter2@b"
    # As an older pghalab wrote it, which removed nothing.
    (journal.folder / "logs").mkdir(parents=True)
    log = journal.folder / "logs" / "20260101-000000-a.log"
    log.write_text(f"{HOSTILE}\n{secret}\n-----BEGIN PRIVATE KEY-----\nMIIEvQabc\n-----END PRIVATE KEY-----\n")
    lines: list[dict[str, Any]] = [
        {"event": "StepStarted", "step": "a\x1b[2J", "title": HOSTILE},
        {
            "event": "CommandStarted",
            "step": "a\x1b[2J",
            "node": "pgha1\n# x",
            "user": "ro`ot",
            "command": f"{HOSTILE}\n{secret}",
            "log": str(log),
        },
        {
            "event": "ChecksSeen",
            "step": "a\x1b[2J",
            "results": [{"check": HOSTILE, "ok": True, "saw": secret, "wanted": HOSTILE, "node": HOSTILE}],
            "final": True,
        },
        {"event": "Compared", "step": "a\x1b[2J", "fits": True, "summary": f"{HOSTILE} {secret}", "misfits": [secret]},
        {
            "event": "StepEnded",
            "step": "a\x1b[2J",
            "outcome": "failed",
            "seconds": 1.0,
            "reason": f"{HOSTILE} {secret}",
        },
        {"event": "VerbRan", "title": f"{HOSTILE} {secret}", "well": True, "seconds": 1.0},
    ]
    journal.commands_file.path.write_text("".join(json.dumps({"at": 1.0, **line}) + "\n" for line in lines))
    happened = {"at": 1.0, "event": "Happened", "kind": "etcd", "text": f"{HOSTILE} {secret}", "good": True}
    versions = {"at": 1.0, "event": "Versions", "pghalab": HOSTILE, "course": secret, "image": {HOSTILE: secret}}
    journal.cluster_file.path.write_text("".join(json.dumps(one) + "\n" for one in (happened, versions)))
    text = "".join(writer(select(journal)))
    assert OWN not in text and "hunter2" not in text and "MIIEvQ" not in text and "(removed)" in text
    shown = json.dumps(json.loads(text)) if writer is to_json_export else text
    if writer is to_markdown:
        assert re.search(r"[^\n\x20-\x7e\u00a0-\uffff]", shown) is None and "\u202e" not in shown
    else:
        strings = re.findall(r'"((?:[^"\\]|\\.)*)"', shown)
        raw = "".join(json.loads(f'"{one}"') for one in strings).replace("\r\n", "").replace("\n", "")
        assert raw.isprintable(), [char for char in raw if not char.isprintable()]
    if writer is to_asciicast:
        require_asciicast(text)


# The command


@pytest.fixture
def lab(tmp_path, monkeypatch, journal):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    save_settings(replace(default_settings("pgha"), password=OWN))
    assert journal.folder == lab_folder("pgha") / "journal"
    return tmp_path


def test_journal_command_shows_folder_and_size(lab, journal, capsys):
    assert cli.main(["journal"]) == 0
    assert "has no journal yet" in capsys.readouterr().out
    ran(journal, START.id, "start etcd", "x" * 1000)
    assert cli.main(["journal"]) == 0
    shown = capsys.readouterr().out
    assert str(journal.folder) in shown and "1.0 kB in 1 outputs" in shown
    assert f"since {time.strftime('%Y-%m-%d')}" in shown and "90 days" in shown
    assert cli.main(["journal", "--format", "md"]) == 1
    assert "needs `export`" in capsys.readouterr().err


def test_journal_command_exports(lab, journal, capsys):
    assert cli.main(["journal", "export"]) == 1
    assert "has nothing to export.\nRun a step" in capsys.readouterr().err
    ran(journal, START.id, f"PGPASSWORD={OWN} start etcd", "started\n")
    before = sorted(path for path in lab.rglob("*"))
    assert cli.main(["journal", "export"]) == 0
    shown = capsys.readouterr().out
    assert "```sh\nPGPASSWORD=(removed) start etcd\n```" in shown
    assert sorted(path for path in lab.rglob("*")) == before, "an export changes nothing"
    file = lab / "run.cast"
    assert cli.main(["journal", "export", "--format", "cast", str(file)]) == 0
    require_asciicast(file.read_text())
    assert file.stat().st_mode & 0o777 == 0o600
    assert cli.main(["journal", "export", "--format", "json", str(file)]) == 1
    assert "exists" in capsys.readouterr().err
    assert cli.main(["journal", "export", "--format", "json", "--force", str(file)]) == 0
    assert json.loads(file.read_text())["lab"] == "pgha"
    assert cli.main(["journal", "export", "--from", "yesteryear"]) == 1
    assert "not a lesson or a time" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("is_read", "options", "is_included"),
    [
        (True, [], True),
        (False, [], False),
        (True, ["--from", "1", "--to", "8"], True),
        (True, ["--from", "2"], False),
        (True, ["--from", "2001-01-01"], False),
    ],
)
def test_handout_has_a_lesson_of_only_text_that_was_read(lab, journal, capsys, is_read, options, is_included):
    progress = Progress(lab_folder("pgha") / "progress.json")
    progress.put_back("welcome-plan", Record(done=is_read, read=is_read, at=1.0))
    progress.save()
    ran(journal, START.id, "start etcd")
    assert cli.main(["journal", "export", "--format", "html", *options]) == 0
    assert ("Meet the five nodes" in capsys.readouterr().out) is is_included
    assert ("Meet the five nodes" in build_handout("pgha")) is is_read


def runbook(journal, **how):
    return "".join(to_markdown(select(journal, **how)))


def test_presentation_of_the_release(journal):
    """Later steps restart etcd on the same nodes, and change the results of earlier checks."""
    journal.folder.mkdir(parents=True)
    shutil.copy(RECORDINGS / "release-1" / "presentation.jsonl", journal.commands_file.path)
    text = runbook(journal)
    assert "✗" not in text and text.count("✓") == 10
    assert re.findall("### (.*)", text) == [
        "Run the script on pgha5",
        "Stop two members",
        "Your turn: bring them back",
    ]
    assert "None" not in text and "Finished after 4.9 s." in text
    assert "is missing" not in text and "to be done" not in text
    assert AS_POSTGRES not in text.partition("## ")[2]


def test_checks_of_a_step_that_the_course_has_lost_stay(journal):
    typed(journal, "removed", "ls", StepStateChanged("removed", "done", (check("runs"),)))
    assert [(run.command, run.outcome) for run in select(journal).entries] == [("ls", None), ("", "done")]


def test_pasted_lines_keep_their_order(journal, clock):
    for command, seconds in (("first", 0.001), ("second", 0.004)):
        journal.append(CommandStarted(START.id, "pgha1", "postgres", command, journal.folder, typed=True))
        journal.append(CommandEnded(START.id, CommandResult("exited", 0, seconds)))
    assert [run.command for run in select(journal).commands] == ["first", "second"]


def test_later_changes_are_no_result_of_a_step(journal):
    typed(journal, START.id, "etcd &", StepStateChanged(START.id, "done", (check("runs"),)))
    for state in ("broken", "past", "todo"):
        journal.append(StepStateChanged(START.id, state, (check("not running", ok=False),)))
    text = runbook(journal)
    assert "✓ pgha1: etcd runs as postgres: runs" in text and "✗" not in text


def test_typed_command_beside_an_interrupted_run(journal):
    """A crash left the run without an end; the end that follows belongs to the typed command."""
    journal.append(CommandStarted(START.id, "pgha1", "postgres", "first", journal.folder))
    typed(journal, START.id, "second")
    first, second = sorted(select(journal).commands, key=lambda act: act.command)
    assert (first.how, second.how, second.status) == (None, "exited", 0)


def test_repeated_step_has_a_heading_of_its_own(journal, monkeypatch):
    for number, step in enumerate((START.id, START.id, "etcd-status", START.id)):
        monkeypatch.setattr("time.time", lambda at=1000.0 + number: at)
        ran(journal, step, "ls")
    headings = re.findall("### (.*)", runbook(journal))
    assert headings[0] == START.title and headings[2] == f"{START.title} (again)" and len(headings) == 3


def test_restore_is_named(journal):
    ran(journal, START.id, "ls")
    journal.append(LabCommandRan("Restore before-failover", True, 9.0))
    assert "Restored the snapshot “before-failover”." in runbook(journal)


def test_rehearsal_is_left_out_unless_asked_for(journal):
    ran(journal, START.id, "shown")
    journal.rehearsal = True
    ran(journal, START.id, "rehearsed")
    text = runbook(journal)
    assert "```sh\nrehearsed\n" not in text and "1 command from rehearsals" in text
    assert "```sh\nrehearsed\n" in runbook(journal, rehearsals=True)


def test_lines_without_a_status_count_as_done(journal):
    journal.append(CommandStarted("", "pgha1", "root", "ls", journal.folder, typed=True))
    journal.append(CommandEnded("", CommandResult("exited", None, 0.1)))
    [act] = select(journal).commands
    assert act.succeeded


def test_runbook_moves_only_lookups_to_the_end(journal):
    changes = ("ls || rm x", "cat a > b", "PGHOST=pgha2", "echo 'open")
    for command in ("sudo systemctl status patroni", *changes, "cat /etc/hosts"):
        typed(journal, "switchover-history", command)
    typed(journal, "switchover-history", "patronictl history", StepStateChanged("switchover-history", "done"))
    steps, _, others = "".join(to_markdown(select(journal))).partition("## Other commands")
    assert re.findall(r"```sh\n(.*)", steps) == [*changes, "patronictl history"]
    assert re.findall(r"```sh\n(.*)", others) == ["sudo systemctl status patroni", "cat /etc/hosts"]


def test_runbook_has_identical_checks_once(journal):
    ran(journal, START.id, "start etcd", checks=(check("correct"),) * 11 + (check("other"),))
    assert "".join(to_markdown(select(journal))).count("- ✓") == 2


def test_command_reports_the_count_of_the_runbook(tmp_path, capsys):
    save_settings(default_settings("pgha"))
    journal = Journal(lab_folder("pgha") / "journal")
    ran(journal, "failover-measure", COURSE.step("failover-measure").kind.target.command)
    ran(journal, START.id, "start etcd")
    path = tmp_path / "runbook.md"
    assert cli.main(["journal", "export", str(path)]) == 0
    assert capsys.readouterr().out.endswith(": 1 command\n") and "): 1 command." in path.read_text()
