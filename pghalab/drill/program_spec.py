"""The user's program as it was given to `pghalab drill`, and how it gets its connection settings.

It gets them in libpq's environment variables, in `DATABASE_URL`, and through placeholders such as `{url}`.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from urllib.parse import quote

from pghalab.drill.models import ConnectionTarget

_PLACEHOLDER = re.compile(r"\{(\w+)\}")
_NEEDS_SHELL = re.compile(r"[;&|<>$`*~\n]|^\s*\w+=")
# These describe how a client behaves. Other variables with PG can name another server (PGHOSTADDR, PGSERVICE), or
# need its certificates and passwords (PGSSLMODE, PGPASSFILE).
_INHERITED_PG_VARIABLES = frozenset(
    {
        "PGAPPNAME",
        "PGCLIENTENCODING",
        "PGCONNECT_TIMEOUT",
        "PGDATESTYLE",
        "PGLOADBALANCEHOSTS",
        "PGOPTIONS",
        "PGTARGETSESSIONATTRS",
        "PGTZ",
    }
)


@dataclass(frozen=True, slots=True)
class ProgramSpec:
    """What to run. Arguments and variables can contain secrets."""

    image: str = ""
    """Empty for a program on this machine."""
    command: tuple[str, ...] = field(default=(), repr=False)
    """The command and its arguments. With an image they are optional, and replace the image's CMD."""
    env: tuple[str, ...] = field(default=(), repr=False)
    """The values of `--env`: `NAME=VALUE`, or `NAME` to pass on a variable from the user's environment."""
    networks: tuple[str, ...] = ()
    """The user's container networks that the program joins, in addition to the lab's network."""

    @property
    def name(self) -> str:
        """The image or the first word of the command."""
        return self.image or self.command[0]

    def build_command(self, target: ConnectionTarget, command: Sequence[str] = ()) -> list[str]:
        """Return the program's command, or `command` if it is given, with its placeholders replaced."""
        return [expand(word, target) for word in command or self.command]

    def describe(self, variables: Mapping[str, str]) -> list[str]:
        """Return lines with the command, and with the environment variables that can hold connection settings."""
        named = {entry.partition("=")[0] for entry in self.env}
        settings = [f"{name}={value}" for name, value in variables.items() if name in named or name.startswith("PG")]
        return [" ".join(self.command), *settings]

    def build_environment(self, target: ConnectionTarget, user_variables: Mapping[str, str]) -> dict[str, str]:
        """Return the program's environment. A program in a container does not inherit `user_variables`."""
        values = list_placeholders(target)
        connection = {
            "PGHOST": values["hosts"],
            "PGPORT": values["port"],
            "PGDATABASE": target.database,
            "PGUSER": target.user,
            "PGPASSWORD": target.password,
            "DATABASE_URL": values["url"],
        }
        inherited = {
            name: value
            for name, value in user_variables.items()
            if not self.image and (not name.startswith("PG") or name in _INHERITED_PG_VARIABLES)
        }
        variables = inherited | connection
        for entry in self.env:
            name, has_value, value = entry.partition("=")
            if has_value:
                variables[name] = expand(value, target)
            # `--env DATABASE_URL` must not send the program to the user's real database.
            elif name in user_variables and name not in connection:
                variables[name] = user_variables[name]
        return variables


def list_placeholders(target: ConnectionTarget) -> dict[str, str]:
    """Return the values of the placeholders by name. The URLs have no query string, so the user can append one."""
    hostports = ",".join(f"{host}:{target.port}" for host in target.hosts)
    user, password, database = (quote(text, safe="") for text in (target.user, target.password, target.database))
    return {
        "hosts": ",".join(target.hosts),
        "hostports": hostports,
        "host": target.hosts[0],
        "port": str(target.port),
        "database": target.database,
        "user": target.user,
        "password": target.password,
        "url": f"postgresql://{user}:{password}@{hostports}/{database}",
        "jdbc_url": f"jdbc:postgresql://{hostports}/{database}",
    }


def split_command(text: str) -> tuple[str, ...]:
    """Return the words of a command; raises ValueError. As in make, only a command that needs a shell gets one."""
    return ("sh", "-c", text) if _NEEDS_SHELL.search(text) else tuple(shlex.split(text))


def expand(text: str, target: ConnectionTarget) -> str:
    """Replace placeholders such as `{url}` in a text with the target's connection settings."""
    values = list_placeholders(target)
    return _PLACEHOLDER.sub(lambda match: values.get(match[1], match[0]), text)
