"""Start processes that outlive the lesson's step."""

import os


def build_detached_environment() -> dict[str, str]:
    """Return the environment without `PGHALAB_RUN`. If a step is interrupted, pghalab kills the processes with it."""
    return {name: value for name, value in os.environ.items() if name != "PGHALAB_RUN"}
