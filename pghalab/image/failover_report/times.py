"""Parse and format the timestamps and time zones of log lines."""

import calendar
import re
import time
from functools import lru_cache
from typing import NamedTuple, Optional, Tuple

MINUTE = 60
HOUR = 3600
DAY = 86400
NO_YEAR = 1972
"""The year of a timestamp that has none. It is a leap year, so that each date is valid."""
MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
# Names with several meanings, such as CST and IST, are left out. They count as the node's local time.
ZONE_HOURS = {
    "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3, "SAST": 2,
    "WIB": 7, "HKT": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13,
    "EDT": -4, "EST": -5, "MDT": -6, "MST": -7, "PDT": -7,
}  # fmt: skip

_CLOCK = r"(?P<hour>\d\d?):(?P<minute>\d\d):(?P<second>\d\d)(?:[.,](?P<fraction>\d{1,9}))?"
_ZONE = r"(?: ?(?P<zone>Z\b|[+-]\d\d(?::?\d\d)?\b|(?:UTC|MSK|WIB|[A-Z]{2,3}T)\b))?"
_STAMPS = [
    re.compile(r"\[?(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) )?" + date + _CLOCK + _ZONE + r"\]?[\s,:|]*")
    for date in (
        r"(?P<year>\d{4})[-/](?P<month>\d\d)[-/](?P<day>\d\d)[T _@]+",
        r"(?P<month>[A-Z][a-z]{2}) +(?P<day>\d\d?),? (?:(?P<year>\d{4}) (?:@ )?)?",
        r"(?P<day>\d\d)\.(?P<month>\d\d)\.(?P<year>\d{4}),? ",
    )
]


class Stamp(NamedTuple):
    """A log timestamp.

    `wall` is the date and time as written, converted to Unix time as if it were UTC. `offset` is the UTC offset in
    seconds, or None if the line does not state one.
    """

    wall: float
    offset: Optional[int]


def parse_zone(text: str) -> Optional[int]:
    """Return the offset of a zone such as `+02:00`, `+03` or `CET`; None if it is unknown."""
    if text in ZONE_HOURS:
        return ZONE_HOURS[text] * HOUR
    parts = re.fullmatch(r"([+-])([01]\d)(?::?([0-5]\d))?", text)
    if not parts:
        return None
    sign, hours, minutes = parts.groups(default="0")
    offset = int(hours) * HOUR + int(minutes) * MINUTE
    return -offset if sign == "-" else offset


@lru_cache(maxsize=1024)
def _parse_date(year: Optional[str], month: str, day: str) -> Optional[int]:
    if month in MONTHS:
        number = MONTHS.index(month) + 1
    elif month.isdigit():
        number = int(month)
    else:
        return None
    if not (1 <= number <= 12 and 1 <= int(day) <= 31 and 1970 <= int(year or NO_YEAR) < 3000):
        return None
    return calendar.timegm((int(year or NO_YEAR), number, int(day), 0, 0, 0))


def split_stamp(text: str) -> Tuple[Optional[Stamp], str]:
    """Return the timestamp at the start of a text, if it has one, and the rest."""
    for pattern in _STAMPS:
        parts = pattern.match(text)
        if not parts:
            continue
        date = _parse_date(parts["year"], parts["month"], parts["day"])
        if date is not None:
            wall = date + int(parts["hour"]) * HOUR + int(parts["minute"]) * MINUTE + int(parts["second"])
            offset = parse_zone(parts["zone"]) if parts["zone"] else None
            fraction = float("0." + (parts["fraction"] or "0"))
            return Stamp(wall + fraction, offset), text[parts.end() :]
    return None, text


def merge_stamps(outer: Optional[Stamp], inner: Stamp) -> Stamp:
    """Combine a log collector's timestamp (`outer`) with the program's (`inner`) in the same line.

    The program's timestamp is exact, and the collector's supplies the time zone.
    """
    if outer is None or outer.offset is None or inner.offset is not None:
        return inner
    ahead = inner.wall - (outer.wall - outer.offset)
    offset = round(ahead / (15 * MINUTE)) * 15 * MINUTE
    return Stamp(inner.wall, offset) if abs(ahead - offset) < 2 * MINUTE and abs(offset) < DAY else outer


def has_time(wall: float) -> bool:
    """Return whether a value is a real time. Lines without a timestamp are numbered from 0, to keep their order."""
    return wall > 2 * DAY


def has_year(wall: float) -> bool:
    """Return whether a timestamp had a year. One without, as in syslog, is parsed as a date in `NO_YEAR`."""
    return wall > (NO_YEAR + 1 - 1970) * 366 * DAY


def add_year(wall: float, near: float) -> float:
    """Give a timestamp without a year the year that puts it closest to `near`. Other values are returned unchanged."""
    if has_year(wall) or not has_time(wall):
        return wall
    rest = time.gmtime(wall)[1:6]
    year = time.gmtime(near).tm_year
    candidates = (calendar.timegm((year + step, *rest)) + wall % 1 for step in (-1, 0, 1))
    return min(candidates, key=lambda candidate: abs(candidate - near))


def format_time(wall: float, form: str = "%Y-%m-%d %H:%M:%S") -> str:
    """Return a time as text, without a zone."""
    return time.strftime(form, time.gmtime(wall)) if has_time(wall) else "no time"


def format_zone(offset: int) -> str:
    """Return `UTC`, or an offset such as `+02:00`."""
    if not offset:
        return "UTC"
    sign = "-" if offset < 0 else "+"
    hours, minutes = divmod(abs(offset) // MINUTE, 60)
    return f"{sign}{hours:02}:{minutes:02}"
