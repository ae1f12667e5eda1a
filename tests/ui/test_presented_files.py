"""A file on the projector: one that a step writes, and a long listing in a text."""

from __future__ import annotations

import re
import textwrap

import pytest

from pghalab.presenter.typing_simulator import TypingSpeed
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.fake_lab.projector import BashTerminal
from tests.support.fake_lab.shop_lesson import write_shop
from tests.support.ui.console import Console
from tests.support.ui.presentation import presentation

MEMBERS = [f"pgha{number}=http://192.168.50.1{number}:2380" for number in range(1, 6)]
ETCD = f"name: pgha5\ninitial-cluster: {','.join(MEMBERS)}\n"
DATABASE = """\
scope: pgha_patroni_cluster
namespace: pgha
name: pgha3
restapi:
  listen: 0.0.0.0:8008
  connect_address: pgha3:8008
etcd3:
  hosts: pgha1:2379,pgha2:2379,pgha3:2379,pgha4:2379,pgha5:2379
postgresql:
  listen: 0.0.0.0:5432
  connect_address: pgha3:5432
  data_dir: /pgdata/17/data
  authentication:
    superuser:
      username: postgres
      password: $password
    replication:
      username: replicator
      password: $password
"""
BOOTSTRAP = """\
bootstrap:
  dcs:
    ttl: 30
    loop_wait: 10
    postgresql:
      use_pg_rewind: true
      pg_hba:
      - local all postgres peer
      - host all all 192.168.50.0/24 scram-sha-256
      - host replication replicator 192.168.50.0/24 scram-sha-256
"""
READ_PASSWORD = "IFS=: read -r host port database user password < ~/.pgpass"
VALIDATE = "patroni --validate-config --ignore-listen-port /pgha/config/patroni.yaml"
EXPLANATION = "Patroni reads it. " * 16 + "The end."
SECTIONS = {"log": 12, "restapi": 10, "bootstrap": 19, "postgresql": 18, "tags": 5}
LISTING = "".join(
    f"{name}:\n"
    + "".join(f"  {name}_{number}: on".ljust(40) + "# a comment".ljust(37, ".") + "!\n" for number in range(keys))
    for name, keys in SECTIONS.items()
)


def write_exercise(name, text, path="/pgha/config/patroni.yaml"):
    command = f"{READ_PASSWORD}\ncat > {path} <<END\n{text}END\nchmod 600 {path}\n{VALIDATE}\n"
    return f"""
## Write {name}

Write it.

```yaml step
id: {name}
kind: repair
node: pgha3
command: |
{textwrap.indent(command, "  ")}silent: true
watch: map
checks:
  - process: {{on: [pgha3], name: haproxy}}
    goal: The file is valid
hints: [Think., Read., Write.]
notes: "Say: Which lines are new?"
```

{EXPLANATION}
"""


LESSON = f"""\
---
id: files
title: Files
minutes: 9
credit: Test of pghalab
---
## Begin

```yaml step
id: begin
kind: read
notes: "Asked: Why YAML? Patroni reads it."
```
{write_exercise("etcd", ETCD, "/pgha/config/etcd.yaml")}
{write_exercise("database", DATABASE)}
{write_exercise("bootstrap", DATABASE + BOOTSTRAP)}
## Read the listing

```yaml
{LISTING}```

```yaml step
id: listing
kind: read
```

## Look back
"""


@pytest.fixture
def console(folder, tmp_path, monkeypatch):
    monkeypatch.setenv(DISABLE_VARIABLE, "1")
    made = Console(folder, lessons=write_shop(tmp_path / "files", LESSON))

    def obeys(line):
        made.lab.nodes["pgha3"].processes["haproxy"] = "postgres"
        return ""

    monkeypatch.setattr(BashTerminal, "obeys", staticmethod(obeys))
    made.lab.nodes["pgha3"].opens = BashTerminal
    return made


async def show_solution(tester, step):
    await tester.skip_to(step)
    await tester.press("pagedown")
    await tester.wait_for("ready", step)


def list_marked_keys(text):
    return re.findall(r"\+ +(?:- )?(\w+)", text)


@pytest.mark.parametrize("size", [(100, 28), (160, 28), (200, 50)])
async def test_written_file_is_whole_before_it_runs_and_beside_its_explanation(console, size):
    words = (DATABASE + BOOTSTRAP).replace(",", " ").split()
    new_keys = re.findall(r"^[ -]*(\w+)", BOOTSTRAP, re.MULTILINE)
    async with presentation(console, size) as tester:
        await show_solution(tester, "bootstrap")
        await tester.wait_for_text(*words, READ_PASSWORD, VALIDATE, "○ The file is valid")
        assert list_marked_keys(tester.text) == new_keys
        await tester.press("pagedown")
        await tester.wait_for("result")
        await tester.wait_for_text(*words, "✓ The file is valid", "The end.")
        assert list_marked_keys(tester.text) == new_keys
        assert tester.shell.entered[0] == READ_PASSWORD and DATABASE + BOOTSTRAP in tester.shell.entered[1]
        await tester.press("pagedown")
        await tester.wait_for("text", "listing")


async def test_small_screen_folds_only_the_unchanged_lines(console):
    async with presentation(console, (80, 24)) as tester:
        await show_solution(tester, "bootstrap")
        await tester.press("pagedown")
        await tester.wait_for("result")
        await tester.wait_for_text(*BOOTSTRAP.split(), "⋮ unchanged lines", "end.")
        assert tester.screen.projector.pages == 1


async def test_file_appears_at_once_and_its_list_wraps_at_a_comma(console):
    async with presentation(console, (100, 28), TypingSpeed(0.25)) as tester:
        await tester.skip_to("etcd")
        await tester.press("pagedown")
        await tester.until(
            lambda: tester.presentation.player.is_typing or tester.presentation.position.phase == "ready"
        )
        assert not tester.presentation.player.is_typing
        await tester.wait_for_text(*MEMBERS)
        assert not list_marked_keys(tester.text)


@pytest.mark.parametrize(
    ("size", "first_keys"), [((100, 28), ["log", "bootstrap", "postgresql"]), ((200, 50), ["log"])]
)
async def test_long_listing_is_divided_between_its_sections(console, size, first_keys):
    pages = []
    async with presentation(console, size) as tester:
        await tester.skip_to("listing")
        await tester.until(lambda: tester.screen.projector.pages == len(first_keys))
        for key in first_keys:
            await tester.until(lambda key=key: tester.text.splitlines()[2].split()[:1] == [f"{key}:"])
            await tester.pilot.pause()
            pages.append(tester.text)
            await tester.press("pagedown")
        await tester.wait_for_text("Look back")
        assert all("".join(pages).count(line) == 1 for line in LISTING.splitlines() if "#" in line)
        await tester.press("pageup")
        await tester.wait_for_text("tags_4")
