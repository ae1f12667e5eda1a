"""A lesson with a prediction, its experiment and a conclusion."""

from pghalab.lab.types import CommandResult, Output
from tests.support.substitution import substitute

RULE = "A failover waits for the lease of the old leader."
URL = "https://example.org/docs/17/warm-standby.html#SYNCHRONOUS-REPLICATION-AND-ITS-LONG-ANCHOR"
WITHHELD = "The step “Measure the outage” will show the answer."
NOTED = f"Your prediction is noted. {WITHHELD}"
REPORT = "confirmed rows  411\nlost rows       0\nlongest gap     27.2 s\n"
DEFINITION = """\
id: own
title: Ours
credit: Test of pghalab
failures:
  The leader crashes: {measured_by: measure, setting: ttl}
"""
LAST_PAGE = """
## At work

Plan for this outage.
"""
LESSON = f"""\
---
id: crash
title: A crash
remember: {RULE}
manual: {URL}
---
## Predict the outage

```yaml step
id: predict
kind: question
answered_by: measure
question:
  text: How long will it take?
  choices:
    - {{text: A moment., explain: A dead leader keeps its key.}}
    - {{text: Half a minute., explain: That is the lease., right: true}}
hints: [It is not a moment.]
notes: "Asked: Why so long? Because of the lease."
```

## Measure the outage

```yaml step
id: measure
kind: command
node: pgha1
command: writer report
expect: longest gap     99.9 s
checks:
  - output: {{contains: [longest]}}
    within: 0.1
```
{LAST_PAGE}"""
ANSWER = "That is the lease."


def write_experiment(folder, changes=None):
    """Write the course into a new folder, and return the folder."""
    folder.mkdir()
    (folder / "course.yaml").write_text(DEFINITION, encoding="utf-8")
    (folder / "01-crash.md").write_text(substitute(LESSON, changes or {}), encoding="utf-8")
    return folder


def print_report(node, command):
    return [Output("stdout", REPORT), CommandResult("exited", 0, 0.1)]
