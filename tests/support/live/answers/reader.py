"""A reader who types the pages of `pghalab ask` on the exported cluster, fills in values, and answers prompts."""

from __future__ import annotations

import io
import os
import subprocess
import sys
import time
from contextlib import redirect_stdout
from functools import cache
from pathlib import Path

from pghalab import cli
from pghalab.course.answers.pages import to_pattern
from pghalab.course.parsing.builtin_answer_lint import AFTERWARDS
from tests.support.live.answers import cluster as exported
from tests.support.live.answers.instructions import (
    REPLICAS,
    SHARED_PAGE,
    is_as_expected,
    read_instructions,
    read_shared_checks,
)
from tests.support.live.subjects import COURSE

CONFIRMATIONS = {r"\[y/N\]: $": "y\n", r"Primary \[\w+\]: $": "\n", r"\[now\]: $": "\n", r"\[\]: $": "\n"}
EDITOR = r'"/\S+" \d+'
"""The last line of vi, when it has opened a file."""
HOMES = "/var/lib/postgresql"
SAVED = f"{HOMES}/saved"
"""The parent of each SAVE_DIR and COPY_DIR."""


class Stopped(Exception):
    """A command has not printed what its page promises, so the reader does not continue."""

    def __init__(self, instruction, outputs):
        super().__init__(
            f"{instruction.heading}: {instruction.commands}\nmust print {instruction.expectation}\n{outputs}"
        )
        self.heading = instruction.heading
        self.commands = instruction.commands


@cache
def print_page(name):
    """Return what `pghalab ask NAME` prints."""
    with redirect_stdout(io.StringIO()) as printed:
        assert cli.main(["ask", name]) == 0
    return printed.getvalue()


class Reader:
    """Follows pages. `values` has each placeholder's text, or a function of the machine that returns it."""

    def __init__(self, cluster, computer=None):
        """`computer` is a folder for the commands that run on the reader's own computer."""
        self.cluster = cluster
        self.last_output = ""
        self.replica_count = REPLICAS
        self.max_wait_seconds = exported.MAX_WAIT_SECONDS
        self._computer = computer
        self._pages = 0
        self.answers = CONFIRMATIONS | self._read_passwords()
        self.values = self._describe_cluster()
        self.take_roles(*cluster.find_roles())
        for name in exported.SERVERS:
            cluster.run(name, f"mkdir -p {SAVED}")

    def _read_passwords(self):
        users = self.cluster.read_config(exported.SERVERS[0])["postgresql"]["authentication"]
        shop = self.cluster.run_as_root(exported.OFFICE, "sed -n 's/^password=//p' .pg_service.conf").split()[0]
        # pg_dump does not name the user.
        return {"(?:user postgres|^Password): $": users["superuser"]["password"] + "\n", "user shop: $": f"{shop}\n"}

    def _describe_cluster(self):
        addresses = self.cluster.addresses
        return {
            "ALL_HOSTS": ",".join(addresses[name] for name in exported.SERVERS),
            "API_URL": lambda name: f"https://{addresses[name]}:8008",
            "APP_USER": "shop",
            "BIN_DIR": "/usr/lib/postgresql/17/bin",
            "CERT_FILE": "/pgha/certs/node.crt",
            "CLUSTER": exported.NAME,
            "DATABASE": "shop",
            "DATA_DIR": exported.DATA_DIR,
            "ETCD_DATA_DIR": "/pgha/data/etcd",
            "ETCD_YAML": exported.ETCD_YAML,
            "HBA_FILE": exported.HBA_FILE,
            "PATRONI_YAML": exported.PATRONI_YAML,
            "PGPASS_FILE": f"{HOMES}/patroni.pgpass",
            "PG_LOG": lambda name: self.cluster.run(name, "ls -t /var/log/postgresql/pgha/*").split()[0],
            "POOL_HOST": addresses[exported.SERVERS[0]],
            "REPLICATION_USER": "replicator",
            "SAVE_DIR": lambda _: f"{SAVED}/page-{self._pages}",
            "COPY_DIR": f"{SAVED}/copy",
            "STANZA": "pgha",
            "TABLE": "public.orders",
            "UNLOGGED_TABLE": "carts",
        }

    def take_roles(self, leader, replica, other_replica):
        """Note which server is which."""
        self.leader = leader
        self.replica = replica
        self.other_replica = other_replica
        self.values |= {"LEADER": leader, "REPLICA": replica, "OTHER_REPLICA": other_replica}
        self.values["LEADER_HOST"] = self.cluster.addresses[leader]

    def follow(self, name, **values):
        """Follow a page and its shared checks up to its result, and return the outputs; raises Stopped."""
        self._pages += 1
        self.values |= values
        page = print_page(name)
        instructions = read_shared_checks(page, print_page(SHARED_PAGE)) + read_instructions(page)
        return [self.carry_out(instruction) for instruction in instructions if instruction.heading != AFTERWARDS]

    def finish(self, name):
        """Follow the last section of a procedure; raises Stopped."""
        self.follow_sections(name, AFTERWARDS)

    def follow_sections(self, name, *headings):
        """Follow only some sections of a procedure; raises Stopped."""
        instructions = [one for one in read_instructions(print_page(name)) if one.heading in headings]
        assert instructions
        for instruction in instructions:
            self.carry_out(instruction)

    def carry_out(self, instruction):
        """Run a block on its machines, and return their outputs; raises Stopped."""
        if instruction.condition and not is_as_expected(instruction.condition, self.last_output):
            return []
        deadline = time.monotonic() + self.max_wait_seconds
        while True:
            results = {
                name: self.type(name, instruction.commands, instruction.user) for name in self._find(instruction)
            }
            if self._is_satisfied(instruction, results):
                return [printed for _, printed in results.values()]
            if not instruction.may_take_time or time.monotonic() > deadline:
                raise Stopped(instruction, results)
            time.sleep(1)

    def type(self, name, commands, user="postgres"):
        """Fill in the placeholders, run commands in a terminal, and return their exit status and their output."""
        commands = self.fill(commands, name)
        if name is None:
            status, printed = self._run_on_computer(commands)
        else:
            # The application's machine has no user postgres.
            user = "root" if name == exported.OFFICE else user
            status, printed = self.cluster.machines.type(name, user, commands, self.answers)
        print(f"{time.strftime('%T')} {user}@{name}$ {commands}\n{printed[-1500:]}\n[{status}]")
        self.last_output = printed
        return status, printed

    def _run_on_computer(self, commands):
        environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
        done = subprocess.run(
            ["bash", "-c", commands], cwd=self._computer, env=environment, capture_output=True, text=True
        )
        return done.returncode, done.stdout + done.stderr

    def fill(self, text, machine=None):
        """Return a text with the values of its placeholders."""

        def find_value(match):
            value = self.values[match[0]]
            return value(machine) if callable(value) else value

        return to_pattern(COURSE.definition.placeholders).sub(find_value, text)

    def _find(self, instruction):
        """Return the machines of an instruction; None is the reader's computer."""
        match instruction.place:
            case "the leader" | "another etcd member":
                return [self.leader]
            case "the replica" | "the old leader" | "any server" | "that server" | "any etcd member":
                return [self.replica]
            case "each replica":
                return [self.replica, self.other_replica]
            case "each server" | "each etcd member":
                return exported.SERVERS
            case "the backup machine":
                return [exported.BACKUP_MACHINE]
            case "the application's machine":
                return [exported.OFFICE]
            case "your computer":
                return [None]
            case placeholders:
                return [self.values[name.strip("`")] for name in placeholders.split(" and ")]

    def _is_satisfied(self, instruction, results):
        if not all(_has_worked(instruction, status, printed) for status, printed in results.values()):
            return False
        if instruction.expectation == "the same" and len({printed for _, printed in results.values()}) != 1:
            return False
        return not instruction.expectation or all(
            is_as_expected(self.fill(instruction.expectation, name), printed, self.replica_count)
            for name, (_, printed) in results.items()
        )


def _has_worked(instruction, status, printed):
    if status == 0 or (status == 1 and not printed and "grep " in instruction.commands):
        return True
    if status == 1 and "diff " in instruction.commands:
        return all(line.startswith(("<", ">")) for line in printed.splitlines())
    # Other programs report a state with their status. But psql's error can quote the expected word.
    return bool(instruction.expectation) and "psql " not in instruction.commands
