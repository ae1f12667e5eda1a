"""Let an old leader rejoin after a failover, while the cluster still has no pg_hba rule for pg_rewind.

The new leader temporarily loads a rule for pg_rewind's login, and Patroni rewinds the server as after any failover. The
rule is never left in pg_hba.conf: lesson 12 needs that file unchanged, and pg_rewind copies it to the other server.

A rewind that would drop a committed transaction needs the user's consent.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial
from typing import Final

from pghalab.cluster.data_dirs import PATRONI_MARKER_PATH
from pghalab.cluster.tables import format_lsn
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.diagnostics.base import UNKNOWN, find_process_user, query_nodes, result_or_unknown
from pghalab.course.diagnostics.fixes import REPAIR_KEY
from pghalab.course.diagnostics.gate import is_working
from pghalab.course.diagnostics.rewind import REWIND_FAILED, is_locked_out, lacks_rule, read_rewind_attempts
from pghalab.course.diagnostics.setting_sources import HBA_FILE
from pghalab.course.running.evaluator import StepEvaluator
from pghalab.course.running.wait_notice import report_wait
from pghalab.image.node_programs.paths import PG_BIN, PGDATA
from pghalab.lab.polling import MAX_PAUSE_SECONDS, poll
from pghalab.lab.speed import Deadline
from pghalab.lab.types import LabError, Node, ReportText
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

MAX_START_SECONDS: Final = 45.0
"""The timeout for a newly started Patroni to finish crash recovery and try to follow the leader."""
MAX_REJOIN_SECONDS: Final = 90.0
"""The timeout for Patroni's next HA loop, the rewind and the start of the server together."""
RETRY_EVERY: Final = 1.0
_MAX_COMMAND_SECONDS: Final = 20.0
_RELOAD: Final = "psql -XAtc 'select pg_reload_conf()'"
_WALDUMP: Final = f"{PG_BIN}/pg_waldump"
_COUNT: Final = "awk '/^rmgr:/ { records++ } /desc: COMMIT/ { commits++ } END { print records + 0, commits + 0 }'"
_MARK: Final = "# for one rewind"
# A new session inherits the time of the postmaster's last reload, which has read pg_hba.conf by then.
_LOAD_RULES: Final = f"""set -e
loaded() {{{{ psql -XAtc 'select pg_conf_load_time()'; }}}}
before=$(loaded)
trap "sed -i '/ {_MARK}$/d' {HBA_FILE}" EXIT
for rule in {{rules}}; do sed -i "\\$a $rule {_MARK}" {HBA_FILE}; done
{_RELOAD}
while [ "$(loaded)" = "$before" ]; do sleep 0.1; done"""


@dataclass(frozen=True, slots=True)
class RewindLockout:
    """The servers that wait for a rewind, and the leader that refuses their login."""

    leader: Node
    servers: tuple[Node, ...]

    @property
    def names(self) -> str:
        """The names of the servers, for a sentence."""
        return join_words([server.name for server in self.servers])


async def find_lockout(evaluator: StepEvaluator) -> RewindLockout | None:
    """Return the servers that are locked out of their rewind; None if there are none, or that is unknown."""
    async with aclosing(evaluator.new_probe()) as probe:
        try:
            if not await _has_had_promotion(probe):
                return None
            answers = await query_nodes(probe.data_nodes(), partial(_needs_rule, probe))
            servers = tuple(node for node, answer in answers.items() if answer is True)
            return RewindLockout(await probe.leader(), servers) if servers else None
        except LabError:
            return None


async def _needs_rule(probe: ClusterProbe, node: Node) -> bool:
    return await is_locked_out(probe, node) and await lacks_rule(probe, node)


async def _has_had_promotion(probe: ClusterProbe) -> bool:
    return "history" in await probe.dcs()


async def rejoin_servers(
    evaluator: StepEvaluator, report: ReportText, *, has_started: bool = False, may_drop_commits: bool = False
) -> bool:
    """Let servers rewind whose login the leader refuses, and return whether there were any.

    `has_started` means that services were just started, so Patroni may not have tried the login yet. Raises LabError if
    a server does not rejoin, or if it may lose committed transactions and `may_drop_commits` is false.
    """
    if has_started:
        with report_wait(report, "Waiting for the servers to follow the leader"):
            await _wait_until(evaluator, _have_tried_to_follow, MAX_START_SECONDS)
    lockout = await find_lockout(evaluator)
    if lockout is None:
        return False
    leader = lockout.leader
    names = lockout.names
    report(
        f"{leader.name} is the leader after a failover. Patroni must rewind {names}, but no pg_hba rule allows that."
    )
    if may_drop_commits:
        effect = f"The rewind drops changes that {leader.name} never got."
    else:
        await evaluator.wait_for_answer(partial(_require_no_commits, evaluator, lockout))
        effect = "The rewind drops no committed transaction."
    report(f"Allowing that login on {leader.name} for a moment. {effect}")
    try:
        await _admit(lockout, evaluator.lab.auth_method)
        with report_wait(report, f"Waiting for the rewind of {names}"):
            await _wait_for_rewinds(evaluator, lockout)
    finally:
        problem = await _reload_rules(leader)
        if problem:
            report(
                f"The temporary pg_hba rule may still be in force, because {leader.name} did not reload: {problem}. "
                f"To drop the rule, run this as postgres there: {_RELOAD}"
            )
    rules = "" if problem else " The pg_hba rules are as before."
    report(f"Rewound {names}, now streaming from {leader.name}.{rules}")
    return True


async def _require_no_commits(evaluator: StepEvaluator, lockout: RewindLockout) -> None:
    """Raise LabError unless the WAL of each server shows that the leader has all of its transactions."""
    async with aclosing(evaluator.new_probe()) as probe:
        for server in lockout.servers:
            commits = await _count_unreplicated_commits(probe, server)
            if commits == 0:
                continue
            if commits is None:
                loss = f"{server.name} may have committed transactions"
            else:
                loss = f"{server.name} has {commits} committed {'transaction' if commits == 1 else 'transactions'}"
            raise LabError(
                f"{loss} that {lockout.leader.name} never got, which a rewind would drop. Nothing was changed.",
                fix=f"To rewind it anyway, press {REPAIR_KEY}. pghalab saves the lab first.",
            )


async def _count_unreplicated_commits(probe: ClusterProbe, node: Node) -> int | None:
    """Count the commits in a server's WAL after the switch point of their timeline; raises LabError.

    Return None if the WAL has no records there. Patroni's key `history` has the LSN at which each timeline ended.
    """
    history = json.loads((await probe.dcs()).get("history", "[]"))
    dumps = [
        f"{_WALDUMP} --path={PGDATA}/pg_wal --timeline={int(timeline)} --start={format_lsn(int(end))};"
        for timeline, end, *_ in history
    ]
    # pg_waldump always fails at the end of the WAL.
    command = f"{{ {' '.join(dumps)} }} 2> /dev/null | {_COUNT}"
    _, output = await probe.command(node, command, user="postgres", timeout=_MAX_COMMAND_SECONDS)
    match output.split():
        # A server that has diverged has at least one such record.
        case [records, commits] if int(records):
            return int(commits)
    return None


async def _have_tried_to_follow(probe: ClusterProbe) -> bool:
    """Return whether each server with a running Patroni is either working, or was refused the login for its rewind.

    Return True at once if the cluster has never had a promotion, because then no server can have diverged.
    """

    async def has_tried(node: Node) -> bool:
        if not await find_process_user(probe, node, "patroni") or await probe.file(node, PATRONI_MARKER_PATH) is None:
            return True
        return await is_working(probe, node, "patroni") or await is_locked_out(probe, node)

    if await result_or_unknown(_has_had_promotion(probe)) is not True:
        return True
    answers = await query_nodes(probe.data_nodes(), has_tried)
    return all(answer is True or node.link != "up" for node, answer in answers.items())


async def _admit(lockout: RewindLockout, auth_method: str) -> None:
    """Let the leader accept postgres from the servers until its next reload; raises LabError."""
    rules = " ".join(f"'host postgres postgres {server.address}/32 {auth_method}'" for server in lockout.servers)
    result = await lockout.leader.run(_LOAD_RULES.format(rules=rules), user="postgres", timeout=_MAX_COMMAND_SECONDS)
    if result.exit_status:
        reason = result.stderr.strip().partition("\n")[0]
        raise LabError(
            f"{lockout.leader.name} could not load the rule for the rewind of {lockout.names}: {reason}",
            fix=complete_commands("To find the cause: pghalab doctor --lab"),
        )


async def _wait_for_rewinds(evaluator: StepEvaluator, lockout: RewindLockout) -> None:
    """Wait until the servers are streaming; raises LabError. There is no fallback to `reinit`, which deletes data."""

    async def are_streaming(probe: ClusterProbe) -> bool:
        for server in lockout.servers:
            attempts = await result_or_unknown(read_rewind_attempts(probe, server))
            if attempts is not UNKNOWN and REWIND_FAILED in attempts:
                raise _describe_failure(f"pg_rewind has failed on {server.name}.")
        return set(lockout.servers) <= set(await probe.streaming())

    if not await _wait_until(evaluator, are_streaming, MAX_REJOIN_SECONDS):
        raise _describe_failure(f"Patroni has not brought {lockout.names} back as a replica of {lockout.leader.name}.")


def _describe_failure(problem: str) -> LabError:
    fix = "`journalctl -u patroni` there shows why. For the next step, run: pghalab doctor --lab"
    return LabError(problem, fix=complete_commands(fix))


async def _reload_rules(leader: Node) -> str:
    """Reload pg_hba.conf on the leader, which drops the temporary rule. Return why that failed; empty if it worked."""
    try:
        result = await leader.run(_RELOAD, user="postgres", timeout=_MAX_COMMAND_SECONDS)
    except LabError as error:
        return error.what.rstrip(".")
    if not result.exit_status:
        return ""
    return result.stderr.strip().partition("\n")[0] or f"psql ended with status {result.exit_status}"


async def _wait_until(
    evaluator: StepEvaluator, condition: Callable[[ClusterProbe], Awaitable[bool]], seconds: float
) -> bool:
    """Return whether a condition is met before a timeout, which is longer on a slow machine."""

    async def is_met() -> bool:
        async with aclosing(evaluator.new_probe()) as probe:
            return await condition(probe)

    return await poll(is_met, Deadline(seconds, evaluator.lab.speed), RETRY_EVERY, max_interval=MAX_PAUSE_SECONDS)
