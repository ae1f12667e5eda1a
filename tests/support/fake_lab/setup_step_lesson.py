"""A lesson with setup steps, a captured value and a failure that spans several steps, for a lab in memory."""

from pghalab.lab.types import CommandResult, Output

LESSON = """\
---
id: staged
title: A staged lesson
minutes: 2
credit: Test of pghalab
end: clean
---
## Begin

## Choose a victim

```yaml step
id: choose
kind: lab
added: true
node: pgha4
command: choose a victim
expect: it is pgha2
keeps: {old_member: 'it is (.+)'}
checks:
  - output: {contains: [it is]}
```

## Start it

The victim is {{old_member}}.

```yaml step
id: start
kind: command
drill: true
node: "{{old_member}}"
command: start etcd on {{old_member}}
silent: true
needed_until: solve
checks:
  - process: {on: "{{old_member}}", name: etcd}
    within: 0.1
    otherwise: "{{old_member}} has no etcd."
```

## Look

## Your turn

```yaml step
id: solve
kind: repair
added: true
node: pgha1
command: start haproxy
silent: true
checks:
  - process: {on: [pgha1], name: haproxy}
    within: 0.1
    otherwise: The proxy is missing.
hints: [a nudge]
```

## Clean up

```yaml step
id: clean
kind: lab
node: pgha1
command: clean up
silent: true
checks:
  - process: {on: all, name: etcd, running: false}
    within: 0.1
```

## The end
"""


def play_on(lab, victim="pgha2"):
    """Let the nodes of a lab run the lesson's commands."""

    def script(node, command):
        if command.startswith("start "):
            node.processes[command.split()[1]] = "postgres"
        for other in lab.nodes.values() if command == "clean up" else ():
            other.processes.clear()
        printed = [Output("stdout", f"it is {victim}\n")] if command.startswith("choose") else []
        return [*printed, CommandResult("exited", 0, 0.1)]

    for node in lab.nodes.values():
        node.script = script
