"""What the linter refuses in a built-in answer."""

from dataclasses import replace

import pytest

from pghalab.course.answers.read_only import is_read_only
from pghalab.course.parsing.answer_lint import check_answers
from tests.support.course.shipped import shipped_course


def lint_page(name, old, new):
    """Return the problems of the course after a change of one page."""
    course = shipped_course()
    answer = course.find_answer(name)
    assert old in answer.text
    changed = replace(answer, text=answer.text.replace(old, new, 1), source=answer.source.replace(old, new, 1))
    answers = tuple(changed if other is answer else other for other in course.answers)
    return [problem.message for problem in check_answers(replace(course, answers=answers))]


@pytest.mark.parametrize(
    ("name", "old", "new", "message"),
    [
        ("read-only", "patronictl list", "patronictl resume", "only a page with `kind: procedure`"),
        ("read-only", "If there is one,", "Run `systemctl start etcd`.", "a change belongs in a block"),
        ("read-only", "ask no-leader", "ask nowhere", "no answer `nowhere`"),
        ("read-only", "If there is one,", "**Danger:** Late.", "a warning must come before"),
        ("read-only", "patronictl list", "grep x UNKNOWN", "declare `UNKNOWN`"),
        ("read-only", "patronictl list", 'grep "$NEW" x', "does not set the variable `NEW`"),
        ("read-only", "patronictl list", f"grep {'x' * 70}", "may have 74 characters"),
        ("read-only", "If there is one,", "{{command failover-list}}\n", "not proven on the reader's cluster"),
        ("reinit", "## Save first", "## Before", "needs these headings"),
        ("reinit", "```sh\npatronictl list", "```sh\npatronictl pause", "belongs under `The change`"),
        ("reinit", "Otherwise, save", "Save", "a sentence with “Otherwise”"),
        ("reinit", "--wait", "--force", "skips the program's own confirmation"),
        ("reinit", "patronictl reinit CLUSTER REPLICA --wait", "cat > /etc/x.conf", "can overwrite a file"),
        ("reinit", "patronictl reinit CLUSTER REPLICA --wait", "sed -i s/a/b/ x", "can overwrite a file"),
        ("passwords", "mkdir -m 700 SAVE_DIR &&", "mkdir -p SAVE_DIR &&", "can overwrite a file"),
    ],
)
def test_unsafe_page_is_refused(name, old, new, message):
    (problem,) = lint_page(name, old, new)
    assert message in problem


def test_twenty_first_procedure_is_refused():
    course = shipped_course()
    more = (course.find_answer("switchover"),) * (21 - sum(answer.is_procedure for answer in course.answers))
    (problem,) = check_answers(replace(course, answers=course.answers + more))
    assert problem.message == "the course may have 20 procedures"


@pytest.mark.parametrize(
    "command",
    [
        "patronictl list && patronictl pause",
        "patronictl list\nrm x",
        "patronictl list > list.txt",
        "patronictl list | tee list.txt",
        "grep x $(rm x)",
        "grep -f <(rm x) y",
        "etcdctl alarm disarm",
        "curl -ksS -XPOST API_URL/restart",
        "sed -n -i 1p x",
        "journalctl -u patroni --vacuum-time=1s",
        "psql -c checkpoint",
        "psql -c 'select 1' -c 'drop table x'",
        "psql -c 'select 1; drop table x'",
        "psql -c 'select * into y from x'",
        "psql -Atc 'select pg_promote()'",
        "psql -Atc 'select pg_promote ()'",
        "psql -f x.sql",
    ],
)
def test_change_is_not_taken_for_reading(command):
    assert not is_read_only(command)
