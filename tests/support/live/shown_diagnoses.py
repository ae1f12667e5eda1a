"""The diagnoses that a console has shown, which it writes to its log."""

import re

from pghalab.lab.host.paths import log_file

_SHOWN = re.compile(r"diagnosis shown at (\S+): (\w+) ([\w-]+): (.*)")


def assert_no_mistake_was_shown(mistyped_steps=()):
    """On a correct path, the screen may only report that a server is busy."""
    shown = _SHOWN.findall(log_file().read_text(encoding="utf-8"))
    for entry in shown:
        print("shown:", *entry)
    if mistyped_steps:
        assert any(step in mistyped_steps for step, *_ in shown), "the console no longer logs its diagnoses"
    unexpected = [entry for entry in shown if entry[0] not in mistyped_steps and entry[2] != "server-busy"]
    assert not unexpected, f"diagnoses on a correct path: {unexpected}"
