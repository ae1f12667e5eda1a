"""Features of a real cluster that Patroni deletes without an error, and that a procedure must therefore mind."""

import re
import time
from enum import Enum, auto

from tests.support.live.answers.cluster import HBA_FILE, OFFICE, SERVERS, wait_until

SLOT = "search"
CARTS = 1000
READ_SLOT = (
    f"pg_recvlogical -d service=shop -S {SLOT} -P test_decoding --create-slot --start -F 1 -s 1 -f /root/changes"
)


class Feature(Enum):
    LOGICAL_SLOT = auto()
    UNLOGGED_ROWS = auto()
    RULE_BY_HAND = auto()


class Features:
    """A logical slot that Patroni does not know, rows in an unlogged table, and a rule that is only in the files."""

    def __init__(self, cluster):
        self._cluster = cluster
        self._reading_since = 0
        self.rule = f"hostssl postgres shop {cluster.addresses[OFFICE]}/32 scram-sha-256"

    def add(self, leader):
        """Add all three to the running cluster. None of them would survive its start."""
        cluster = self._cluster
        cluster.ask_shop(f"insert into carts select from generate_series(1, {CARTS})")
        self.add_rule_by_hand()
        cluster.query(leader, "alter role shop replication")
        cluster.run_as_root(OFFICE, f"systemd-run -p User=root {READ_SLOT}")
        wait_until(lambda: self._is_slot_active(leader), "the client of the slot")
        self._reading_since = time.time_ns()

    def _is_slot_active(self, leader):
        query = "select state from pg_stat_replication where application_name = 'pg_recvlogical'"
        return self._cluster.query(leader, query) == "streaming"

    def add_rule_by_hand(self):
        """Append the rule to each server's file, with a comment and tabs."""
        lines = "\n# By hand\n" + self.rule.replace(" ", "\t")
        for name in SERVERS:
            self._cluster.run(name, f"echo '{lines}' >> {HBA_FILE}; psql -c 'select pg_reload_conf()'")

    def move_rule_to_list(self, leader):
        """Add the rule to the dynamic configuration."""
        self._cluster.add_rule(leader, self.rule)

    def ignore_slot(self, leader):
        """Name the slot below `ignore_slots`."""
        self._cluster.configure_and_wait(leader, f"-s 'ignore_slots=[{{name: {SLOT}}}]'")

    def copy_slot_to_replicas(self, leader):
        """Name the slot below `slots`, and wait until the replicas have restarted with it."""
        cluster = self._cluster
        slot = f"slots.{SLOT}={{type: logical, database: shop, plugin: test_decoding}}"
        cluster.configure(leader, f"-s '{slot}' -s ignore_slots=null")
        for name in SERVERS:
            cluster.wait(name, f"psql -Atc 'table pg_replication_slots' | grep {SLOT}")
        cluster.find_roles()

    def list_lost(self, leader):
        """Return the features that are gone. A slot that remains must deliver each order."""
        cluster = self._cluster
        cluster.wait_for_order()
        lost = set()
        if cluster.query(leader, f"select 1 from pg_replication_slots where slot_name = '{SLOT}'"):
            orders = {number for number in cluster.read_confirmed() if int(number) > self._reading_since}
            assert orders
            wait_until(lambda: orders <= self._read_delivered(), "all orders from the slot")
        else:
            lost.add(Feature.LOGICAL_SLOT)
        if cluster.ask_shop("select count(*) from carts") != str(CARTS):
            lost.add(Feature.UNLOGGED_ROWS)
        if not all(map(self._admits_by_rule, SERVERS)):
            lost.add(Feature.RULE_BY_HAND)
        return lost

    def _read_delivered(self):
        return set(re.findall(r"number\[bigint\]:(\d+)", self._cluster.run_as_root(OFFICE, "cat /root/changes")))

    def _admits_by_rule(self, name):
        server = f"host={self._cluster.addresses[name]} target_session_attrs=any connect_timeout=0"
        status, printed = self._cluster.machines.run(OFFICE, f"psql 'service=shop dbname=postgres {server}' -c select")
        assert status == 0 or "no pg_hba.conf entry" in printed, printed
        return status == 0
