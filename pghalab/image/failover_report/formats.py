"""Parse a log line: strip the prefixes, JSON wrappers and markup that log collectors, terminals and tickets add."""

import csv
import json
import re
from typing import Any, Dict, NamedTuple, Optional, Tuple

from .times import Stamp, merge_stamps, split_stamp

MAX_LINE_CHARACTERS = 4000
_ESCAPE = re.compile(r"(?:\x1b|#033|\\x1b|\\033|\^\[)\[[0-9;?]*[A-Za-z]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)?")
_QUOTE = " \t\r\n>`\"'\ufeff\0\x1e"
_BOLD = re.compile(r"(?<!\*)\*\*([^*]+)\*\*")
_LEVELS = "DEBUG|INFO|WARNING|ERROR|CRITICAL"
_LEVEL = re.compile(rf"(?:- )?\[?({_LEVELS}) *\]?(?::| -)?(?: (?! )|$)")
# The group is the machine: kubectl --prefix, docker compose, grep -H.
_BEFORE_TIME = re.compile(
    r"\[pod/([^/\]]+)/[^\]]*\] |([\w.@-]+?)(?:-1)? +\| ?|([\w.~-]*[./][\w./-]*[a-z][\w.]*):(?:\d+:)?(?! )"
)
# The groups are the machine and the program: syslog, journalctl, Kubernetes' files of a pod.
_AFTER_TIME = re.compile(
    rf"(?!(?:{_LEVELS}|LOG|FATAL|PANIC|Lock|switchover|manual)\b)"
    r"(?:([\w.-]+) )?([a-z(][\w@./()-]*)?(?:\[\d+\])?: +|std(?:out|err) [FP] "
)
_MONOTONIC = re.compile(r"\[ *(\d+\.\d{6})\] |(\d{10}\.\d{6}) ")
_INNER_DATE = re.compile(
    r"(?<![\w=-])\[?\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d\S*(?: \S+)? +\W{0,3}(?:" + _LEVELS + r"|\d+\])"
)
_WRAPPED = re.compile(rb"Request failed to .*(?:\n(?!\{|.*(?:\d\d:\d\d:\d\d|[A-Z]{3}: |\]: )).+)+")
_CSV_LEVEL = re.compile(r",[A-ZÄÖÜА-Я]{3,14},[0-9A-Z]{5},")


class Line(NamedTuple):
    """A message, with its time and its machine if the line names them."""

    stamp: Optional[Stamp]
    host: str
    text: str


def join_wrapped(data: bytes) -> bytes:
    """Return a block of log lines in which each wrapped `Request failed to …` message is joined into one line.

    A terminal wraps that message before the word that names the cause.
    """
    return _WRAPPED.sub(lambda request: b"".join(request[0].splitlines()), data)


def parse_line(row: bytes) -> Line:
    """Return the timestamp, host and message of a log line, after removing its possibly nested wrappers."""
    text = _clean(row.decode(errors="replace"))
    stamp: Optional[Stamp] = None
    host = ""
    for _ in range(8):
        text = text.lstrip(_QUOTE)
        if text.startswith("data: {"):
            text = text[len("data: ") :]
        record = _parse_json(text) if text.startswith("{") else None
        if record is not None:
            inner, machine, text = _split_record(record)
        else:
            inner, machine, rest = _split_prefix(text, is_first=stamp is None)
            if rest == text:
                break
            text = rest
        host = host or machine
        if inner:
            stamp = merge_stamps(stamp, inner)
    return Line(stamp, host, _normalize(text[:MAX_LINE_CHARACTERS]))


def _clean(text: str) -> str:
    if "**" in text:
        text = _BOLD.sub(r"\1", text)
    return _ESCAPE.sub("", text).replace("\xa0", " ").replace("\u202f", " ")


def _split_prefix(text: str, is_first: bool) -> Tuple[Optional[Stamp], str, str]:
    """Return the time and the machine in the outermost prefix, and the rest."""
    stamp, rest = split_stamp(text)
    uptime = _MONOTONIC.match(text) if is_first and not stamp else None
    if uptime:
        stamp = Stamp(float(uptime[2]), 0) if uptime[2] else None
        rest = text[uptime.end() :]
    if stamp or uptime:
        tag = _AFTER_TIME.match(rest)
        if not tag:
            return stamp, "", rest
        program = f"{tag[2]}: " if tag[2] in ("systemd", "kernel") else ""
        return stamp, tag[1] or "", program + rest[tag.end() :]
    if _LEVEL.match(text):
        return None, "", text
    prefix = _BEFORE_TIME.match(text) if is_first else None
    if prefix:
        return None, prefix[1] or prefix[2] or prefix[3], text[prefix.end() :]
    # An unknown prefix, such as a month in another language, ends where the program's own timestamp begins.
    date = _INNER_DATE.search(text, 1, 250)
    if date and (is_first or len(text[: date.start()].split()) <= 3):
        syslog = re.search(r":\d\d (\S+) \S+: $", text[: date.start()])
        return None, syslog[1] if syslog else "", text[date.start() :]
    return None, "", text


def _parse_json(text: str) -> Optional[Dict[str, Any]]:
    try:
        record = json.loads(text)
    except (ValueError, RecursionError):
        return None
    return record if isinstance(record, dict) else None


def _split_record(record: Dict[str, Any]) -> Tuple[Optional[Stamp], str, str]:
    """Return the time, the machine and the message of a JSON record."""

    def pick(*keys: str) -> str:
        value = next((record[key] for key in keys if record.get(key)), "")
        # The journal writes a message with control characters as a list of bytes.
        if isinstance(value, list) and all(isinstance(byte, int) and 0 <= byte < 256 for byte in value):
            return bytes(value).decode(errors="replace")
        return str(value)

    stamp, _ = split_stamp(pick("ts", "time", "@timestamp", "asctime", "timestamp"))
    if re.fullmatch(r"\d{16}", pick("__REALTIME_TIMESTAMP").strip()):
        stamp = Stamp(int(pick("__REALTIME_TIMESTAMP")) / 1e6, 0)
    text = pick("msg", "message", "MESSAGE", "log", "textPayload", "line")
    if pick("error_severity"):
        text = f"{pick('error_severity')}:  {text}"
    elif pick("caller"):
        text = f"etcd: {text}"
    elif pick("SYSLOG_IDENTIFIER") in ("systemd", "kernel"):
        text = f"{pick('SYSLOG_IDENTIFIER')}: {text}"
    elif pick("level", "levelname") and not split_stamp(text)[0]:
        exception = pick("exc_info").strip().rpartition("\n")[2]
        text = f"{pick('level', 'levelname').upper()}: " + f"{text} {exception}".strip()
    return stamp, pick("_HOSTNAME"), _clean(text)


def _normalize(text: str) -> str:
    """Return a message as `LEVEL: text`, with two spaces if it is PostgreSQL's."""
    level = _LEVEL.match(text)
    if level:
        return f"{level[1]}: {text[level.end() :]}".rstrip()
    columns = _CSV_LEVEL.search(text)
    if columns:
        fields = next(csv.reader([re.sub(r"[\0\r\n]", " ", text[columns.start() + 1 :])]))
        return f"{fields[0]}:  {fields[2]}"
    return text.rstrip()
