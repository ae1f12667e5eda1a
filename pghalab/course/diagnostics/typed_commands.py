"""Mistakes in typed commands that show in the command itself or in its output."""

from __future__ import annotations

import re

from pghalab.course.checks.probe import LABELS
from pghalab.course.diagnostics.base import Diagnosis
from pghalab.course.diagnostics.etcd import START_ETCD
from pghalab.course.diagnostics.patroni_yaml import PATRONICTL, START_PATRONI

_PATRONICTL = re.compile(r"(?<![\w/.-])patronictl (?!(?:-c|--config-file|--help)\b)")
_NO_CONFIGURATION = ("Can not find suitable configuration", "No cluster names were provided")
_DASH = re.compile("(?<![^\\s=])([\u2010-\u2015\u2212]+)(?=\\w)")
"""A dash before an option that the shell does not know, as in text from a PDF or a chat."""
_QUOTES = str.maketrans("\u201c\u201d\u201e\u201f\u2018\u2019\u201a\u201b\u00a0", "\"\"\"\"'''' ")
"""Quotes, and the space that does not separate words."""
_YAML_ERROR = re.compile(r"^yaml\.\w+\.(?:Scanner|Parser)Error: .*", re.MULTILINE)
_YAML_LINE = re.compile(r'^ *in "[^"]*", (line \d+), column \d+', re.MULTILINE)
_UNIT = r"(?P<unit>patroni|etcd|postgresql|pgbouncer|haproxy)(?:-\d+|@[\w-]+|\.service)*(?!\S)"
_SYSTEMCTL = re.compile(rf"(?<![\w/.-])systemctl(?: +-\S+)* +(?P<verb>[a-z-]+)(?: +-\S+)* +{_UNIT}")
_SERVICE = re.compile(rf"(?<![\w/.-])service +{_UNIT} +(?P<verb>[a-z-]+)")
_NO_UNIT = (".service not found", "unrecognized service")
_START = {
    "patroni": START_PATRONI,
    "etcd": START_ETCD,
    "pgbouncer": "nohup pgbouncer /pgha/config/pgbouncer.ini > /tmp/pgbouncer.log 2>&1 &",
    "haproxy": "haproxy -D -f /pgha/config/haproxy.cfg",
}
"""The commands of the lessons, by program."""
_LABELS = {**LABELS, "postgresql": "PostgreSQL", "pgbouncer": "PgBouncer", "haproxy": "HAProxy"}


def find_in_output(node: str, command: str, output: str) -> tuple[Diagnosis, ...]:
    """Return the diagnosis of a command that was typed on a node and did not complete its step."""
    typed = _replace_typography(command)
    if typed != command:
        problem = f"The command on {node} has dashes, quotes or spaces that are not those of the keyboard."
        return (Diagnosis("typography", problem, f"They come from a PDF or a chat. Run: {typed}", (node,)),)
    if _PATRONICTL.search(command) and any(error in output for error in _NO_CONFIGURATION):
        problem = f"`patronictl` on {node} cannot find the cluster, because the option -c is missing."
        corrected = _PATRONICTL.sub(f"{PATRONICTL} ", command)
        return (Diagnosis("patronictl-without-configuration", problem, f"Run: {corrected}", (node,)),)
    if "edit-config" in command and _YAML_ERROR.search(output):
        # The last position marks the error; the earlier positions are its context.
        positions = _YAML_LINE.findall(output)
        where = f", {positions[-1]}" if positions else ""
        problem = f"The new configuration is not valid YAML{where}. Nothing was changed."
        todo = "Indent with spaces, and equally within a list or mapping. Then run the command again."
        return (Diagnosis("configuration-not-yaml", problem, todo, (node,)),)
    return _find_systemd_command(node, command, output)


def _find_systemd_command(node: str, command: str, output: str) -> tuple[Diagnosis, ...]:
    """Return the diagnosis of a command for systemd, which does not start the services of the lessons."""
    typed = _SYSTEMCTL.search(command) or _SERVICE.search(command)
    # The nodes imitate the units of Patroni and etcd.
    if typed is None or (typed["unit"] in ("patroni", "etcd") and not any(error in output for error in _NO_UNIT)):
        return ()
    by_patroni = typed["unit"] == "postgresql"
    program = "patroni" if by_patroni else typed["unit"]
    problem = f"{_LABELS[typed['unit']]} on {node} is not a service of systemd, so `{typed[0]}` does not control it."
    reason = "Patroni starts and stops PostgreSQL. " if by_patroni else ""
    todo = f"{reason}Run this as postgres on {node}: {_find_replacement(program, typed['verb'])}"
    return (Diagnosis("systemd-missing", problem, todo, (node,)),)


def _find_replacement(program: str, verb: str) -> str:
    """Return the command that does the same without systemd."""
    if verb in ("status", "is-active", "show"):
        return f"pgrep -a -x {program}"
    stop = f"pkill -x {program}"
    if verb == "stop":
        return stop
    wait = f"{stop}; while pgrep -x {program} > /dev/null; do sleep 1; done; " if "restart" in verb else ""
    return f"{wait}{_START[program]}"


def _replace_typography(command: str) -> str:
    """Return the command with the dashes, quotes and spaces of a keyboard."""
    return _DASH.sub(lambda dash: "--" if dash[1] == "\u2014" else "-" * len(dash[1]), command).translate(_QUOTES)
