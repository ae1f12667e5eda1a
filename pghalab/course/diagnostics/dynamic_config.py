"""Keys of the dynamic configuration that Patroni ignores. `patronictl edit-config` accepts them without an error."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import chain

from pghalab.cluster.alert_kind import AlertKind
from pghalab.course.checks.node_files import get_value
from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics.base import (
    UNKNOWN,
    DiagnosisContext,
    Failure,
    MistakeType,
    Symptom,
    cluster_config,
    result_or_unknown,
)
from pghalab.course.diagnostics.config_keys import KEYS_BY_SECTION, PARAMETERS, StrayKey, find_stray_keys
from pghalab.course.diagnostics.fixes import EDIT_CONFIG
from pghalab.course.diagnostics.lost_settings import settings_lost
from pghalab.course.spelling import find_near_spelling
from pghalab.redact import Secrets

SETTINGS_LOST = "settings-lost"
_RULES: Key = ("postgresql", "pg_hba")
_PLAIN_TEXT = re.compile(r"[\w/][\w ./%=,-]*")
"""patronictl parses a value as YAML, so any other text needs quotes."""


async def _read_parameter_names(probe: ClusterProbe) -> set[str]:
    rows = await probe.query(await probe.leader(), "select name from pg_settings")
    return {str(row[0]).lower() for row in rows}


async def _find_misplaced(probe: ClusterProbe) -> list[tuple[StrayKey, Key]]:
    """Return each misplaced key with its correct path. Patroni's settings are found even if PostgreSQL is down."""
    config = await cluster_config(probe)
    names = await result_or_unknown(_read_parameter_names(probe))
    strays = find_stray_keys(config, () if names is UNKNOWN else names)
    return [(stray, stray.home) for stray in strays if stray.home is not None]


async def setting_misplaced(context: DiagnosisContext, *, of_postgres: bool) -> Sequence[Symptom]:
    """Detect settings in the wrong section: PostgreSQL's if `of_postgres` is true, else Patroni's."""
    config = await cluster_config(context.probe)
    symptoms = []
    for stray, home in await _find_misplaced(context.probe):
        if home != _RULES and (home[:-1] == PARAMETERS) == of_postgres:
            changes = {stray.key: None}
            if get_value(config, *home) != stray.value:
                changes[home] = stray.value
            detail = (
                f"{stray.key[-1]} has no effect {_describe_section(stray.key)}. It belongs {_describe_section(home)}"
            )
            symptoms.append(Symptom((), detail, format_change(context.probe, changes)))
    return symptoms


async def rules_misplaced(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect a pg_hba list in the wrong section.

    The result suggests no command as a fix, because moving the list would replace all the rules that are in effect.
    """
    misplaced = await _find_misplaced(context.probe)
    return [Symptom((), _describe_section(stray.key)) for stray, home in misplaced if home == _RULES]


async def key_unknown(context: DiagnosisContext) -> Sequence[Symptom]:
    """Detect keys that neither Patroni nor PostgreSQL has."""
    names = await _read_parameter_names(context.probe)
    if not names:
        return []
    known = sorted({*names, *chain.from_iterable(KEYS_BY_SECTION.values())})
    symptoms = []
    for stray in find_stray_keys(await cluster_config(context.probe), names):
        if stray.home is None:
            similar = next(filter(None, (find_near_spelling(name, known) for name in reversed(stray.key))), "")
            question = f" Did you mean {similar}?" if similar else ""
            symptoms.append(Symptom((), f"{'.'.join(stray.key)}.{question}"))
    return symptoms


def _describe_section(key: Key) -> str:
    return f"under {'.'.join(key[:-1])}" if key[:-1] else "at the top level"


def format_change(probe: ClusterProbe, values: Mapping[Key, object]) -> str:
    """Return the `patronictl edit-config` command that sets these keys. The value None removes a key.

    If `-s` and `-p` cannot express a key, or the command would show a secret, return the form that opens the editor.
    """
    options = []
    for key, value in values.items():
        text = value if isinstance(value, str) and _PLAIN_TEXT.fullmatch(value) else json.dumps(value)
        if key[:-1] == PARAMETERS:
            options += ["-p", f"{key[-1]}={text}"]
        elif key[:2] == PARAMETERS or any("." in name for name in key):
            return EDIT_CONFIG
        else:
            options += ["-s", f"{'.'.join(key)}={text}"]
    command = f"{EDIT_CONFIG} {shlex.join(options)} --force"
    return EDIT_CONFIG if Secrets([probe.lab.password]).spans(command) else command


MISTAKES: Mapping[str, MistakeType] = {
    SETTINGS_LOST: MistakeType(
        Failure.NONE,
        settings_lost,
        "The dynamic configuration has lost {detail}.",
        "In a patch, a key without indented lines below it deletes its whole section. Undo the edits since then, and "
        "make yours again. {command}",
        explains=(
            "postgres-setting-misplaced",
            "patroni-setting-misplaced",
            "hba-top-level",
            "setting-unknown",
            "archiving-failed",
            AlertKind.ARCHIVE_FAILING,
        ),
        assumes_tutorial=True,
    ),
    "postgres-setting-misplaced": MistakeType(
        Failure.NONE,
        partial(setting_misplaced, of_postgres=True),
        "PostgreSQL's setting {detail}.",
        "{command}",
    ),
    "patroni-setting-misplaced": MistakeType(
        Failure.NONE,
        partial(setting_misplaced, of_postgres=False),
        "Patroni's setting {detail}.",
        "{command}",
    ),
    "hba-top-level": MistakeType(
        Failure.NONE,
        rules_misplaced,
        "pg_hba has no effect {detail}. It belongs directly under postgresql.",
        f"Move the list. It then replaces all rules. {EDIT_CONFIG}",
    ),
    "setting-unknown": MistakeType(
        Failure.NONE,
        key_unknown,
        "Patroni ignores the unknown key {detail}",
        f"Correct its name. {EDIT_CONFIG}",
        is_concealable=True,
    ),
}
