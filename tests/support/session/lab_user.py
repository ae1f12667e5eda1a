"""Use pghalab's real commands and the console's session on a lab in memory, with a virtual clock and with kills."""

import io
import os
import shutil
import tempfile
from contextlib import ExitStack, asynccontextmanager, nullcontext, redirect_stderr, redirect_stdout
from copy import deepcopy
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from unittest.mock import patch

from pghalab import cli
from pghalab.course.progress.progress import FILE_NAME, Progress
from pghalab.lab.host.paths import state_dir
from pghalab.session.session import Session
from pghalab.session.state import SessionState
from tests.support.fake_lab.backend import SessionHarness
from tests.support.fake_lab.data_lab import DataLab
from tests.support.fake_lab.sources import FakeSources
from tests.support.session.model_course import write_course
from tests.support.virtual_time import VirtualLoop


@dataclass(frozen=True)
class Outcome:
    has_succeeded: bool
    output: str
    is_killed: bool


class LabUser:
    """`log` gets each command and its output."""

    def __init__(self, log=print):
        self._log = log
        self.was_killed = False
        folder, self.course = write_course()
        self.lab = DataLab()
        self.loop = VirtualLoop()
        self._stack = ExitStack()
        root = self._stack.enter_context(tempfile.TemporaryDirectory())
        replace_file = Path.replace

        def replace_and_note(path, target):
            replace_file(path, target)
            self.lab.on_change()

        for replacement in (
            patch.dict(os.environ, PGHALAB_STATE_DIR=root, PGHALAB_NO_SNAPSHOTS=""),
            patch("asyncio.run", self.loop.run),
            patch("os.fsync"),
            patch("pathlib.Path.replace", replace_and_note),
            patch("pghalab.cli.setup_logging"),
            patch("pghalab.commands.lab_context.LocalLab", lambda *_, **__: self.lab),
            patch("pghalab.commands.goto.record_cluster", lambda *_: nullcontext()),
            patch("pghalab.commands.run.record_cluster", lambda *_: nullcontext()),
            patch("pghalab.course.checks.probe.ProbeSources", FakeSources),
            patch("pghalab.course.parsing.loader.parse_course", lambda *_, **__: self.course),
            patch("pghalab.lab.lab_lock._ask_engine", lambda _: None),
            patch.object(self.lab, "changing", lambda *_: nullcontext(), create=True),
        ):
            self._stack.enter_context(replacement)
        self._lessons = Path(folder.name)
        self.folder = state_dir(self.lab.name)

    def close(self):
        self.loop.close()
        self._stack.close()

    def read_progress(self):
        return Progress.load(self.folder / FILE_NAME, read_only=True)

    def run_command(self, words, kill=None):
        def run():
            output = io.StringIO()
            with redirect_stdout(output), redirect_stderr(output):
                status = cli.main(words)
            assert status in (0, 1), output.getvalue()
            return status == 0, output.getvalue()

        self._log(f"$ pghalab {' '.join(words)}")
        return self._run_until_killed(run, kill)

    def use_console(self, step, action, kill=None):
        async def use():
            async with self._open_console(step) as session:
                if (started := action(session)) is not None:
                    await started
                await session.task_runner.wait()
            _, has_failed = session.task_runner.lab_outcome()
            return not has_failed, "\n".join(session.task_runner.lab_output.lines)

        return self._run_until_killed(lambda: self.loop.run(use()), kill)

    @asynccontextmanager
    async def _open_console(self, step):
        """Open a console at a step, which has saved the lesson's snapshot, and agree to all of its questions."""
        harness = SessionHarness(self.folder, self.lab)
        session = Session(SessionState(self.lab.name), connect=harness.connect, lessons=self._lessons)
        session.bus.listen(lambda _: session.task_runner.confirm(True))
        await self.lab.open()
        with patch.object(session, "_serve_ipc"):
            await session.open()
        try:
            session.progress_actions.open_step(step)
            session.progress_actions.work_on(step)
            await session.step_watcher.check_open_step(session.state.backend)
            await session.auto_snapshots.wait()
            yield session
        finally:
            await session.close()

    def _run_until_killed(self, run, kill):
        """Run pghalab. A kill leaves the lab and the state folder as they were after the change with its number."""
        changes = count(1)
        at_kill = []
        self.lab.on_change = lambda: next(changes) == kill and at_kill.append(self.save_world())
        has_succeeded, output = run()
        self.lab.on_change = lambda: None
        # After its last change, a command has done its work.
        if next(changes) - 1 == kill:
            at_kill.clear()
        self._log(f"{output}{'(killed)' if at_kill else ''}")
        if at_kill:
            self.load_world(at_kill[0])
        self.was_killed |= bool(at_kill)
        return Outcome(has_succeeded and not at_kill, output, bool(at_kill))

    def save_world(self):
        files = {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}
        return deepcopy(self.lab.data), files

    def load_world(self, saved):
        data, files = saved
        self.lab.data = deepcopy(data)
        shutil.rmtree(self.folder)
        self.folder.mkdir(mode=0o700)
        for path, content in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
