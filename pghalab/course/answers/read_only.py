"""Decide with an allowlist whether a shell command in a built-in answer is read-only.

An unknown command counts as a change.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Final

_READERS: Final = re.compile(
    r"""
    (?:cat|df|diff|du|echo|grep|head|jq|ls|md5sum|pg_controldata|pg_isready|pg_lsclusters|ps|tail)(?:\ .*)?
    | apt-mark\ showhold
    | curl\ -ksS\ \S+ | curl\ -ks\ -o\ /dev/null\ -w\ \S+\ \S+
    | etcdctl\ (?:alarm\ list|endpoint\ health|endpoint\ status|get|member\ list)(?:\ .*)?
    | journalctl\ -u\ (?!.*--(?:vacuum|rotate)).*
    | openssl\ (?:s_client|x509\ -noout)\ .*
    | patronictl\ (?:-c\ \S+\ )?(?:history|list|show-config|version\ \S+)
    | pg_ctl\ status\ .*
    | pgbackrest\ (?:--stanza=\S+\ )?info
    | sed\ -n\ \S+/p(?:\ \S+)?
    | ss\ -[lnot]+\ .*
    | systemctl\ (?:cat|is-active|is-enabled|list-timers|show|status)\ .*
    # It writes a new folder on the reader's computer, and connects to no machine.
    | pghalab\ export\ --real\ .*
    """,
    re.VERBOSE,
)
_SQL_FUNCTIONS: Final = frozenset(
    {
        "and",
        "any",
        "array",
        "coalesce",
        "count",
        "current_setting",
        "exists",
        "pg_current_wal_lsn",
        "pg_database_collation_actual_version",
        "pg_is_in_recovery",
        "pg_last_wal_replay_lsn",
        "pg_last_xact_replay_timestamp",
        "pg_ls_archive_statusdir",
        "pg_size_pretty",
        "to_regclass",
        "using",
    }
)
"""The read-only functions, and the SQL keywords, that may stand before an opening parenthesis."""
_QUERY: Final = re.compile(r"(?:select|show) (?!.*(?:;|\binto\b)).*|IDENTIFY_SYSTEM", re.DOTALL)
_HARMLESS_REDIRECTION: Final = re.compile(r"2>&1|2?[<>] /dev/null")
_SEPARATORS: Final = ("|", "||", "&", "&&", ";")


def is_read_only(commands: str) -> bool:
    """Return whether every command in a shell script is known to be read-only."""
    if re.search(r"\$\(|`", commands):
        return False
    return all(map(_only_reads, list_program_calls(commands)))


def list_program_calls(commands: str) -> Iterator[list[str]]:
    """Yield the argument list of each program that a shell script starts, without leading variable assignments."""
    text = _HARMLESS_REDIRECTION.sub("", commands.replace("\\\n", " "))
    # A process substitution starts a program of its own.
    text = text.replace("<(", "; ")
    lexer = shlex.shlex(text, posix=True, punctuation_chars="|&;>\n")
    lexer.whitespace = " "
    lexer.whitespace_split = True
    words: list[str] = []
    for word in (*lexer, ";"):
        if word.strip("\n") in ("", *_SEPARATORS):
            if words:
                yield words
            words = []
        elif words or not re.match(r"\w+=", word):
            words.append(word)


def _only_reads(words: Sequence[str]) -> bool:
    program = words[0].removeprefix("BIN_DIR/")
    if any(word.startswith(">") for word in words):
        return False
    if program == "psql":
        return _only_queries(words[1:])
    return bool(_READERS.fullmatch(" ".join((program, *words[1:]))))


def _only_queries(options: Sequence[str]) -> bool:
    queries = [options[number + 1] for number, word in enumerate(options[:-1]) if re.fullmatch(r"-[Atx]*c", word)]
    functions = {name for query in queries for name in re.findall(r"(\w+) *\(", query)}
    return bool(queries) and "-f" not in options and all(map(_QUERY.fullmatch, queries)) and functions <= _SQL_FUNCTIONS
