import re
import subprocess
from dataclasses import replace

import pytest

from pghalab.course.captured_values import collect_values, find_values, quote_values
from pghalab.course.parsing.file_edit_lint import check_file_change, edits_file, read_diff
from pghalab.course.templating import fill_placeholders
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.course import write_course

STEP = "id: a\nkind: {}\nnode: pgha1\ncommand: {}\nchecks: [{}]"
MAX_DIFF_COLUMNS = 65
"""A longer line is wrapped at 120x40."""
FILE_CHECK = "{path: {path: f, contains: [b]}}"
DIFF = "```diff\n-a\n+b\n```"
# A command of its own line: the program with its script, the file, and perhaps a here-document.
SED = re.compile(r"^(sed .*) (\S*/\S+)((?: <<END\n(?s:.*?)^END)?)$", re.MULTILINE)


@pytest.mark.parametrize(
    ("kind", "command", "check", "prose", "after", "words"),
    [
        ("command", "sed -i s/a/b/ f", FILE_CHECK, DIFF, "", ""),
        ("command", "sed -i s/a/b/ f", FILE_CHECK, "", DIFF, "`diff` block before"),
        ("command", "sudo sed -E -i s/a/b/ f", FILE_CHECK, "```diff\n a\n```", "", "`diff` block before"),
        ("command", "sed -i s/a/b/ f", "{output: {contains: [b]}}", DIFF, "", "not the output"),
        ("command", "sed -n 1p f", FILE_CHECK, "", "", ""),
        ("repair", "sed -Ei s/a/b/ f", FILE_CHECK, DIFF, "", "`diff` block after"),
        ("repair", "sed -i s/a/b/ f", FILE_CHECK, "", DIFF, ""),
        ("lab", "sed -i s/a/b/ f", FILE_CHECK, "", "", ""),
    ],
)
def test_change_must_be_possible_with_an_editor(tmp_path, kind, command, check, prose, after, words):
    (step,) = write_course(tmp_path, STEP.format(kind, command, check)).steps
    messages = list(check_file_change(replace(step, prose=prose, after=after)))
    assert [words in message for message in messages] == ([True] if words else [])


@pytest.mark.linux_only("the scripts of the nodes", gnu=True)
@pytest.mark.parametrize("step", filter(edits_file, shipped_course().steps), ids=lambda step: step.id)
def test_sed_makes_the_shown_change(tmp_path, step):
    values = collect_values(shipped_course(), lambda keeping: find_values(keeping, keeping.expect))
    diff = [fill_placeholders(line, values) for line in read_diff(step)]
    assert {line[:1] for line in diff} <= {" ", "-", "+", ""}
    assert max(map(len, diff)) <= MAX_DIFF_COLUMNS
    old, new = ("".join(f"{line[1:]}\n" for line in diff if not line.startswith(other)) for other in "+-")
    edits = SED.findall(fill_placeholders(step.kind.target.command, quote_values(values)))
    assert len({path for _, path, _ in edits}) == 1, "a step changes one file"
    file = tmp_path / "file"
    file.write_text(old, encoding="utf-8")
    for program, _, document in edits:
        subprocess.run(["bash", "-c", f"{program} file{document}"], cwd=tmp_path, check=True)
    assert file.read_text(encoding="utf-8") == new != old
