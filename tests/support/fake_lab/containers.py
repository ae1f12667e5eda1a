"""Replace the containers of a lab in memory."""

from pghalab.course.running.cluster_identity import KEY_FILE
from pghalab.lab.types import Container


def new_containers(lab, number, key):
    """Replace the containers, on volumes with this key pair."""
    for name, node in lab.nodes.items():
        lab.states[name] = Container(name, "running", node.address, 2200, f"{number}-{name}")
        node.answers[KEY_FILE] = f"regular file|root|644\n0\n{key}"
