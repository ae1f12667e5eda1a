"""Give a node in memory its files and logs."""

from __future__ import annotations

from pghalab.course.checks.program_logs import LOGS
from pghalab.course.config_files.reference import PATRONI_VARS
from pghalab.course.config_files.setup_scripts import render_patroni_yaml
from pghalab.image.node_programs.paths import PATRONI_YAML
from tests.support.fake_lab.lab import FakeLab
from tests.support.fake_lab.node import FakeNode
from tests.support.paths import ROOT

FIRST_STARTS = ROOT / "tests/recordings/start-logs"
"""The logs of real starts, most of them with a wrong line."""


def put_file(node: FakeNode, path: str, text: str) -> None:
    """Put a file of postgres on a node."""
    node.answers[f"p={path}\n"] = f"regular file|postgres|600\n0\n{text}"


def edit_patroni_yaml(lab: FakeLab, name: str, old: str, new: str) -> str:
    """Put the lesson's patroni.yaml on a node with one change, and return it."""
    node = lab.nodes[name]
    text = render_patroni_yaml(lab, node)
    assert old in text
    text = text.replace(old, new, 1)
    put_file(node, PATRONI_VARS, f'ETCD_NODES="{",".join(lab.nodes)}"\n')
    put_file(node, PATRONI_YAML, text)
    return text


def put_logs(node: FakeNode, program: str, *logs: tuple[int, str]) -> None:
    """Give a program its logs, each with its age in seconds."""
    node.traces += (LOGS[program][0],)
    node.answers[f"for f in {LOGS[program][0]}"] = "".join(f"==> pghalab {age} /log\n{text}\n" for age, text in logs)


def put_recorded_logs(node: FakeNode, program: str, start: str, age: int = 0) -> None:
    """Give a program the logs of a recorded start."""
    put_logs(node, program, *((age, path.read_text()) for path in sorted((FIRST_STARTS / start).iterdir())))
