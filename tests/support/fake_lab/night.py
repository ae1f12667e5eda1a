"""A night on a lab in memory, without a screen."""

import asyncio

from pghalab.course.parsing.loader import load_course
from pghalab.course.running.runner import Runner
from pghalab.lab.host.paths import state_dir
from pghalab.lab.types import CommandResult, Output
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.night import list_nights
from pghalab.oncall.phases import play
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.sources import FakeSources, cluster_of_three
from tests.support.fake_lab.wired import Wired

FRONT = """---
id: dark
title: It is dark
moments:
  'patronictl.* list': Here you could see that pgha1 leads.
marks:
  - command: {on: pgha4, command: is-safe, prints: "yes"}
    text: pgha2 has every order.
still_broken:
  - command: {on: pgha4, command: is-empty, prints: "yes", must_run: true, words: the backup}
    text: The backup is empty.
---
"""
STEP = """## The {0}

```yaml step
id: {0}
kind: command
node: pgha4
command: night {0}
hints: [Look., Think., Type.]
checks:
  - output: {{contains: [{1}]}}
    within: 0.1
```
"""
GOOD = {
    "prepare": "ready",
    "begin": "begun",
    "solution": "solved",
    "ending": "sells",
    "count": "0 orders lost",
}
NIGHT = FRONT + "\n".join(STEP.format(*pair) for pair in GOOD.items())


def load(folder, text=NIGHT):
    (folder / "course.yaml").write_text("id: acme\ntitle: Ours\ncredit: Acme\n")
    (folder / "01-dark.md").write_text(text)
    return load_course(folder)


class Game:
    """A night whose steps print `prints` and end with `statuses`."""

    def __init__(self, folder, monkeypatch):
        self.prints = dict(GOOD)
        self.statuses = {}
        self.ran = []
        lab = FakeLab()
        self.sources = FakeSources()
        cluster_of_three(lab, self.sources)
        Wired(lab, self.sources, monkeypatch)
        self.nodes = lab.nodes
        self.node = lab.nodes["pgha4"]
        self.node.script = self.run
        self.node.answers |= {"is-safe": "no", "is-empty": "no"}
        opened = Runner.open(lab, state_dir(lab.name), course=load(folder))
        self.runner = Runner(load(folder), lab, opened.progress, opened.journal, self.sources)
        (self.night,) = list_nights(self.runner.course)

    def run(self, node, command):
        name = command.removeprefix("night ")
        if name not in GOOD:
            return [CommandResult("exited", 0, 0.1)]
        self.ran.append(name)
        return [Output("stdout", f"{self.prints[name]}\n"), CommandResult("exited", self.statuses.get(name, 0), 0.1)]

    async def play(self, act=lambda attempt: asyncio.sleep(0), **options):
        return await play(self.runner, NightAttempt(self.night), act, **options)
