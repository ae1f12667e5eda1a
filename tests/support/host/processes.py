"""The state of this machine's processes, on Linux."""

from pathlib import Path


def is_alive(pid):
    """Return whether a process has not exited. A zombie has, although it stays in /proc until it is reaped."""
    try:
        stat = Path(f"/proc/{int(pid)}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False
    return stat.rpartition(")")[2].split()[0] != "Z"
