"""Run the acceptance test, and revive every node at its end, also if the test is killed."""

from __future__ import annotations

import argparse
import fcntl
import os
import shlex
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Final

from ..background import build_detached_environment
from ..discovery import Login
from ..paths import SWAP_STATE
from ..servers import list_servers, read_nodes, wait_until
from . import cluster, failures, logins, shop
from .cluster import Clock
from .files import format_files
from .result import Finding, Outcome, Requirement, Unknown, Unmet, format_result, is_accepted
from .speed import METER

RESULT: Final = Path("/var/lib/postgresql/acceptance.txt")
"""The result of the last test that has run to its end."""
LOCK: Final = Path("/var/lib/postgresql/.acceptance.lock")
MAX_REVIVAL_SECONDS: Final = 30
FIRST_WAIT_SECONDS: Final = 12
"""How long the test waits for a replica that has only just been started."""


class AcceptanceTest:
    """Tests the requirements in order. One that fails ends the test only if the next ones depend on it."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self.findings: dict[Requirement, Finding] = {}

    @contextmanager
    def _record_failure(self, requirement: Requirement, prefix: str = "") -> Iterator[None]:
        try:
            yield
        except Unmet as error:
            self.findings[requirement] = Finding(Outcome.FAILED, f"{prefix}{error}")
        except Unknown as error:
            self.findings[requirement] = Finding(Outcome.UNKNOWN, f"{prefix}{error}")

    def _record_pass(self, requirement: Requirement, evidence: str) -> None:
        self.findings[requirement] = Finding(Outcome.PASSED, evidence)

    def run(self) -> None:
        if not self._test_logins():
            return
        clock = self._clock
        with self._record_failure(Requirement.ETCD):
            self._record_pass(Requirement.ETCD, failures.stop_two_members(clock, failures.wait_for_cluster(clock)))
        failover = None
        with self._record_failure(Requirement.POWER_CUT):
            failover = failures.cut_leader_power(clock, failures.wait_for_cluster(clock))
            self._record_pass(Requirement.POWER_CUT, f"selling again in {failover.cost}")
        if failover is None:
            return
        with self._record_failure(Requirement.REJOIN):
            self._record_pass(Requirement.REJOIN, failures.rejoin_old_leader(clock, failover))
        if all(finding.outcome is Outcome.PASSED for finding in self.findings.values()):
            self._test_next_leader()

    def _test_logins(self) -> bool:
        """Return whether the shop is selling."""
        is_selling = False
        with self._record_failure(Requirement.LOGINS):
            leader = failures.wait_for_cluster(self._clock, FIRST_WAIT_SECONDS)
            shop.require_login(leader)
            shop.open_shop()
            is_selling = True
            self._clock.announce(f"The shop is selling, on {leader}.")
            cluster.in_parallel(logins.require_passwords, list_servers())
            self._record_pass(Requirement.LOGINS, "and all servers demand a password")
        return is_selling

    def _test_next_leader(self) -> None:
        """Repeat everything. Each stage replaces the finding, until one fails or the last one passes."""
        clock = self._clock
        requirement = Requirement.NEXT_LEADER
        with self._record_failure(requirement, "the logins: "):
            leader = failures.wait_for_cluster(clock)
            clock.announce(f"Now the same for the next leader, {leader}.")
            cluster.in_parallel(shop.require_login, list_servers())
            cluster.in_parallel(logins.require_passwords, list_servers())
        if requirement in self.findings:
            return
        with self._record_failure(requirement, "two etcd members stop: "):
            failures.stop_two_members(clock, leader)
        if requirement in self.findings:
            return
        with self._record_failure(requirement, f"{leader} loses power: "):
            failover = failures.cut_leader_power(clock, failures.wait_for_cluster(clock))
        if requirement in self.findings:
            return
        with self._record_failure(requirement, "it does not rejoin: "):
            failures.rejoin_old_leader(clock, failover)
            self._record_pass(requirement, f"the same: {failover.cost}, rewound")


def list_running_units() -> dict[str, list[str]]:
    """Return the services that are running on each node."""
    members = {member.node for member in cluster.list_etcd_members()}
    servers = {server for server, status in cluster.read_statuses().items() if status}
    running = {"etcd": members, "patroni": servers}
    return {node: [unit for unit, nodes in running.items() if node in nodes] for node in read_nodes()}


def revive_all(units: Mapping[str, Sequence[str]]) -> list[str]:
    """Start the services that the test may have killed, close the shop, and return the errors."""

    def revive(node: str) -> str:
        try:
            cluster.revive(node, units[node])
            cluster.run_on(node, f"rm -f {failures.WITNESS}")
        except Unknown as error:
            return str(error)
        return ""

    errors = cluster.in_parallel(revive, units)
    shop.close_shop()
    return list(filter(None, errors.values()))


@contextmanager
def guard(units: Mapping[str, Sequence[str]], lock: IO[str]) -> Iterator[None]:
    """Leave a process behind that revives the nodes if this one ends during the block.

    An interrupted step kills the test too soon for any clean-up. The guardian also holds the lock, so that the next
    test waits for it.
    """
    services = [f"{node}:{unit}" for node, names in units.items() for unit in names]
    guardian = subprocess.Popen(
        [sys.argv[0], "guard", *services],
        env=build_detached_environment(),
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
        pass_fds=[lock.fileno()],
    )
    yield
    guardian.kill()
    guardian.wait()


def run_guardian(services: Sequence[str]) -> None:
    """Wait until the test's end closes stdin, and revive the nodes. Each service has the form `NODE:UNIT`."""
    sys.stdin.read()
    pairs = [service.split(":") for service in services]
    revive_all({node: [unit for name, unit in pairs if name == node] for node in read_nodes()})


def try_lock(lock: IO[str]) -> bool:
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def run_test() -> int:
    clock = Clock()
    METER.start()
    with LOCK.open("w") as lock:
        if not wait_until(lambda: try_lock(lock), cluster.COMMAND_SECONDS):
            raise SystemExit("acceptance: another test is still running. Wait for its end, or stop it.")
        RESULT.unlink(missing_ok=True)
        units = list_running_units()
        test = AcceptanceTest(clock)
        with guard(units, lock):
            test.run()
            errors = revive_all(units)
    seconds = METER.stretch(MAX_REVIVAL_SECONDS + min(0.0, clock.seconds_left))
    if not wait_until(lambda: list_running_units() == units, seconds):
        errors.append("a service has not returned yet. The map shows which one.")
    for error in errors:
        clock.announce(f"After the test: {error}")
    result = format_result(test.findings)
    RESULT.write_text(f"{result}\n")
    print(result)
    return 0 if is_accepted(test.findings) else 1


def format_login(login: Login) -> str:
    """Return the shell command after which psql uses a login. The lesson's solution needs it on any cluster."""
    variables = {"PGHOST": login.host, "PGUSER": login.user, "PGPASSWORD": login.password, "PGDATABASE": "postgres"}
    return shlex.join(["export", *(f"{name}={value}" for name, value in variables.items())])


def main() -> int:
    parser = argparse.ArgumentParser(prog="acceptance", description="Test the cluster that you have built alone.")
    commands = parser.add_subparsers(dest="command", required=True, metavar="test|files")
    commands.add_parser("test", help="cause failures, and print a line for each requirement")
    commands.add_parser("files", help="print etcd.yaml and patroni.yaml without their passwords")
    commands.add_parser("guard").add_argument("services", nargs="*")
    commands.add_parser("login")
    arguments = parser.parse_args()
    try:
        return run_command(arguments)
    except Unknown as error:
        raise SystemExit(f"acceptance: {error}") from None


def run_command(arguments: argparse.Namespace) -> int:
    if not Path(SWAP_STATE).exists():
        raise SystemExit("acceptance: this is the tutorial's cluster. Begin the lesson 'Build it alone'.")
    if arguments.command == "login":
        print(format_login(cluster.find_login(socket.gethostname())))
        return 0
    home = list(read_nodes())[3]
    if socket.gethostname() != home or not os.geteuid():
        raise SystemExit(f"acceptance: run this as postgres on {home}, which keeps its power")
    if arguments.command == "test":
        return run_test()
    if arguments.command == "guard":
        run_guardian(arguments.services)
    else:
        print(format_files())
    return 0
