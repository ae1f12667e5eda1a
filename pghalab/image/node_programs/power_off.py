"""Simulates a power cut on database servers, and prints the failover while it happens.

On a dead node, all processes of the user postgres are killed, and the firewall drops all outgoing packets except those
of ssh to the host. If the shop is running, its orders determine when the outage begins and ends.

The command `shop count` reports the outage and the lost orders of a night.
"""

from __future__ import annotations

import argparse
import json
import os
import select
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import psycopg

from .ledger import (
    LONG_GAP_SECONDS,
    SHOP,
    is_shop,
    read_rows,
)
from .servers import answers, conninfo, list_servers, read_nodes

# Exit statuses
NO_TAKEOVER = 1
NOT_OFF = 2

LEADER_KEY = "/pgha/pgha_patroni_cluster/leader"
CERTS = Path("/pgha/certs")
ANSWERS_WITHIN_SECONDS = 15
"""The timeout for each answer of a node that is being powered off."""
RACE_SECONDS = 10
"""Seconds within which an eligible Patroni takes the leader key, once it has seen that the key is free."""
STALLED_AFTER_SECONDS = 40
"""If the leader key does not change for this long, the program concludes that no server will take over."""

# The node waits for a line before each part, so that all nodes die together, and so that its last answer arrives.
CUT = """
sudo -n iptables -S OUTPUT > /dev/null && echo ready && read -r || exit
{hold}
sudo iptables -I OUTPUT -p tcp ! --sport 22 ! -o lo -j DROP && sudo iptables -I OUTPUT ! -p tcp ! -o lo -j DROP || exit
for round in $(seq 50); do
    for pid in $(pgrep -u postgres); do [ $pid = $$ ] || [ $pid = $PPID ] || kill -9 $pid 2> /dev/null; done
    pgrep -x 'patroni|postgres|etcd' > /dev/null || {{ echo dead; break; }}
    sleep 0.1
done
"""
ISOLATE = """
read -r -t 5
sudo iptables -I OUTPUT ! -o lo -d {nodes} -j DROP
"""
# Without this second, even a healthy replica can miss the last commit.
HOLD = """
sudo iptables -I OUTPUT -p tcp --sport 5432 -d {servers} -j ACCEPT || exit
sudo iptables -I OUTPUT {after} -p tcp --sport 5432 -j DROP || exit
sleep 1
"""
# Otherwise, the server could still commit a request that arrives after its answers were cut off.
# pghalab connects from the node itself, and would take a dropped connection for a server that hangs.
DEAF = "sudo iptables -I INPUT ! -i lo -p tcp --dport 5432 -j DROP || exit"
# The node times the lag itself: the start of this program and its login can take seconds on a busy machine.
LAG = """
sudo iptables -I OUTPUT ! -o lo -p tcp --sport 5432 -d {servers} -j DROP || exit
sleep {seconds}
"""


class StillOn(Exception):
    """The simulated power cut has failed on a node, so its processes may still be running."""


@dataclass
class PowerCut:
    """The record of one power cut, from which `shop count` computes the result of an on-call exercise."""

    began: float
    ended: float
    """When the failover ended. The outage until then is not counted against the player."""
    problem: str = "power-off was interrupted"
    stopped: float = 0.0
    """When the nodes died; if that has stopped the shop, the time of its last order."""

    def save(self) -> None:
        if is_shop("shop"):
            with (SHOP / "power-off").open("a") as notes:
                notes.write(json.dumps(asdict(self)) + "\n")

    def print_event(self, text: str, at: float) -> None:
        """Print an event with its seconds since the start.

        They are rounded relative to `stopped`, the time at which the outage began, so that the printed outage is as
        long as the one in `shop count`.
        """
        stopped_after = max(0, round(self.stopped - self.began))
        seconds = stopped_after + round(at - self.stopped)
        print(f"{seconds:3} s  {text}", flush=True)


def accepts_writes(server: str) -> bool:
    try:
        psycopg.connect(conninfo(server), application_name="power-off").close()
    except psycopg.Error:
        return False
    return True


def find_leaders(servers: Sequence[str]) -> list[str]:
    """Return the servers that accept writes, whatever Patroni reports."""
    with ThreadPoolExecutor() as pool:
        return [server for server, leads in zip(servers, pool.map(accepts_writes, servers), strict=True) if leads]


def find_victims() -> list[str]:
    """Return the servers that lose power by default: those that accept writes.

    If none does, return the one that has stored the shop's last order.
    """
    victims = find_leaders(list_servers())
    if is_shop("shop"):
        _, at, seller, _ = read_rows("shop")[-1]
        # A server can refuse new connections, and still serve the shop.
        if seller not in victims and (not victims or at > time.time() - 1):
            victims.append(seller)
    if not victims:
        raise StillOn("no server accepts writes; name the node: power-off NODE")
    return victims


def expect(sessions: dict[str, subprocess.Popen[bytes]], word: str, problem: str) -> None:
    """Act as a barrier for the scripts that cut the power, of which one runs on each node in an ssh session.

    Wait until every script has printed `word`, and then let all of them continue.

    Raises StillOn with the message `problem` if a node times out or prints something else.
    """
    for node, ssh in sessions.items():
        assert ssh.stdout is not None
        readable, _, _ = select.select([ssh.stdout], [], [], ANSWERS_WITHIN_SECONDS)
        if not readable or ssh.stdout.readline().decode().strip() != word:
            raise StillOn(problem.format(node=node))
    for ssh in sessions.values():
        assert ssh.stdin is not None
        ssh.stdin.write(b"\n")


def cut_power(victims: Sequence[str], *, at_once: bool, keep_ssh: bool, lag: int = 0) -> None:
    """Firewall the nodes, kill their processes, and verify both; raises StillOn.

    Unless `at_once` is set, the clients are cut off a second earlier, so that the replicas get the last commit. With
    `keep_ssh`, the other nodes can still log in over ssh. For `lag` seconds before all that, the replicas receive
    nothing.
    """
    servers = list_servers()
    hold = DEAF if at_once else HOLD.format(servers=",".join(servers), after=len(servers) + 1)
    if lag:
        hold = LAG.format(servers=",".join(servers), seconds=lag) + hold
    script = CUT.format(hold=hold)
    if keep_ssh:
        script += "read -r"
    else:
        script += ISOLATE.format(nodes=",".join(read_nodes().values()))
    # Only postgres has a key for the other nodes.
    user: dict[str, Any] = {} if os.geteuid() else {"user": "postgres", "group": "postgres", "extra_groups": []}
    pipes: dict[str, Any] = {
        "stdin": subprocess.PIPE,
        "stdout": subprocess.PIPE,
        "stderr": subprocess.DEVNULL,
        "bufsize": 0,
    }
    ssh = ["ssh", "-F", "/etc/ssh/ssh_config", "-o", "BatchMode=yes"]
    sessions = {node: subprocess.Popen([*ssh, node, script], cwd="/", **pipes, **user) for node in victims}
    try:
        expect(sessions, "ready", "`ssh {node} sudo iptables -S` does not work")
        expect(sessions, "dead", "the programs on {node} could not be killed")
        deadline = time.monotonic() + ANSWERS_WITHIN_SECONDS
        for node in victims:
            while (not keep_ssh and answers(node, 22)) or answers(node, 5432):
                if time.monotonic() > deadline:
                    raise StillOn(f"{node} still answers")
                time.sleep(0.1)
    finally:
        for session in sessions.values():
            session.kill()
            session.wait()


def read_leader_key(etcd_nodes: Sequence[str]) -> str | None:
    """Return the holder of the leader key; empty if it has none, None if etcd does not answer."""
    command = ["etcdctl", "--command-timeout=2s", "--endpoints", ",".join(f"{node}:2379" for node in etcd_nodes)]
    if (CERTS / "ca.crt").exists():
        command += [f"--cacert={CERTS}/ca.crt", f"--cert={CERTS}/node.crt", f"--key={CERTS}/node.key"]
    result = subprocess.run([*command, "get", "--print-value-only", LEADER_KEY], capture_output=True, text=True)
    return None if result.returncode else result.stdout.strip()


def has_missed_vacancy(server: str) -> bool:
    """Return whether Patroni is running on a server, and has not yet noticed that the leader key is free."""
    scheme = "https" if (CERTS / "ca.crt").exists() else "http"
    status = subprocess.run(["curl", "-skm", "2", f"{scheme}://{server}:8008/patroni"], capture_output=True, text=True)
    is_refused = status.returncode == 7
    return not is_refused and '"cluster_unlocked": true' not in status.stdout


def find_successor(survivors: Sequence[str], since: float) -> tuple[str, float] | None:
    """Return the server that accepts writes, and since when; None if none does.

    If the shop is running, the server must have confirmed an order after `since`.
    """
    if is_shop("shop"):
        rows = read_rows("shop", since)
        return (rows[0].server, rows[0].at) if rows else None
    leaders = find_leaders(survivors)
    return (leaders[0], time.time()) if leaders else None


def announce(cut: PowerCut, victims: Sequence[str]) -> None:
    """Print that the nodes have lost power.

    If that has stopped the shop, the event gets the time of the last order, which is seconds before the power cut is
    verified.
    """
    last = read_rows("shop")[-1] if is_shop("shop") else None
    stops_shop = last is not None and last.server in victims and last.at > cut.began - LONG_GAP_SECONDS
    cut.stopped = last.at if last and stops_shop else cut.ended
    verb = "lose their" if len(victims) > 1 else "loses its"
    cut.print_event(f"{' and '.join(victims)} {verb} power.", cut.stopped)
    if stops_shop:
        cut.print_event("The orders stop.", cut.stopped)


def follow_failover(cut: PowerCut, victims: Sequence[str], *, leader_died: bool) -> bool:
    """Print each stage of the failover, and return whether a server accepts writes at its end."""
    survivors = [server for server in list_servers() if server not in victims]
    etcd_nodes = [node for node in read_nodes() if node not in victims]
    dead_since = time.time()
    changed = dead_since
    undecided = dead_since
    owner = victims[0] if leader_died else None
    while not (successor := find_successor(survivors, dead_since)):
        # The time comes first: etcd can answer after the first order, whose line follows.
        now = time.time()
        key = read_leader_key(etcd_nodes)
        if key is not None and key != owner:
            if owner in victims and key not in victims:
                cut.print_event("The leader key in etcd runs out.", now)
            if key and key not in victims and owner is not None:
                cut.print_event(f"{key} takes the key.", now)
            owner = key
            changed = now
        # The key of a dead node runs out in any case, however long its ttl is.
        if key in victims:
            changed = now
        if key != "" or any(map(has_missed_vacancy, survivors)):
            undecided = now
        if now > undecided + RACE_SECONDS or now > changed + STALLED_AFTER_SECONDS:
            if key:
                text = f"{key} has the key, but no write gets through."
            elif key is None:
                text = "etcd does not answer. No server takes over."
            else:
                text = "No server takes over."
            cut.ended = time.time()
            cut.print_event(text, cut.ended)
            return False
        time.sleep(0.5)
    server, cut.ended = successor
    result = "The shop sells." if is_shop("shop") else "It accepts writes."
    cut.print_event(f"{server} {'takes over' if leader_died else 'still leads'}. {result}", cut.ended)
    return True


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="power-off",
        description="Cut the power of nodes, and show the failover.",
        epilog="Exit status: 0 if a server takes over, 1 if none does, 2 if a node could not be turned off.",
    )
    parser.add_argument("nodes", nargs="*", metavar="NODE", help="default: the server that accepts writes")
    parser.add_argument("--at-once", action="store_true", help="do not hold back the clients for a second first")
    # The drill's `replica-lag`. A longer lag would need a longer timeout, so it is not offered to users.
    parser.add_argument("--lag", type=int, default=0, help=argparse.SUPPRESS)
    parser.add_argument("--keep-ssh", action="store_true", help="let `heal` revive the nodes from any other node")
    parser.add_argument("--no-wait", action="store_true", help="return as soon as the nodes are off")
    arguments = parser.parse_args()
    others = [node for node in read_nodes() if node != socket.gethostname()]
    if unknown := [node for node in arguments.nodes if node not in others]:
        parser.error(f"{unknown[0]} is not one of the other nodes: {', '.join(others)}")
    if is_shop("shop") and os.geteuid():
        parser.error("while the shop is open, only root can cut the power")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    cut = PowerCut(time.time(), time.time())
    cut.save()
    try:
        victims = list(dict.fromkeys(arguments.nodes)) or find_victims()
        if socket.gethostname() in victims:
            raise StillOn(f"{socket.gethostname()} cannot turn itself off; run power-off on another node")
        leader_died = not arguments.nodes or bool(find_leaders(victims))
        cut_power(victims, at_once=arguments.at_once, keep_ssh=arguments.keep_ssh, lag=arguments.lag)
    except StillOn as error:
        cut.problem = str(error)
        cut.save()
        print(f"power-off: {error}", file=sys.stderr)
        return NOT_OFF
    cut.problem = ""
    cut.ended = time.time()
    announce(cut, victims)
    cut.save()
    if arguments.no_wait:
        return 0
    has_leader = follow_failover(cut, victims, leader_died=leader_died)
    cut.save()
    return 0 if has_leader else NO_TAKEOVER
