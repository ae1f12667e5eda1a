"""A lesson whose setup steps have no pages, for the nodes of `setup_step_lesson.play_on`."""

from tests.support.course.lesson_files import write_lesson

SHOP = """\
---
id: shop
title: The shop
minutes: 2
credit: Test of pghalab
end: close
---
## Begin

## Open the shop

```yaml step
id: open
kind: lab
node: pgha4
command: start pgbouncer
silent: true
checks:
  - process: {on: [pgha4], name: pgbouncer}
    within: 0.1
    otherwise: The shop is closed.
```

## Fill the shop

```yaml step
id: fill
kind: lab
node: pgha4
command: choose a victim
keeps: {victim: 'it is (.+)'}
checks:
  - output: {contains: [it is]}
```

## Kill it

```yaml step
id: kill
kind: command
node: "{{victim}}"
command: start haproxy
silent: true
checks:
  - process: {on: [pgha2], name: haproxy}
    within: 0.1
```

## Look back

## Close the shop

```yaml step
id: close
kind: lab
node: pgha4
command: clean up
silent: true
checks:
  - process: {on: [pgha4], name: pgbouncer, running: false}
    within: 0.1
```
"""


def write_shop(folder, lesson=SHOP):
    """Write a course of this lesson, and return its folder."""
    folder.mkdir()
    write_lesson(folder / "01-shop.md", lesson)
    return folder
