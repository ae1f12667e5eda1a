"""A reader does not see the script of a setup step, only the commands that its text quotes."""

import re

from tests.support.course.shipped import shipped_course

SHELL_BLOCK = re.compile(r"^```sh\n(.*?)^```", re.MULTILINE | re.DOTALL)


def test_quoted_commands_are_those_that_the_lab_runs():
    quoted = [
        (step, line.strip())
        for step in shipped_course().steps
        if step.kind.is_setup and not step.answers
        for block in SHELL_BLOCK.findall(step.prose)
        for line in block.splitlines()
    ]
    assert quoted
    assert [(step.id, line) for step, line in quoted if line not in step.kind.target.command] == []
