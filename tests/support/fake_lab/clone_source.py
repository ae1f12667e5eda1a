"""The lab from which a class is cloned, on the engine in memory."""

import json
from collections import Counter
from dataclasses import replace

from pghalab.classroom.labs import disk_guard
from pghalab.lab.settings import default_settings
from pghalab.lab.snapshots import clone, scripts

SOURCE = replace(default_settings("pgha"), password="secret", origin="file")


class Disk:
    """Answers the scripts of snapshots, and fails when asked to."""

    def __init__(self):
        self.ran: Counter[str] = Counter()
        self.fails = ""
        """The script that fails, by name."""
        self.password = "secret"
        """The password in the data that is cloned."""
        self.size = 1

    def answers(self, node, command):
        if command[0] == clone.PYTHON:
            name = "CLONE"
            printed = json.dumps({"password": self.password, "size": 42}) + "\n"
        else:
            known = {**vars(scripts), "SIZE": disk_guard.MEASURE}
            name = next((key for key, value in known.items() if value == command[2]), "")
            printed = {
                "MEASURE": "100\n10000000000\n",
                "KEEP": "42\n",
                "SAVE": "etcd patroni",
                "SIZE": str(self.size),
            }.get(name, "")
        self.ran[name] += 1
        return (1, "interrupted") if self.fails and name == self.fails else (0, printed)


def nodes(docker, lab):
    return {one.name: one.id for one in docker.held.values() if one.labels.get("pghalab.lab") == lab}
