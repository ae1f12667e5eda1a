"""A lab for measurements: free addresses, a state folder of its own, and pghalab's commands on it."""

import asyncio
import os
import secrets
import subprocess
import sys
import time
from contextlib import contextmanager

from pghalab.lab.deploy import planning
from pghalab.lab.docker.client import Engine
from pghalab.lab.settings import default_settings, save_settings


class BenchLab:
    """The name of a lab, and the environment that its state folder is in."""

    def __init__(self, folder):
        self.name = f"bench{secrets.token_hex(3)}x"
        os.environ["PGHALAB_STATE_DIR"] = str(folder)
        self.pghalab("build")
        engine = Engine.connect()
        try:
            settings, *_ = asyncio.run(planning.check_plan(engine, default_settings(self.name), auto=True))
        finally:
            engine.close()
        save_settings(settings)

    def pghalab(self, *words):
        """Run a command, and return the seconds that it took."""
        began = time.perf_counter()
        argv = [sys.executable, "-m", "pghalab", "--lab", self.name, *words]
        done = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
        if done.returncode:
            raise RuntimeError(f"pghalab {' '.join(words)} failed:\n{done.stdout}{done.stderr}")
        return time.perf_counter() - began


@contextmanager
def bench_lab(folder):
    """A lab without nodes; it is removed at the end."""
    lab = BenchLab(folder)
    try:
        yield lab
    finally:
        lab.pghalab("down", "-f", "--yes", "--force")
