"""Write the built-in answers into docs/reference/answers.md: `python -m tests.answer_reference`."""

import re
from itertools import groupby

from pghalab.course.answers.pages import TESTED_ON, split_page
from pghalab.course.step_lookup import find_practice_lesson
from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

PAGE = ROOT / "docs/reference/answers.md"
INTRODUCTION = """# Answers

These are the answers of the course, for your own cluster. To find one, press `/` in the console, or run \
`pghalab ask` with a question or a log. Each heading ends with the page's name, which `pghalab ask NAME` opens.

[Explanations](#explanations) only read. [Procedures](#procedures) change a cluster, after a check that confirms your \
case. Tests type all commands as printed, on the machines of `pghalab export --real`: Debian 13 with systemd, TLS and \
pgBackRest. For the procedures, that cluster also has a tablespace, a logical slot, an unlogged table and a \
hand-edited pg_hba.conf. No test covers every cluster, so rehearse on a copy of yours.

Run the commands as `postgres`, unless the text names root, and use [your own values](#placeholders) for the names in \
capitals.

<!-- Written by `python -m tests.answer_reference` from pghalab/lessons/answers. -->"""


def to_markdown():
    """Return the page, with each kind of answers in the order of their lessons."""
    course = shipped_course()

    def place(answer):
        lesson = find_practice_lesson(course, answer)
        return answer.is_procedure, lesson is None, lesson and lesson.number

    blocks = [INTRODUCTION]
    for is_procedure, answers in groupby(sorted(course.answers, key=place), key=lambda answer: answer.is_procedure):
        blocks.append("## Procedures" if is_procedure else "## Explanations")
        blocks += (format_answer(course, answer) for answer in answers)
    meanings = (f"- `{name}`: {meaning}" for name, meaning in course.definition.placeholders.items())
    return "\n\n".join([*blocks, "## Placeholders", "\n".join(meanings)]) + "\n"


def format_answer(course, answer):
    """Return a page in the style of the manual, where a paragraph is one line."""
    lesson = find_practice_lesson(course, answer)
    practice = f", lesson {lesson.number}" if lesson else ""
    text = f"### {answer.question} (`{answer.id}`{practice})\n\n"
    if answer.is_procedure:
        text += f"{TESTED_ON}\n\n"
    for part in split_page(answer.text):
        if part.kind == "heading":
            text += f"##{part.text}\n\n"
        elif part.kind == "code":
            text = f"{text.rstrip()}\n```{part.language}\n{part.text}\n```\n"
        else:
            text += re.sub(r"(?<!\n)\n *(?![\n|]|- )", " ", part.text) + "\n\n"
    return text.rstrip()


if __name__ == "__main__":
    PAGE.write_text(to_markdown(), encoding="utf-8")
