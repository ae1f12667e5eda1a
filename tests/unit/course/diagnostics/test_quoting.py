"""Other quotes than the lesson's are reported only if they change the command."""

import pytest

from pghalab.course.command_lines import split_commands
from pghalab.course.diagnostics.quoting import find_wrong_quotes
from tests.support.course.shipped import shipped_course

COURSE = shipped_course()
SWITCH = "su - postgres -c 'echo $NODELIST'"
START = COURSE.step("etcd-start-pgha2").kind.target.command


@pytest.mark.parametrize(
    ("typed", "expected", "problem", "fix"),
    [
        (SWITCH.replace("'", '"'), SWITCH, "replaces the variable", "Use single quotes"),
        (START.replace('"', ""), START, "interprets `>`", "Use double quotes"),
        ("echo '$HOME'", 'echo "$HOME"', "does not replace", "Use double quotes"),
    ],
)
def test_quotes_that_change_the_command_are_reported(typed, expected, problem, fix):
    diagnosis = find_wrong_quotes(split_commands(typed), expected, "pgha1")
    assert problem in diagnosis.problem and diagnosis.fix.startswith(fix)


@pytest.mark.parametrize("typed", [[START.replace('"', "'")], [START.replace('"', ""), START], ["ls > x"]])
def test_equivalent_corrected_or_unrelated_command_is_not_reported(typed):
    assert find_wrong_quotes(typed, START, "pgha1") is None


def test_step_of_root_does_not_blame_a_shell_of_postgres():
    steps = [step for step in COURSE.steps if "nodelist-lost" in step.diagnoses]
    assert [step.id for step in steps if step.kind.target.user == "root"] == []
