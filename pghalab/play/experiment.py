"""An experiment: the moves since the cluster was last healthy, and when their result can be measured."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field

from pghalab.failures import FAILURES, Failure
from pghalab.play.moves import BRING_BACK, MOVES, Move
from pghalab.play.observation import Observation
from pghalab.play.questions import Question, Role
from pghalab.play.results import KeyChange, Result, split_outage
from pghalab.play.settings import Settings
from pghalab.play.shop import Measurement

STEADY_SECONDS = 6.0
"""Two polls of the monitor. A state that has lasted so long is not left over from before a move."""
DECISION_SECONDS = 20.0
"""Patroni reacts to a change within `loop_wait + retry_timeout`."""
EXPIRY_MARGIN_SECONDS = 10.0
"""A key can outlast its `ttl`, because a new leader of etcd starts all leases again."""
SPLIT_BRAIN_LESSON = 19

Scenario = tuple[tuple[Move, Role], ...]
"""The moves, with the roles that their nodes had at the beginning."""


@dataclass
class Experiment:
    """Times are `time.time`."""

    began: float
    settings: Settings
    roles: dict[str, Role]
    """The role of each node at the beginning."""
    observation: Observation
    scenario: Scenario = ()
    failures_by_node: dict[str, list[Failure]] = field(default_factory=lambda: defaultdict(list))
    """The failures that have not been undone."""
    result: Result | None = None
    """None until the cluster has settled, and again after each change."""
    is_over: bool = False
    """The cluster is healthy again."""

    def __post_init__(self) -> None:
        """Begin to follow the leader key."""
        self.changed_at = self.began
        self._moved_at = self.began
        self._leader_at_move = self.observation.leader
        self._key_changes = [KeyChange(self.began, self.observation.leader)]
        self._healthy_since: float | None = None

    @property
    def leaders(self) -> tuple[str, ...]:
        """The servers that have held the key, in order."""
        return tuple(change.holder for change in self._key_changes if change.holder)

    @property
    def survivor(self) -> str:
        """The last holder of the key, if it accepts writes. Only its rows count, because the others get rewound."""
        leaders = self.leaders
        if leaders and leaders[-1] in self.observation.writable:
            return leaders[-1]
        return ""

    def begin_move(self, node: str, now: float) -> None:
        """Note whether the leader was still renewing its key before a further move on it."""
        if self.scenario and node == self.observation.leader and not self.observation.is_key_expiring:
            self._key_changes.append(KeyChange(now, node, is_move=True))

    def add_move(self, move: Move, node: str, now: float) -> None:
        """Note a move whose command has succeeded."""
        self.scenario += ((move, self.roles.get(node, "replica")),)
        if move == BRING_BACK:
            self.failures_by_node[node].clear()
        elif FAILURES[move].undo:
            self.failures_by_node[node].append(move)
        self._moved_at = now
        self._leader_at_move = self.observation.leader
        self._healthy_since = None
        self._note_change(now)

    def update(self, observation: Observation, now: float, *, is_healthy: bool) -> None:
        """Note the state of the cluster."""
        if observation.leader != self.observation.leader:
            self._key_changes.append(KeyChange(now, observation.leader))
        if observation != self.observation:
            self.observation = observation
            self._note_change(now)
        if not is_healthy:
            self._healthy_since = None
        elif self._healthy_since is None:
            self._healthy_since = now

    def _note_change(self, now: float) -> None:
        self.changed_at = now
        self.result = None

    def has_recovered(self, now: float) -> bool:
        """Return whether no failure is left, and the cluster has been healthy for a while."""
        if self._healthy_since is None or any(self.failures_by_node.values()) or not self.observation.is_selling:
            return False
        return now >= max(self._healthy_since, self.changed_at) + STEADY_SECONDS

    def has_settled(self, now: float) -> bool:
        """Return whether Patroni has made its decision, or has had the time for it."""
        if self.has_recovered(now):
            return True
        if self.observation.is_key_expiring:
            return False
        if self._has_successor():
            return now >= self.changed_at + STEADY_SECONDS
        # That nothing happens is certain only when a key that is not renewed would have expired.
        expired_at = self._moved_at + self.settings.ttl + EXPIRY_MARGIN_SECONDS
        return now >= max(expired_at, self.changed_at + DECISION_SECONDS)

    def _has_successor(self) -> bool:
        state = self.observation
        return state.is_selling and state.leader in state.writable and state.leader != self._leader_at_move

    def answers(self, question: Question) -> bool:
        """Return whether these are the moves and settings of a question, however the user has made them."""
        steps = tuple((step.move, step.role) for step in question.steps)
        return steps == self.scenario and question.adapt(self.settings) == self.settings

    def build_result(self, measurement: Measurement) -> Result:
        """Return the result of a measurement in the present state."""
        first_move, _ = self.scenario[0]
        is_split = len(self.observation.writable) > 1
        return Result(
            settings=self.settings,
            has_failed_over=len(set(self.leaders)) > 1,
            survivor=self.survivor,
            observation=self.observation,
            measurement=measurement,
            phases=split_outage(measurement.gaps, self._key_changes),
            lesson=SPLIT_BRAIN_LESSON if is_split else MOVES[first_move].lesson,
        )
