"""Write the diagnoses of pghalab into docs/reference/course-format.md: `python -m tests.diagnosis_reference`."""

from __future__ import annotations

from pathlib import Path

from pghalab.course.diagnostics import (
    dynamic_config,
    etcd,
    futile_edits,
    hba,
    login_shell,
    node_resources,
    nodes,
    patroni,
    patroni_yaml,
    postgres,
    rewind,
    server_data,
    server_start,
    service_errors,
    unapplied_settings,
    writes,
)
from pghalab.course.diagnostics.base import Failure

PAGE = Path(__file__).parents[1] / "docs/reference/course-format.md"
HEADING = "\n## Diagnoses\n"
"""The last section of the page. The text before it is not generated."""
MODULES = {
    "Errors of the programs": service_errors,
    "Nodes": node_resources,
    "Files and shells": nodes,
    "The login of postgres": login_shell,
    "etcd": etcd,
    "patroni.yaml": patroni_yaml,
    "Patroni": patroni,
    "The servers' data": server_data,
    "After a failover": rewind,
    "The start of PostgreSQL": server_start,
    "PostgreSQL": postgres,
    "pg_hba": hba,
    "Writes": writes,
    "Dynamic configuration": dynamic_config,
    "Settings that are not in force": unapplied_settings,
    "Edits that Patroni ignores or overwrites": futile_edits,
}
VALUES = {"nodes": "pgha2", "detail": "…", "command": "…", "members": "pgha2"}
FAILURES = {
    Failure.GOAL: "a step that lists it",
    Failure.CONTAINER: "the container",
    Failure.ETCD: "etcd there",
    Failure.PATRONI: "Patroni there",
    Failure.WRITES: "*writes*",
    Failure.REPLICAS: "*replicas*",
    Failure.FAILOVER: "*failover*",
    Failure.ETCD_CLUSTER: "*etcd*",
    Failure.NODES: "*nodes*",
}


def to_markdown():
    """Return the page with the current diagnoses."""
    before, _ = PAGE.read_text(encoding="utf-8").split(HEADING)
    lines = [
        before + HEADING,
        "pghalab detects these mistakes. The step of a [course](../lessons.md#diagnoses) can name some to check "
        "first: `diagnoses: [paused, disk-full]`. A mistake is reported only while something in its last column is "
        "failing; words in italics are [health questions](health.md). A notice needs no failure. If one mistake "
        "follows from another, only the cause is reported.",
    ]
    for heading, module in MODULES.items():
        lines += ["", f"### {heading}", "", "| Name | Mistake | Failing |", "|---|---|---|"]
        for name, mistake in module.MISTAKES.items():
            problem = mistake.problem.format(**VALUES).replace("….", "…")
            failing = ", ".join(FAILURES[failure] for failure in mistake.needs) or "(notice)"
            lines.append(f"| `{name}` | {problem} | {failing} |")
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    PAGE.write_text(to_markdown(), encoding="utf-8")
