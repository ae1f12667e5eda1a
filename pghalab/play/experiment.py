"""Track an experiment in the "What if?" sandbox, and decide when its result can be measured."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from pghalab.cluster.models import ClusterEvent
from pghalab.failures import FAILURES, Failure
from pghalab.play.moves import BRING_BACK, MOVES, Move
from pghalab.play.observation import Observation
from pghalab.play.questions import Question, Role
from pghalab.play.results import ExperimentResult, KeyChange, split_outage
from pghalab.play.settings import Settings
from pghalab.play.shop import WriterMeasurement
from pghalab.play.timers import DECISION_SECONDS, STEADY_SECONDS, Timer, list_invisible_timers, list_task_timers

SPLIT_BRAIN_LESSON = 19
LOST_QUORUM_LESSON = 20

Scenario = tuple[tuple[Move, Role], ...]
"""The moves, with the roles that their nodes had at the beginning."""


@dataclass
class Experiment:
    """The moves of one experiment, and the cluster's reaction so far. Times are Unix timestamps."""

    began: float
    settings: Settings
    roles: dict[str, Role]
    """The role of each node at the beginning."""
    observation: Observation
    scenario: Scenario = ()
    failures_by_node: dict[str, list[Failure]] = field(default_factory=lambda: defaultdict(list))
    """The present failures of each node that has had a move."""
    result: ExperimentResult | None = None
    """None until the cluster has settled, and again after each change."""
    is_over: bool = False
    """The cluster is healthy again."""

    def __post_init__(self) -> None:
        """Begin to follow the leader key."""
        self.changed_at = self.began
        """The time of the last change that invalidates an earlier result."""
        self.moved_at = self.began
        self._outcome_at = self.began
        self._demoted_at = self.began
        self._failed_at = self.began
        self._move_began_at = self.began
        self._etcd_elected_at = -math.inf
        self._etcd_term = self.observation.etcd_term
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
        """Record the start of a move on a node.

        The outage is divided into phases by the state of the key. A new phase begins if this move is not the
        experiment's first, and hits a leader that is still renewing its key.
        """
        self._move_began_at = now
        if self.scenario and node == self.observation.leader and not self.observation.is_key_expiring:
            self._key_changes.append(KeyChange(now, node, is_move=True))

    def add_move(self, move: Move, node: str, now: float) -> None:
        """Record a move that has taken effect, or that may have because its command got no answer."""
        self.scenario += ((move, self.roles.get(node, "replica")),)
        if move == BRING_BACK:
            self.failures_by_node[node].clear()
        else:
            self._failed_at = self._move_began_at
            if FAILURES[move].undo:
                self.failures_by_node[node].append(move)
        self._restart_timers(now)

    def correct_failures(self, node: str, failures: Sequence[Failure], now: float) -> None:
        """Replace the recorded failures of a node with those that an inspection has found on it."""
        if set(failures) == set(self.failures_by_node[node]):
            return
        if failures:
            self.failures_by_node[node] = list(failures)
            self._restart_timers(now)
        else:
            self.add_move(BRING_BACK, node, now)

    def _restart_timers(self, now: float) -> None:
        self.moved_at = now
        self._outcome_at = now
        self._leader_at_move = self.observation.leader
        self._healthy_since = None
        self._note_change(now)

    def update(self, observation: Observation, now: float, *, is_healthy: bool) -> None:
        """Note the state of the cluster."""
        before = self.observation
        self.observation = observation
        if observation.leader != before.leader:
            self._key_changes.append(KeyChange(now, observation.leader))
        if set(before.primaries) - set(observation.primaries):
            self._demoted_at = now
        if observation.etcd_term > self._etcd_term > 0:
            self._etcd_elected_at = now
        self._etcd_term = max(self._etcd_term, observation.etcd_term)
        if observation.outcome != before.outcome:
            self._outcome_at = now
            self._note_change(now)
        elif observation.protection != before.protection:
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
        if self._healthy_since is None or any(self.failures_by_node.values()) or not self.observation.is_taking_orders:
            return False
        return now >= max(self._healthy_since, self.changed_at) + STEADY_SECONDS

    def find_timer(self, now: float) -> Timer | None:
        """Return the most specific timer that can still change the result; None once the cluster has settled.

        A timer is a pending timeout or action of etcd, Patroni or PostgreSQL, such as the expiry of the key.
        """
        if self.has_recovered(now):
            return None
        return next((timer for timer in self._list_timers() if now < timer.ends_at), None)

    def _list_timers(self) -> Iterator[Timer]:
        state = self.observation
        if state.is_key_expiring:
            yield Timer(f"{state.leader}'s key to expire", math.inf)
        # Patroni uses another member of etcd instead of a stopped one.
        broken = {node for node, failures in self.failures_by_node.items() if set(failures) - {"stop-etcd"}}
        yield from list_task_timers(state, self.settings, broken, self._outcome_at)
        if self._has_healthy_successor(broken):
            yield Timer(f"{state.leader} to stay the leader", self._outcome_at + STEADY_SECONDS)
        else:
            yield from list_invisible_timers(state, self.settings, self.moved_at, self._demoted_at)
            yield Timer("Patroni's next cycle", self.changed_at + DECISION_SECONDS)

    def _has_healthy_successor(self, broken: set[str]) -> bool:
        """Return whether a new leader is taking orders, and depends on no server that has a failure."""
        state = self.observation
        if not state.is_taking_orders or state.leader not in state.writable or state.leader == self._leader_at_move:
            return False
        return broken.isdisjoint({state.leader, *state.replicas}) and not state.lacks_protection(self.settings)

    def answers(self, question: Question) -> bool:
        """Return whether this experiment has the moves and cluster settings that `question` prescribes.

        A question is a predefined experiment that the sandbox suggests. The user may also have made its moves by hand.
        """
        steps = tuple((step.move, step.role) for step in question.steps)
        return steps == self.scenario and question.adapt(self.settings) == self.settings

    def build_result(self, measurement: WriterMeasurement, events: Sequence[ClusterEvent] = ()) -> ExperimentResult:
        """Return the result as measured so far. An outage that ended before the last failure is listed separately."""
        gaps = [gap for gap in measurement.gaps if gap.end > self._failed_at]
        since = min([self._failed_at, *(gap.begin for gap in gaps)])
        earlier_leaders = [change.holder for change in self._key_changes if change.holder and change.at <= since]
        later_leaders = self.leaders[len(earlier_leaders) :]
        held_back = {event.node for event in events if event.decision == "failsafe-wait" and event.at >= self.began}
        return ExperimentResult(
            settings=self.settings,
            has_failed_over=len({*earlier_leaders[-1:], *later_leaders}) > 1,
            had_failed_over=len(set(earlier_leaders)) > 1,
            survivor=self.survivor,
            observation=self.observation,
            measurement=measurement,
            phases=split_outage(gaps, self._key_changes, has_stuck_primary=bool(self.observation.stuck)),
            earlier_outage=sum(gap.end - gap.begin for gap in measurement.gaps if gap not in gaps),
            was_delayed_by_failsafe=self.survivor in held_back,
            has_etcd_elected=self._etcd_elected_at >= since,
            lesson=self._choose_lesson(),
        )

    def _choose_lesson(self) -> int:
        if len(self.observation.writable) > 1 or self.observation.stuck:
            return SPLIT_BRAIN_LESSON
        if self.observation.leader is None:
            return LOST_QUORUM_LESSON
        first_move, _ = self.scenario[0]
        return MOVES[first_move].lesson
