"""Read the ends of the nodes' logs, for the report of a failed proof."""

import pytest
from docker.errors import DockerException

from pghalab.course.checks.program_logs import LOGS
from pghalab.course.checks.server_log import SERVER_LOGS
from pghalab.lab.docker.resources import LAB_LABEL

LABS = pytest.StashKey[list]()
"""The settings of a test's labs, whose logs its report gets if it fails."""
FILES = " ".join([*LOGS["etcd"], *LOGS["patroni"], SERVER_LOGS])
# The indented lines are pg_controldata's output, which Patroni logs before each start.
READ = f"""for f in {FILES}; do
  [ -s "$f" ] || continue
  case $f in *etcd*) lines=5 ;; *) lines=30 ;; esac
  echo "--- $f"
  grep -v '^  ' "$f" | tail -n $lines | cut -c 1-300
done"""


def read_node_logs(engine, settings):
    """Return the last lines of etcd, Patroni and PostgreSQL on each node of a lab, without its password."""
    try:
        containers = engine.client.containers.list(all=True, filters={"label": f"{LAB_LABEL}={settings.name}"})
        parts = [_read_container(container) for container in sorted(containers, key=lambda one: one.name)]
    except (DockerException, OSError) as error:
        return f"The logs cannot be read: {error}"
    return "\n".join(parts).replace(settings.password, "***")


def _read_container(container):
    head = f"=== {container.name} ({container.status})"
    if container.status != "running":
        return head
    return f"{head}\n{container.exec_run(['bash', '-c', READ]).output.decode(errors='replace')}"
