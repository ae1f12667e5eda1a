"""A lesson with an exercise, for the small course of the UI tests."""

EXERCISE_LESSON = """\
---
id: third
title: An exercise
minutes: 2
credit: Somebody
---
## Break it

```yaml step
id: third-break
kind: command
drill: true
node: pgha1
command: pkill -x etcd
silent: true
checks:
  - process: {on: [pgha1], name: etcd, running: false}
notes: "Asked: What broke? A process."
```

## A member is missing

```yaml step
id: third-repair
kind: repair
node: pgha1
command: nohup etcd --config-file /pgha/config/etcd.yaml &
silent: true
checks:
  - process: {on: [pgha1], name: etcd}
    otherwise: The member is still missing.
diagnoses: [etcd-ended]
hints: [one nudge, another place, the solution]
notes: |
  Say: only for the presenter.

  Asked: Does it return by itself? Not without systemd.
```

The process had ended.

## Look back

```yaml step
id: third-read
kind: read
notes: "Asked: Is that all? For now."
```
"""
