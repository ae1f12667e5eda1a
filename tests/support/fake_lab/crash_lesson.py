"""A lesson that kills the leader and measures the outage, for a lab in memory."""

CRASH_LESSON = """\
---
id: crash
title: A crash
minutes: 2
credit: Test of pghalab
---
## Guess

```yaml step
id: guess
kind: estimate
estimate:
  text: How long will it take?
  unit: seconds
  measured_by: measure-again
  pattern: 'longest gap +([\\d.]+) s'
  explain: The lease had to expire.
hints: [Any number will do.]
```

## Predict the outage

```yaml step
id: predict
kind: question
repeats: guess
question:
  text: How long will no server accept writes?
  choices:
    - {text: A moment., explain: The key must expire.}
    - {text: Half a minute., explain: That is the lease., right: true}
```

## Kill the leader

Watch the map.

```yaml step
id: kill
kind: command
watch: [patroni, etcd]
drill: true
node: pgha1
command: killall patroni
silent: true
checks:
  - process: {on: [pgha1], name: haproxy}
    goal: The old leader is dead
  - process: {on: [pgha1], name: haproxy}
    goal: Another server leads
  - process: {on: [pgha1], name: haproxy}
    goal: The shop is selling
```

## Measure the outage

```yaml step
id: measure
kind: lab
node: pgha4
command: writer report
expect: |
  confirmed rows  3
  lost rows       0
  longest gap     24.5 s
checks:
  - output: {contains: [confirmed]}
```

The longest gap is the outage.

## Pull the cable

```yaml step
id: cable
kind: lab
drill: true
node: pgha4
command: pull
expect: pulled
checks:
  - output: {contains: [pulled]}
    goal: The leader is cut off
```

## Measure again

```yaml step
id: measure-again
kind: lab
node: pgha4
command: writer report
expect: |
  confirmed rows  3
  lost rows       0
  longest gap     24.5 s
checks:
  - output: {contains: [confirmed]}
```

## Repair it

Bring the pool back.

```yaml step
id: repair
kind: repair
node: pgha1
command: start pgbouncer
silent: true
checks:
  - process: {on: [pgha1], name: pgbouncer}
    goal: The pool is running
hints: [Start it.]
```
"""
