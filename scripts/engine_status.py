"""Exits with 0 if the engine that the docker command would use answers, and with 1 if starting a local one would help.

Otherwise it prints the problem and its fix, and exits with 3.
"""

from __future__ import annotations

import sys

from pghalab import suggested_commands
from pghalab.lab.docker.client import Engine
from pghalab.lab.host import engine_address, environment
from pghalab.lab.types import LabError


def main() -> int:
    """Return the exit status."""
    environment.remove_interfering()
    try:
        # In a clone, `pghalab` is not in PATH.
        with suggested_commands.use_lab(suggested_commands.DEFAULT_LAB, suggested_commands.find_program()):
            Engine.connect().close()
    except LabError as error:
        if error.kind == "no-engine" and engine_address.resolve().url == engine_address.DEFAULT_URL:
            return 1
        sys.stderr.write(f"{error}\n")
        return 3
    return 0


if __name__ == "__main__":
    sys.exit(main())
