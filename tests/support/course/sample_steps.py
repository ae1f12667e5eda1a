"""Steps for the courses that tests write, and node scripts that run their commands."""

from pghalab.lab.types import CommandResult, Output

START = """id: start
kind: command
node: pgha1
command: start etcd
checks:
  - process: {on: [pgha1], name: etcd, user: postgres}
    within: 0.2"""
READ = "id: read\nkind: read"
ASKS = """id: asks
kind: question
question:
  text: How many?
  choices:
    - {text: one, explain: No.}
    - {text: two, explain: Yes., right: true}"""
BREAK = """id: break
kind: command
node: pgha1
command: stop etcd
silent: true
checks:
  - process: {on: [pgha1], name: etcd, running: false}"""
REPAIR = """id: repair
kind: repair
node: pgha1
command: start etcd
silent: true
hints: [one]
diagnoses: [etcd-ended, etcd-root]
checks:
  - process: {on: [pgha1], name: etcd}
    within: 0.3"""
GUESS = """id: guess
kind: estimate
estimate:
  text: How long is the outage?
  unit: seconds
  measured_by: measures
  pattern: '^gap ([\\d:.]+)'
  explain: That is the lease."""
MEASURES = """id: measures
kind: command
node: pgha1
command: measure
expect: gap 00:00:30.6
checks:
  - output: {contains: [gap]}
    within: 0.1"""
QUESTION = """id: quorum
kind: question
question:
  text: How many may fail?
  choices:
    - {text: one, explain: Not so.}
    - {text: two, explain: So it is., right: true}"""
PRINTS = """id: prints
kind: command
node: pgha2
command: etcdctl member list
checks:
  - output: {contains: [pgha1, started]}"""
LISTED = "8e9e, started, pgha1, http://192.168.50.10:2380\n"
CONFIGURED = '{"postgresql": {"parameters": {"max_connections": 200}}}'
START_ON_NODE = """id: start-{node}
kind: command
node: {node}
command: start etcd
silent: true
checks:
  - process: {{on: [{node}], name: etcd}}
    within: 0.2"""
START_ON_PGHA1 = START_ON_NODE.format(node="pgha1")


def starts_etcd(node, command):
    node.processes["etcd"] = "postgres"
    return [Output("stdout", "starting\n"), CommandResult("exited", 0, 0.1)]
