"""`pghalab ask`."""

import io
import json
import os
import subprocess
import sys

import pytest

from pghalab import cli
from tests.support.course.shipped import shipped_course

NORMAL = "INFO: no action. I am (db1), the leader with the lock\n"


def test_best_answer_is_printed_without_an_engine_or_a_state_folder(tmp_path):
    environment = {**os.environ, "PGHALAB_STATE_DIR": str(tmp_path / "state"), "DOCKER_HOST": f"unix://{tmp_path}/no"}
    command = [sys.executable, "-m", "pghalab", "ask", "pg_wal fills the disk"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=True, timeout=120)
    page, _, others = done.stdout.partition("See also, with `pghalab ask NAME`:")
    assert page.startswith("**Why does pg_wal fill the disk") and "This is only the closest answer" in page
    assert "Practise: lesson 35" in page
    assert len(others.strip().splitlines()) == 4 and list(tmp_path.iterdir()) == []


def test_json_has_the_answers_with_their_lessons(capsys):
    assert cli.main(["ask", "--json", "pg_rewind", "fails"]) == 0
    printed = json.loads(capsys.readouterr().out)
    best, _, _ = printed["answers"]
    assert (best["question"], best["lesson"]) == ("What if pg_rewind fails?", 34)
    assert "pghalab ask reinit" in best["text"] and (printed["exact"], printed["unknown_words"]) == (False, [])


def test_subject_outside_the_course_has_no_lesson(capsys):
    assert cli.main(["ask", "--json", "callback"]) == 0
    best = json.loads(capsys.readouterr().out)["answers"][0]
    assert best["lesson"] is None and "does not practise" in best["text"] and "https://" in best["text"]


@pytest.mark.parametrize("question", ["Patroni with Citus", "how do I", "\x1b[2J"])
def test_question_without_an_answer_fails(capsys, question):
    assert cli.main(["ask", question]) == 1
    printed = capsys.readouterr()
    assert not printed.out and "Try other words" in printed.err and "\x1b" not in printed.err
    assert cli.main(["ask", "--json", question]) == 1
    assert json.loads(capsys.readouterr().out)["answers"] == []


def test_unknown_word_is_only_in_the_json_if_an_answer_matches(capsys):
    assert cli.main(["ask", "switchover with Citus"]) == 0
    assert "citus" not in capsys.readouterr().out
    assert cli.main(["ask", "--json", "switchover with Citus"]) == 0
    assert json.loads(capsys.readouterr().out)["unknown_words"] == ["citus"]


@pytest.fixture
def pipe(monkeypatch):
    return lambda data: monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data)))


@pytest.mark.parametrize(("size", "words"), [(1_000_001, "1,000,000 characters"), (5_000_000, "4 MB")])
def test_log_past_the_limit_is_refused(capsys, pipe, size, words):
    pipe(b"x" * size)
    assert cli.main(["ask"]) == 1
    assert words in capsys.readouterr().err


@pytest.mark.parametrize("encoding", ["utf-16", "latin-1"])
def test_log_in_another_encoding_is_refused(capsys, pipe, encoding):
    pipe("FATAL: Verbindung für shop abgelehnt\n".encode(encoding))
    assert cli.main(["ask"]) == 1
    assert "standard input: it is not UTF-8" in capsys.readouterr().err


@pytest.mark.parametrize("arguments", [[], ["-"]])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_whole_log_is_read_from_standard_input(capsys, pipe, arguments, encoding):
    pipe(
        (NORMAL * 500 + "LOG: archive command failed with exit code 1\r\nCRITICAL: system ID mismatch ü\x1b[2J").encode(
            encoding
        )
    )
    assert cli.main(["ask", *arguments]) == 0
    printed = capsys.readouterr().out
    assert "**Why does Patroni refuse a server" in printed and "archive-fails" in printed
    assert "closest" not in printed and "\x1b" not in printed


def test_normal_log_is_called_normal(capsys, pipe):
    pipe(NORMAL.encode() * 500)
    assert cli.main(["ask"]) == 0
    assert "This is normal." in capsys.readouterr().out


def test_question_leaves_standard_input_alone(pipe):
    pipe(b"the next line of a loop")
    assert cli.main(["ask", "ports"]) == 0
    assert sys.stdin.read() == "the next line of a loop"


def test_all_questions_are_listed_without_one(capsys, pipe):
    pipe(b"")
    assert cli.main(["ask"]) == 0
    printed = capsys.readouterr().out
    assert all(f" {answer.id} " in printed and answer.question in printed for answer in shipped_course().answers)


def test_answer_with_a_mistake_is_named(capsys, tmp_path):
    (tmp_path / "answers").mkdir()
    (tmp_path / "answers/audit.md").write_text("---\nquestion: Is the audit on?\n---\n{{command nowhere}}\n")
    (tmp_path / "course.yaml").write_text("id: acme\ntitle: Acme\nextends: builtin\n")
    assert cli.main(["ask", "--course", str(tmp_path), "pg_rewind fails"]) == 0
    assert "audit.md:4: the course has no step `nowhere` (this answer is skipped)" in capsys.readouterr().err


def test_word_that_only_a_lesson_has_is_not_unknown(capsys):
    assert cli.main(["ask", "--json", "foobar citus"]) == 1
    assert json.loads(capsys.readouterr().out)["unknown_words"] == ["citus"]


@pytest.mark.parametrize(
    "line",
    [
        "patroni.service: Main process exited, code=exited, status=203/EXEC",
        "port 5000 failed: server closed the connection unexpectedly",
        "wal_keep_size=2G failed validation",
        "cannot do SCRAM authentication: wrong password type",
        "[ALERT] (71) : proxy 'writes' has no bind directive",
    ],
)
def test_unknown_error_is_quoted_and_opens_no_page(capsys, line):
    assert cli.main(["ask", line]) == 0
    printed = capsys.readouterr().out
    assert printed.startswith(f"No answer explains this line: {line}\n") and "**" not in printed
    assert cli.main(["ask", "--json", line]) == 0
    printed = json.loads(capsys.readouterr().out)
    assert printed["answers"] and not printed["exact"]


@pytest.mark.parametrize("question", ["24", "Rolling restarts"])
def test_lesson_is_named_for_its_number_or_title(capsys, question):
    cli.main(["ask", question])
    assert "Lesson 24 is “Rolling restarts and maintenance mode”." in "".join(capsys.readouterr())
