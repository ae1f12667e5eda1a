"""Select the user's Patroni settings that a drill can apply, and find Patroni's corrections.

The settings come from a file in which the user has the Patroni configuration of their own cluster. A correction is a
value that Patroni changes by itself and logs, such as a `loop_wait` that is too long for the `ttl`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pghalab.drill.models import SettingsResult
from pghalab.drill.setting_names import explain_mistake
from pghalab.drill.settings_file import SettingsError, SettingValue, read_settings_file
from pghalab.failures import DRILL_FAILURES, FAILURES, Failure
from pghalab.text import join_words

_REPLICAS = 2
_BOOLEANS = dict.fromkeys(("true", "on", "yes", "1"), True) | dict.fromkeys(("false", "off", "no", "0"), False)
_COMMIT_LEVELS = {word: "on" if value else "off" for word, value in _BOOLEANS.items()} | {
    level: level for level in ("local", "remote_write", "remote_apply")
}
_NULLS = ("", "~", "null")
_INTEGER = re.compile(r"([-+]?(?:0|[1-9][0-9]{0,18}))(?:\.0+)?")
_PLAIN_NAME = re.compile(r"etcd3|[a-z]{1,20}(?:[_.][a-z]{1,20}){0,7}")
_FIX_VALUE = "Correct the value, or remove it to get Patroni's default."


@dataclass(frozen=True, slots=True)
class _Setting:
    """The default and the allowed values of a Patroni setting that a drill can apply."""

    default: object
    """Patroni's default."""
    allowed: range | Mapping[str, object]

    def parse(self, text: str) -> object | None:
        """Return the value of a text; None if it is not allowed."""
        if not isinstance(self.allowed, range):
            return self.allowed.get(text.lower())
        match = _INTEGER.fullmatch(text.replace("_", ""))
        return int(match[1]) if match and int(match[1]) in self.allowed else None

    def describe(self) -> str:
        """Return the allowed values, for an error."""
        if isinstance(self.allowed, range):
            return f"a whole number from {self.allowed[0]} to {self.allowed[-1]}, without a unit or a leading zero"
        *others, last = dict.fromkeys(str(value).lower() for value in self.allowed.values())
        return f"{', '.join(others)} or {last}"


_REWIND = "postgresql.use_pg_rewind"
_COMMIT = "postgresql.parameters.synchronous_commit"
_SETTINGS = {
    # Times below Patroni's minimums are allowed, so that the report shows how Patroni corrects them.
    "ttl": _Setting(30, range(601)),
    "loop_wait": _Setting(10, range(601)),
    "retry_timeout": _Setting(10, range(601)),
    "synchronous_mode": _Setting(False, {**_BOOLEANS, "quorum": "quorum"}),
    "synchronous_mode_strict": _Setting(False, _BOOLEANS),
    "synchronous_node_count": _Setting(1, range(101)),
    "failsafe_mode": _Setting(False, _BOOLEANS),
    "check_timeline": _Setting(False, _BOOLEANS),
    "maximum_lag_on_failover": _Setting(1048576, range(2**63)),
    "maximum_lag_on_syncnode": _Setting(-1, range(-1, 2**63)),
    "primary_start_timeout": _Setting(300, range(86401)),
    "primary_stop_timeout": _Setting(0, range(-1, 86401)),
    _REWIND: _Setting(False, _BOOLEANS),
    "postgresql.use_slots": _Setting(True, _BOOLEANS),
    _COMMIT: _Setting("on", _COMMIT_LEVELS),
}
_OLD_NAMES = {"primary_start_timeout": "master_start_timeout", "primary_stop_timeout": "master_stop_timeout"}
_LOCAL = (_REWIND, _COMMIT)
"""The settings for which a node's own file overrides the cluster's configuration."""
_EFFECTIVE = (
    "ttl",
    "loop_wait",
    "retry_timeout",
    "synchronous_mode",
    "synchronous_mode_strict",
    "failsafe_mode",
    "maximum_lag_on_failover",
    "primary_start_timeout",
    _COMMIT,
)
_ELECTIONS = tuple(failure for failure in DRILL_FAILURES if FAILURES[failure].kills_leader)
_TESTED_BY: Mapping[str, tuple[Failure, ...]] = {
    "ttl": _ELECTIONS,
    "loop_wait": DRILL_FAILURES,
    "retry_timeout": ("etcd-loss",),
    "failsafe_mode": ("etcd-loss",),
    "synchronous_mode": DRILL_FAILURES,
    "synchronous_node_count": ("replica-lag",),
    "synchronous_commit": ("replica-lag",),
    "maximum_lag_on_failover": ("replica-lag",),
}
"""The failures whose result depends on a setting. No failure depends on the other settings."""
_SECTIONS = ("bootstrap", "postgresql", "postgresql.parameters")
"""The sections whose keys are names of settings. In others, such as `slots`, the user chooses the keys."""
_CLUSTER_KEYS = {name for name in _SETTINGS if "." not in name} | {*_OLD_NAMES.values(), "pause", "standby_cluster"}
_NODE_KEYS = {"scope", "restapi", "bootstrap"}

_TOO_SMALL = re.compile(r"\b(ttl|loop_wait|retry_timeout)=(-?\d+) can't be smaller than (\d+), adjusting")
_RULE = "loop_wait + 2*retry_timeout <= ttl"
_REDUCED = re.compile(r"\b(loop_wait|retry_timeout) from (\d+) to (\d+)")


@dataclass(frozen=True, slots=True)
class PatroniSettings:
    """The settings from the user's file. They quote no free text of that file, which can contain secrets."""

    patch: dict[str, Any]
    """The body for a PATCH of Patroni's /config. It has all known settings, so that none keeps the lab's value."""
    applied: tuple[str, ...]
    ignored: tuple[str, ...]
    notes: tuple[str, ...]


def read_user_settings(name: str) -> PatroniSettings:
    """Read the settings from a file, or from standard input for `-`; raises LabError."""
    try:
        return _select_settings(read_settings_file(name))
    except SettingsError as error:
        raise error.to_lab_error(name) from None


def describe_settings(user: PatroniSettings, patroni_log: str, failures: Collection[Failure]) -> SettingsResult:
    """Return which settings were applied, ignored or not tested, and the corrections that Patroni has logged.

    An applied setting counts as not tested if none of the drill's `failures` depends on it.
    """
    changed = tuple(
        f"Patroni changed {name} from {old} to {new}, because {reason}."
        for name, old, new, reason in _find_corrections(patroni_log)
    )
    untested = []
    for text in user.applied:
        name = text.partition(":")[0]
        if set(failures).isdisjoint(_TESTED_BY.get(name, ())):
            untested.append(text)
    return SettingsResult(user.applied, changed, user.ignored, user.notes, tuple(untested))


def find_effective(config: Mapping[str, Any], patroni_log: str) -> dict[str, object]:
    """Return the settings that decide outage and loss, from the answer of GET /config and Patroni's log."""
    effective: dict[str, object] = {}
    for path in _EFFECTIVE:
        *parents, name = path.split(".")
        section = config
        for parent in parents:
            section = section.get(parent) or {}
        key = name if name in section else _OLD_NAMES.get(name, name)
        value = _SETTINGS[path].parse(str(section.get(key)))
        effective[name] = _SETTINGS[path].default if value is None else value
    for name, old, new, _ in _find_corrections(patroni_log):
        if effective[name] == old:
            effective[name] = new
    return effective


def _find_corrections(patroni_log: str) -> list[tuple[str, int, int, str]]:
    """Return the name, old value, new value and reason of each correction, once and in their order."""
    corrections = []
    for line in patroni_log.splitlines():
        if match := _TOO_SMALL.search(line):
            corrections.append((match[1], int(match[2]), int(match[3]), "that is its minimum"))
        elif _RULE in line:
            reason = f"it requires {_RULE}"
            corrections += [
                (name, int(old), int(new), reason) for name, old, new in _REDUCED.findall(line) if old != new
            ]
    return list(dict.fromkeys(corrections))


def _select_settings(root: Mapping[str, SettingValue]) -> PatroniSettings:
    values, notes = _collect(root)
    chosen: dict[str, object] = {}
    for name, setting in _SETTINGS.items():
        old_name = _OLD_NAMES.get(name, name)
        written = name if name in values else old_name
        value = values.pop(written, None)
        values.pop(old_name, None)
        if value is None:
            continue
        chosen[name] = setting.parse(value.content) if isinstance(value.content, str) else None
        if chosen[name] is None:
            raise SettingsError(f"{written} must be {setting.describe()}", value.line, _FIX_VALUE)
    notes += _explain_mistakes(values)
    count = chosen.get("synchronous_node_count")
    if isinstance(count, int) and count > _REPLICAS:
        chosen["synchronous_node_count"] = _REPLICAS
        notes.append(f"Your synchronous_node_count is {count}, but the lab has only {_REPLICAS} replicas.")
    pause = values.pop("pause", None)
    if pause and _BOOLEANS.get(str(pause.content).lower()):
        notes.append("Your cluster is paused, so it has no automatic failover. The drill ran without pause.")
    if len(chosen) < len(_SETTINGS):
        example = "" if _REWIND in chosen else ", such as use_pg_rewind: false"
        notes.append(f"Settings that are not in your file have Patroni's defaults{example}.")
    applied = tuple(f"{name.rpartition('.')[2]}: {str(value).lower()}" for name, value in chosen.items())
    return PatroniSettings(_build_patch(chosen), applied, tuple(sorted(values)), tuple(notes))


def _explain_mistakes(values: Mapping[str, SettingValue]) -> list[str]:
    """Return notes about mistakes in the user's file, such as a key with capital letters.

    The drill ignores these settings, and so does Patroni on the user's own cluster.
    """
    notes = []
    if capitalized := [name for name in values if name != name.lower()]:
        notes.append(f"Patroni ignores {join_words(capitalized)}, and so did the drill. Its keys are in lower case.")
    for name in values:
        if name not in capitalized and (note := explain_mistake(name)):
            notes.append(note)
    return notes


def _collect(root: Mapping[str, SettingValue]) -> tuple[dict[str, SettingValue], list[str]]:
    """Return the values that Patroni would use, by dotted name, and notes on the section that they come from."""
    parent = _get_section(root, "bootstrap") or root
    if dcs := _get_section(parent, "dcs"):
        values = dict(_flatten(dcs))
        notes = ["Patroni reads bootstrap.dcs only once. `patronictl show-config` prints the settings in use."]
        misplaced = []
        for name, value in _flatten(root):
            if name in _LOCAL or name not in {*_SETTINGS, *_CLUSTER_KEYS, "dcs", "bootstrap.dcs"}:
                values[name] = value
            elif not name.endswith("dcs"):
                misplaced.append(name)
        if misplaced:
            notes.append(f"Patroni ignores {join_words(misplaced)} outside bootstrap.dcs, and so did the drill.")
        return values, notes
    if not _CLUSTER_KEYS & root.keys():
        if _NODE_KEYS & root.keys():
            raise SettingsError("it has no bootstrap.dcs, so the cluster's settings are not in it")
        if not {"parameters", "use_pg_rewind", "use_slots"} & _get_section(root, "postgresql").keys():
            problem = "it has no setting of Patroni"
            if any(key.lower() in _CLUSTER_KEYS for key in root):
                problem += ", whose keys are in lower case"
            raise SettingsError(problem)
    return dict(_flatten(root)), []


def _get_section(parent: Mapping[str, SettingValue], name: str) -> Mapping[str, SettingValue]:
    content = parent[name].content if name in parent else None
    return content if isinstance(content, Mapping) else {}


def _flatten(section: Mapping[str, SettingValue], parent: str = "") -> Iterator[tuple[str, SettingValue]]:
    """Yield the values with dotted names that are safe to print."""
    for written, value in section.items():
        # PostgreSQL ignores the case of its parameters, but Patroni does not ignore that of its keys.
        key = written.lower() if parent == "postgresql.parameters" else written
        name = f"{parent}.{key}" if parent else key
        if isinstance(value.content, str) and value.content.lower() in _NULLS:
            continue
        # Only parameters of extensions have dots. Patroni does not read `postgresql.use_slots` as a path.
        is_known = name.lower().replace("-", "_") in {*_SETTINGS, *_CLUSTER_KEYS, *_SECTIONS}
        if not (is_known or _PLAIN_NAME.fullmatch(key)) or ("." in key and parent != "postgresql.parameters"):
            yield f"other keys of {parent or 'the file'}", value
        elif name not in _SECTIONS:
            yield name, value
        elif isinstance(value.content, Mapping):
            yield from _flatten(value.content, name)
        else:
            raise SettingsError(f"{name} must have `key: value` lines below it", value.line)


def _build_patch(chosen: Mapping[str, object]) -> dict[str, Any]:
    patch: dict[str, Any] = {}
    for path, setting in _SETTINGS.items():
        *parents, name = path.split(".")
        section = patch
        for parent in parents:
            section = section.setdefault(parent, {})
        section[name] = chosen.get(path, setting.default)
    return patch
