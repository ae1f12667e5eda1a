"""The questions that the "What if?" sandbox suggests: predefined experiments whose result the user can guess."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final, Literal

from pghalab.cluster.models import ClusterState
from pghalab.lab.settings import DATA_NODES
from pghalab.lab.types import LabError
from pghalab.play.moves import BRING_BACK, Move
from pghalab.play.observation import find_leader, list_replicas
from pghalab.play.settings import Settings

Role = Literal["leader", "replica", "other"]
"""`other` is a node without a database."""
Figure = Literal["outage", "lost", "writable"]
GUESS_PROMPTS: Final[dict[Figure, str]] = {
    "outage": "For how many seconds will the shop be down?",
    "lost": "How many orders will be lost? The shop takes 20 a second.",
    "writable": "How many servers will accept writes in the end?",
}


@dataclass(frozen=True, slots=True)
class SuggestedMove:
    """One move of a question, on a node that is chosen by its role."""

    move: Move
    role: Role = "leader"
    index: int = 0
    """The index among the nodes with this role."""
    after_seconds: int = 0


@dataclass(frozen=True, slots=True)
class Question:
    """An experiment whose result surprises many people."""

    text: str
    figure: Figure
    """The measured number that the user can guess: the outage, the lost rows or the writable servers."""
    steps: tuple[SuggestedMove, ...]
    synchronous: bool | None = None
    failsafe: bool | None = None
    """The `synchronous_mode` and `failsafe_mode` that the question needs; None keeps the user's value."""
    lesson: int = 0
    """The number of the lesson that explains the result; 0 for the lesson of the first move."""

    def adapt(self, settings: Settings) -> Settings:
        """Return the sandbox's Patroni `settings`, with synchronous and failsafe mode as the question needs them."""
        if self.synchronous is not None:
            settings = replace(settings, synchronous=self.synchronous)
        if self.failsafe is not None:
            settings = replace(settings, failsafe=self.failsafe)
        return settings

    def find_nodes(self, cluster: ClusterState) -> list[str]:
        """Return the name of the node for each of the question's moves; raises LabError."""
        nodes = list_nodes_by_role(cluster)
        for step in self.steps:
            if step.index >= len(nodes[step.role]):
                raise LabError(f"This question needs a {step.role}, but the cluster has none.")
        return [nodes[step.role][step.index] for step in self.steps]


def list_nodes_by_role(cluster: ClusterState) -> dict[Role, list[str]]:
    """Return the names of the nodes by role. Among the replicas, the synchronous one comes first."""
    leader = find_leader(cluster)
    return {
        "leader": [leader] if leader else [],
        "replica": [member.name for member in list_replicas(cluster)],
        "other": [row.name for row in (cluster.nodes.value or ())[DATA_NODES:]],
    }


_LAG_AND_POWER_CUT = (SuggestedMove("cut-replicas"), SuggestedMove("power-cut", after_seconds=5))
QUESTIONS: Final = (
    Question("What if only PostgreSQL dies on the leader?", "outage", (SuggestedMove("kill-postgres"),)),
    Question(
        "What if only Patroni dies on the leader?", "writable", (SuggestedMove("kill-patroni"),), synchronous=False
    ),
    Question("What if the leader loses etcd?", "outage", (SuggestedMove("cut-etcd"),), failsafe=False),
    Question("What if the leader loses etcd in failsafe mode?", "outage", (SuggestedMove("cut-etcd"),), failsafe=True),
    Question("What if the leader loses its replicas, then its power?", "lost", _LAG_AND_POWER_CUT, synchronous=False),
    Question("What if it loses replicas and power in synchronous mode?", "lost", _LAG_AND_POWER_CUT, synchronous=True),
    Question(
        "What if the leader freezes, and wakes up a minute later?",
        "outage",
        (SuggestedMove("freeze"), SuggestedMove(BRING_BACK, after_seconds=60)),
    ),
    Question(
        "What if two etcd members stop, and then a third?",
        "writable",
        (
            SuggestedMove("stop-etcd", "other"),
            SuggestedMove("stop-etcd", "other", 1),
            SuggestedMove("stop-etcd", "replica", after_seconds=30),
        ),
        failsafe=False,
    ),
    Question(
        "What if the leader and its synchronous replica both die?",
        "writable",
        (SuggestedMove("crash"), SuggestedMove("crash", "replica")),
        synchronous=True,
        lesson=18,
    ),
)
