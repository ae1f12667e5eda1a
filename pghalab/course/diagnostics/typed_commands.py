"""Mistakes in typed commands that show in the command itself or in its output."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Literal

from pghalab.course.checks.probe import LABELS
from pghalab.course.config_files.reference import PATHS
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.fixes import PATRONICTL

Role = Literal["server", "proxy", "client"]
_PATRONICTL = re.compile(r"(?<![\w/.-])patronictl (?!(?:-c|--config-file|--help)\b)")
_NO_CONFIGURATION = ("Can not find suitable configuration", "No cluster names were provided")
_DASH = re.compile("(?<![^\\s=])([\u2010-\u2015\u2212]+)(?=\\w)")
"""A dash before an option that the shell does not know, as in text from a PDF or a chat."""
_QUOTES = str.maketrans("\u201c\u201d\u201e\u201f\u2018\u2019\u201a\u201b\u00a0", "\"\"\"\"'''' ")
"""Maps typographic quotes and the non-breaking space to ASCII."""
_YAML_ERROR = re.compile(r"^yaml\.\w+\.(?:Scanner|Parser)Error: .*", re.MULTILINE)
_YAML_LINE = re.compile(r'^ *in "[^"]*", (line \d+), column \d+', re.MULTILINE)
_UNIT = r"(?P<unit>patroni|etcd|postgresql|pgbouncer|haproxy)(?:-\d+|@[\w-]+|\.service)*(?!\S)"
_SYSTEMCTL = re.compile(rf"(?<![\w/.-])systemctl(?: +-\S+)* +(?P<verb>[a-z-]+)(?: +-\S+)* +{_UNIT}")
_SERVICE = re.compile(rf"(?<![\w/.-])service +{_UNIT} +(?P<verb>[a-z-]+)")
_NO_UNIT = (".service not found", "unrecognized service")
_PROXY_STARTS = {
    "pgbouncer": "pgbouncer -d -q /pgha/config/pgbouncer.ini",
    "haproxy": "haproxy -D -f /pgha/config/haproxy.cfg",
}
"""The commands of the lessons, by program."""
_LABELS = {**LABELS, "postgresql": "PostgreSQL", "pgbouncer": "PgBouncer", "haproxy": "HAProxy"}


def get_node_role(node: str, nodes: Sequence[str], data_nodes: int) -> Role:
    """Return what the lessons use a node for besides etcd: `server` (PostgreSQL), `proxy` or `client`.

    The first `data_nodes` of `nodes` are servers. Of the others, the last one is the proxy.
    """
    if node not in nodes[data_nodes:]:
        return "server"
    return "proxy" if node == nodes[-1] else "client"


def find_in_output(node: str, command: str, output: str, role: Role = "server") -> tuple[Diagnosis, ...]:
    """Return the diagnosis of a command that was typed on a node and did not complete its step."""
    typed = _replace_typography(command)
    if typed != command:
        problem = f"The command on {node} has dashes, quotes or spaces that are not those of the keyboard."
        return (Diagnosis("typography", problem, f"They come from a PDF or a chat. Run: {typed}", (node,)),)
    if role == "server" and _PATRONICTL.search(command) and any(error in output for error in _NO_CONFIGURATION):
        problem = f"`patronictl` on {node} cannot find the cluster, because the option -c is missing."
        corrected = _PATRONICTL.sub(f"{PATRONICTL} ", command)
        return (Diagnosis("patronictl-without-configuration", problem, f"Run: {corrected}", (node,)),)
    if "edit-config" in command and _YAML_ERROR.search(output):
        # The last position marks the error; the earlier positions are its context.
        positions = _YAML_LINE.findall(output)
        where = f", {positions[-1]}" if positions else ""
        problem = f"The new configuration is not valid YAML{where}. Nothing was changed."
        fix = "Indent with spaces, and equally within a list or mapping. Then run the command again."
        return (Diagnosis("configuration-not-yaml", problem, fix, (node,)),)
    return _find_systemd_command(node, command, output, role)


def _find_systemd_command(node: str, command: str, output: str, role: Role) -> tuple[Diagnosis, ...]:
    """Diagnose a `systemctl` or `service` command for a missing unit. Nodes emulate only those of Patroni and etcd."""
    typed = _SYSTEMCTL.search(command) or _SERVICE.search(command)
    if typed is None or (typed["unit"] in PATHS and not any(error in output for error in _NO_UNIT)):
        return ()
    unit = typed["unit"]
    problem = f"{_LABELS[unit]} on {node} is not a service of systemd, so `{typed[0]}` does not control it."
    if unit in ("patroni", "postgresql") and role != "server":
        problem = f"{node} has no service for {_LABELS[unit]}."
        fix = "It is not one of the database servers. The prompt of a shell shows its node."
    elif unit == "postgresql":
        fix = "Patroni starts and stops PostgreSQL. Its unit is `patroni`."
    elif unit in _PROXY_STARTS and role == "proxy":
        fix = f"Run this as postgres on {node}: {_find_replacement(unit, typed['verb'])}"
    elif unit in _PROXY_STARTS:
        fix = "The lessons run it on another node."
    elif typed.re is _SERVICE:
        problem = f"`service` does not know {_LABELS[unit]} on {node}."
        fix = f"Run: sudo systemctl {typed['verb']} {unit}"
    else:
        problem = f"{node} has no service for {_LABELS[unit]}."
        fix = f"The lab provides it once /pgha/config/{unit}.yaml exists there."
    return (Diagnosis("systemd-missing", problem, fix, (node,)),)


def _find_replacement(program: str, verb: str) -> str:
    """Return the command that does the same without systemd."""
    if verb == "start":
        return _PROXY_STARTS[program]
    stop = f"pkill -x {program}"
    if verb == "stop":
        return stop
    if verb in ("restart", "reload"):
        return f"{stop}; while pgrep -x {program} > /dev/null; do sleep 1; done; {_PROXY_STARTS[program]}"
    return f"pgrep -a -x {program}"


def _replace_typography(command: str) -> str:
    """Return the command with its typographic dashes, quotes and spaces replaced by ASCII."""
    return _DASH.sub(lambda dash: "--" if dash[1] == "\u2014" else "-" * len(dash[1]), command).translate(_QUOTES)
