"""Expected outputs of the built-in steps, and the node states that explain a difference."""

from pghalab.cluster.models import NodeHealth
from tests.support.course.shipped import shipped_course

STEPS = {step.id: step for step in shipped_course().steps}
STATUS = "".join(line for line in STEPS["etcd-status"].expect.splitlines(keepends=True) if line[0] in "+|")


def node(name, **state):
    given = {"container": "running", "ssh": "up", "etcd": "running", "patroni": "running", "postgres": "running"}
    return NodeHealth(name, address="", **{**given, **state})
