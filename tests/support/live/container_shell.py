"""Inspect a real cluster through the engine, without pghalab."""

import time


class Shell:
    """Runs commands in the containers of a lab through the engine, without pghalab."""

    def __init__(self, engine, settings):
        self._api = engine.api
        self._settings = settings

    def run(self, node, *command, user="postgres"):
        """Return the exit status and output of a command on a node; 255 if the node does not run."""
        found = self._api.containers(filters={"label": f"pghalab.lab={self._settings.name}", "name": f"^/{node}$"})
        if not found or "Paused" in found[0]["Status"]:
            return 255, ""
        made = self._api.exec_create(found[0]["Id"], list(command), user=user)["Id"]
        printed = self._api.exec_start(made).decode(errors="replace")
        return int(self._api.exec_inspect(made)["ExitCode"]), printed

    def sql(self, node, words):
        """Return the output of psql on a node, or None if it fails."""
        status, printed = self.run(node, "psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-c", words)
        return printed.strip() if status == 0 else None


def find_leader(course, shell):
    """Return the member that reports itself as the leader."""
    asks = ("curl", "-fsS", "-m", "5", "http://localhost:8008/primary")
    return next((name for name in course.settings.node_names[:3] if shell.run(name, *asks)[0] == 0), None)


def check_rows(course, shell, written):
    """Check that every data node has exactly the rows that were acknowledged."""
    for name in course.settings.node_names[:3] if written else ():
        limit = time.monotonic() + 60
        while (rows := shell.sql(name, "select n from soak order by n")) != "\n".join(map(str, written)):
            assert time.monotonic() < limit, f"{name} has {rows!r} of {written}"
            time.sleep(0.2)
