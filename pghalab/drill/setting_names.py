"""Recognize Patroni settings that have no effect, because they are misspelled or in the wrong section.

The settings are those of the user's own cluster, which a drill can apply.
"""

from __future__ import annotations

from difflib import get_close_matches

from pghalab.course.diagnostics.config_keys import KEYS_BY_SECTION

_PARAMETERS = "postgresql.parameters"
_KEYS_BY_SECTION = {
    "": {*KEYS_BY_SECTION[()], "postgresql"},
    "postgresql": {"use_pg_rewind", "use_slots", "parameters", "pg_hba", "pg_ident", "recovery_conf"},
    _PARAMETERS: {
        "synchronous_commit",
        "max_connections",
        "wal_level",
        "wal_log_hints",
        "wal_keep_size",
        "hot_standby",
    },
}
"""The known keys of each section. The list is incomplete, so a key that resembles none of them is accepted."""
_SECTIONS_BY_KEY = {key: section for section, keys in _KEYS_BY_SECTION.items() for key in keys}
_ALSO_VALID = ("bootstrap.pg_hba", "postgresql.pg_rewind")
_MIN_SIMILARITY = 0.85


def is_mistake(name: str) -> bool:
    """Whether the setting with this dotted name has no effect on any cluster. Patroni's keys are in lower case."""
    return name != name.lower() or explain_mistake(name) is not None


def explain_mistake(name: str) -> str | None:
    """Return a note if the setting with this dotted name has no effect; None if it may be valid."""
    section, _, key = name.rpartition(".")
    # Other sections are the prefixes of extensions, which choose their own names.
    if name in _ALSO_VALID or section not in (*_KEYS_BY_SECTION, "bootstrap"):
        return None
    similar = get_close_matches(key, _SECTIONS_BY_KEY, 1, _MIN_SIMILARITY)
    if not similar:
        return None
    expected_key = similar[0]
    expected_section = _SECTIONS_BY_KEY[expected_key]
    if (section, key) == (expected_section, expected_key):
        return None
    sentences = [f"{name} has no effect, in the drill or on your cluster."]
    if key != expected_key:
        sentences.append(f"Did you mean {expected_key}?")
    if section != expected_section:
        place = f"under {expected_section} in" if expected_section else "at the top level of"
        sentences.append(f"It belongs {place} the cluster's configuration.")
    return " ".join(sentences)
