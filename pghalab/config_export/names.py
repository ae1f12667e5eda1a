"""The names that the user can choose for an exported cluster: `--cluster`, `--stanza` and `--database`."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from pghalab.lab.types import LabError

NAME_PATTERN = r"[A-Za-z][A-Za-z0-9_-]{0,62}"
"""Such a name needs no escaping in any file, and PostgreSQL does not shorten it."""
_RESERVED_BY_OPTION = {
    "stanza": "global",
    # The keywords of pg_hba.conf, the roles and databases that exist already, and the name of takeover.sql.
    "database": "all|replication|same(user|role|group)|public|none|pg_.*|postgres|replicator|pgbouncer|template[01]"
    "|takeover",
}


@dataclass(frozen=True)
class Names:
    """Patroni's scope, pgBackRest's stanza, and the application's database, whose owner has the same name."""

    cluster: str = "pgha_patroni_cluster"
    stanza: str = "pgha"
    database: str = "shop"


def parse_names(names_by_option: Mapping[str, str]) -> Names:
    """Return these names, with the default for each missing one; raises LabError."""
    for option, name in names_by_option.items():
        if not re.fullmatch(NAME_PATTERN, name):
            raise LabError(
                f"“{name}” is not a name for `--{option}`.",
                fix="Begin with a letter, and use at most 63 letters, digits, hyphens and underscores.",
            )
        if re.fullmatch(_RESERVED_BY_OPTION.get(option, ""), name, re.IGNORECASE):
            raise LabError(f"The {option} cannot have the name {name}.", fix="Use another one.")
    return Names(**names_by_option)
