"""Recording an output changes that output, and nothing else in the author's file."""

import pytest

from pghalab.course.authoring.lesson_editor import write_expected_output
from pghalab.course.parsing.lesson_file import load_lesson

LESSON = """---
id: kernel
title: Kernel
credit: Me
---
<!-- The solution is 42. -->

## Ask

```yaml step
ID: "kernel-ask"
kind: command
node: pgha1
command: echo new
Expect: old
# Agreed with the auditors.
No_check: It prints.
Hints: [Think of the host.]
```

<!--
## Delete everything

```yaml step
id: kernel-rm
kind: command
node: pgha1
command: echo deleted
expect: deleted
no_check: It prints.
```
-->
"""


@pytest.mark.parametrize(
    ("encoding", "newline"), [("utf-8", "\n"), ("utf-8", "\r\n"), ("utf-8-sig", "\n"), ("utf-8-sig", "\r\n")]
)
def test_only_the_output_changes(tmp_path, encoding, newline):
    path = tmp_path / "01-kernel.md"
    path.write_bytes(LESSON.replace("\n", newline).encode(encoding))
    write_expected_output(path, "kernel-ask", "new\n  lines")
    written = path.read_bytes()
    expected = LESSON.replace("Expect: old\n", "expect: |2\n  new\n    lines\n").replace("\n", newline)
    assert written == expected.encode(encoding)
    assert load_lesson(path).steps[0].expect == "new\n  lines"


def test_indented_block_keeps_its_indentation(tmp_path):
    path = tmp_path / "01-kernel.md"
    text = LESSON.replace("Expect: old", "Expect: |\n  old\n\n  text\n")
    block = text[text.index("ID:") : text.index("```\n\n<!--")]
    path.write_text(text.replace(block, "".join(f"  {line}".rstrip() + "\n" for line in block.splitlines())))
    write_expected_output(path, "kernel-ask", "new")
    assert "  expect: |2\n    new\n\n  # Agreed" in path.read_text()
    assert load_lesson(path).steps[0].expect == "new"


def test_comments_are_no_part_of_a_lesson(tmp_path):
    """An author who takes a step out for this year must not run it."""
    path = tmp_path / "01-kernel.md"
    path.write_text(LESSON)
    lesson = load_lesson(path)
    assert [step.id for step in lesson.steps] == ["kernel-ask"]
    assert "42" not in lesson.intro and "Delete" not in lesson.steps[0].after


def test_code_keeps_its_comments(tmp_path):
    path = tmp_path / "01-kernel.md"
    path.write_text(LESSON.replace("## Ask\n", "## Ask\n\nWrite `<!-- x -->` there.\n\n```html\n<!-- y -->\n```\n"))
    assert "`<!-- x -->`" in load_lesson(path).steps[0].prose and "<!-- y -->" in load_lesson(path).steps[0].prose
