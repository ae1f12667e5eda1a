"""Validate an export against the asciicast v3 format."""

import json
import re
from typing import Any


def require_asciicast(text):
    head, *lines = text.splitlines()
    header = json.loads(head)
    kinds: dict[str, Any] = {
        "version": int,
        "term": dict,
        "timestamp": int,
        "idle_time_limit": float,
        "command": str,
        "title": str,
        "env": dict,
        "tags": list,
    }
    assert header["version"] == 3 and set(header) <= set(kinds)
    assert all(isinstance(value, kinds[key]) for key, value in header.items())
    term = header["term"]
    assert set(term) <= {"cols", "rows", "type", "version", "theme"}
    assert all(type(term[key]) is int and 0 < term[key] < 65536 for key in ("cols", "rows"))
    events = []
    for line in lines:
        if line.startswith("#"):
            continue
        interval, name, data = json.loads(line)
        assert isinstance(interval, float) and 0 <= interval < 3600
        assert name in ("o", "i", "m", "r", "x") and isinstance(data, str)
        assert name != "r" or re.fullmatch(r"\d+x\d+", data)
        assert name != "x" or re.fullmatch(r"\d+", data)
        events.append((interval, name, data))
    assert [name for _, name, _ in events].count("x") <= 1 and (not events or events[-1][1] in ("x", "o"))
    return events
