"""Command prefixes that set the terminal or a limit of a child process.

A function called between fork and exec is not safe in a process with threads.
"""

import sys

# The terminal at stdin becomes the controlling terminal of the new session.
ON_ITS_TERMINAL = [
    sys.executable,
    "-I",
    "-S",
    "-c",
    "import fcntl, os, sys, termios; fcntl.ioctl(0, termios.TIOCSCTTY, 0); os.execvp(sys.argv[1], sys.argv[1:])",
]


def limited(limit):
    """Return a command prefix that sets a limit with `ulimit`."""
    return ["sh", "-c", f'ulimit {limit} && exec "$@"', "sh"]
