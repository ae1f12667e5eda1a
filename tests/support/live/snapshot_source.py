"""The lab whose snapshot the live proofs start from. It has a state folder of its own."""

import asyncio
import contextlib
import shutil

import pytest

from pghalab.lab.settings import load_settings, save_settings
from pghalab.lab.snapshots import store
from pghalab.session.snapshots import DISABLE_VARIABLE
from tests.support.live.course_lab import CourseLab

SNAPSHOT = "start"


class SnapshotSource:
    def __init__(self, engine, folder):
        self._engine = engine
        self._folder = folder

    def create(self, settings):
        """Build the tutorial's cluster, and keep only a snapshot of it."""
        with self._own_state():
            save_settings(settings)
            (self._folder / "name").write_text(settings.name)
            lab = CourseLab(settings, self._engine)
            try:
                lab.pghalab("goto", "switchover")
                lab.pghalab("snapshot", SNAPSHOT)
                lab.pghalab("down")
            except BaseException:
                self.remove()
                raise

    def read_snapshot(self):
        return store.find(asyncio.run(self._engine.volumes()), self._read_name(), SNAPSHOT)

    def remove(self):
        with self._own_state():
            CourseLab(load_settings(self._read_name()), self._engine).pghalab("down", "-f", "--yes", "--force")
        shutil.rmtree(self._folder)

    def _read_name(self):
        return (self._folder / "name").read_text()

    @contextlib.contextmanager
    def _own_state(self):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("PGHALAB_STATE_DIR", str(self._folder))
            patch.setenv(DISABLE_VARIABLE, "1")
            yield
