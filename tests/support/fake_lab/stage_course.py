"""A course with every kind of page, for the model of a talk."""

from tests.support.fake_lab.talk import format_command, format_lesson, format_text


def format_question(step, more=""):
    return f"""
## Ask {step}

```yaml step
id: {step}
kind: question
{more}question:
  text: Which one?
  choices:
    - {{text: This., explain: Not this.}}
    - {{text: That., explain: It is that., right: true}}
hints: [Not the first.]
```
"""


def format_report(step):
    """Return a step like a switchover, whose success only its output shows."""
    return f"""
## Do {step}

```yaml step
id: {step}
kind: command
node: pgha1
command: report {step}
checks:
  - output: {{contains: [reported]}}
    within: 0.2
```
"""


def format_setup(step, verb, program):
    return format_command(step, verb, program).replace("kind: command", "kind: lab").replace("Text.\n\n", "")


LESSONS = (
    format_lesson("intro", "", format_text("hello"), format_question("quiz")),
    format_lesson("build", "begins_with: nodes\n", format_command("install", "start", "haproxy"), format_text("built")),
    format_lesson(
        "switch",
        "needs: [build]\nend: unswitch\nremember: Switch with care.\n",
        format_command("mark", "start", "cron"),
        format_report("switchover"),
        format_setup("unswitch", "stop", "cron"),
    ),
    format_lesson(
        "crash",
        "needs: [build]\nend: clean\nremember: A crash takes time.\n",
        format_question("predict", "answered_by: measure\n"),
        format_command("kill", "start", "pgbouncer", "drill: true\nneeded_until: clean\n"),
        format_report("measure"),
        format_question("review"),
        format_setup("clean", "stop", "pgbouncer"),
    ),
    format_lesson(
        "extra",
        "needs: [build]\n",
        format_question("guess", "answered_by: test\n"),
        format_report("test"),
        format_text("bye"),
    ),
)
TALK = ("intro", "switch", "crash")
"""The planned lessons. The talk needs `build`, and can take a detour to `extra`."""
ANSWERING_PAGES = {
    "quiz": {("quiz", "result")},
    "review": {("review", "result")},
    "predict": {("measure", "result"), ("review", "result")},
    "guess": {("test", "result"), ("bye", "text")},
}
"""The pages that may reveal each answer: its own, or its experiment's and its lesson's last page."""
