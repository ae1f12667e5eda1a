"""A lab on which programs run the course, and may be killed at any moment."""

import contextlib
import signal
import subprocess
import sys
import time
from dataclasses import dataclass, replace

from docker.errors import ImageNotFound

from pghalab.course.journal import Journal
from pghalab.course.parsing.loader import load_course
from pghalab.course.progress.progress import Progress
from pghalab.course.running.runner import Runner
from pghalab.lab.docker.client import Engine
from pghalab.lab.host.paths import log_file, state_dir
from pghalab.lab.lab_lock import LabLock
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.settings import LabSettings, load_settings, save_settings
from tests.support.live.debian_machines import MACHINE_LABEL
from tests.support.paths import ROOT
from tests.support.terminal.program import Terminal

PGHALAB = [sys.executable, "-m", "pghalab"]
EXIT_STATUS = {
    signal.SIGKILL: -signal.SIGKILL,
    signal.SIGTERM: 128 + signal.SIGTERM,
    signal.SIGHUP: 128 + signal.SIGHUP,
}


def wait(condition, what, limit=60.0, work=None, every=0.05):
    """Wait until a condition holds; meanwhile call `work`, or sleep."""
    end = time.monotonic() + limit
    while not condition():
        assert time.monotonic() < end, f"{what} was not seen within {limit:g} s"
        if work is None:
            time.sleep(every)
        else:
            work()


def run_class(*words):
    """Run `pghalab class`, and return its output."""
    argv = [*PGHALAB, "class", *words]
    done = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    print(done.stdout, done.stderr)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@dataclass(frozen=True, slots=True)
class CourseLab:
    """A lab with stored settings, changed by programs only."""

    settings: LabSettings
    engine: Engine

    @property
    def name(self):
        return self.settings.name

    def pghalab(self, *words, timeout=600):
        """Run a command, which has to succeed, and return its output."""
        began = time.monotonic()
        done = subprocess.run(
            [*PGHALAB, "--lab", self.name, *words],
            cwd=ROOT,
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            timeout=timeout,
        )
        print(f"{time.monotonic() - began:5.1f} s  pghalab {' '.join(words)}", flush=True)
        assert done.returncode == 0, f"{' '.join(words)}:\n{done.stdout}{done.stderr}\n{log_file().read_text()[-4000:]}"
        return done.stdout

    @contextlib.asynccontextmanager
    async def open_runner(self, course=None):
        """A runner in this process, with the progress that the programs use."""
        lab = LocalLab(self.settings)
        await lab.open()
        try:
            await lab.wait_for_connections()
            yield Runner.open(lab, state_dir(self.name), course=course)
        finally:
            await lab.close()

    @contextlib.contextmanager
    def killed(self, *words):
        """A command that is killed at the end of the block."""
        with subprocess.Popen(
            [*PGHALAB, "--lab", self.name, *words], cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        ) as program:
            try:
                yield program
            finally:
                program.kill()

    def events(self, step):
        """The events of a step in the journal, oldest first."""
        entries = Journal(state_dir(self.name) / "journal").entries()
        return [entry["event"] for entry in entries if entry.get("step") == step]

    def run_on(self, number, command):
        """Return the output of a command that has to succeed, as postgres on a node, which is counted from 0."""
        container = self.engine.client.containers.get(self.settings.container_names[number])
        result = container.exec_run(["bash", "-lc", command], user="postgres")
        assert result.exit_code == 0, result.output.decode()
        return result.output.decode().strip()

    def containers(self):
        """The ids of the lab's containers by name."""
        found = self.engine.api.containers(all=True, filters={"label": f"pghalab.lab={self.name}"})
        assert all(one["Labels"]["pghalab.node"].isdigit() for one in found)
        return {one["Names"][0].removeprefix("/"): one["Id"] for one in found}

    @contextlib.contextmanager
    def console(self, step, **env):
        """The console while it runs a step, which has to be the next one."""
        course = load_course()
        lesson = course.lesson_of(step)
        argv = [*PGHALAB, "--lab", self.name]
        before = self.events(step).count("StepStarted")
        with Terminal(argv, env={"PYTHONPATH": str(ROOT), "TEXTUAL_ANIMATIONS": "none", **env}) as terminal:
            terminal.wait_for(f"{lesson.title} › {course.step(step).title[:12]}")
            terminal.press("c")
            terminal.wait_for("· step ")
            again = 0.0

            def press_run():
                # The key is refused until the lab is open.
                nonlocal again
                if time.monotonic() > again:
                    terminal.press("r")
                    again = time.monotonic() + 2
                terminal.read(0.05)

            wait(lambda: self.events(step).count("StepStarted") > before, f"the start of {step}", work=press_run)
            yield terminal

    def end(self, terminal, number):
        """End a console by a signal, and check what it leaves behind."""
        status = terminal.signal(number, 90)
        screen = terminal.seen
        self.check_files()
        assert status == EXIT_STATUS[number]
        if number != signal.SIGKILL:
            assert b"\x1b[?1049l" in screen, "the terminal was not restored"
            assert b"Traceback" not in screen

    def check_files(self):
        """Check that no console controls the lab, and that all stored files can be read."""
        assert LabLock(self.name).holder() is None
        assert Progress.load(state_dir(self.name) / "progress.json").notices == []
        stored = load_settings(self.name)
        assert (stored, stored.origin, stored.notices) == (self.settings, "file", ())
        journal = Journal(state_dir(self.name) / "journal")
        lines = journal.commands_file.path.read_text().splitlines() if journal.commands_file.path.exists() else []
        assert len(list(journal.entries())) == len(lines)


@contextlib.contextmanager
def own_image(settings, engine):
    """Stored settings with an image tag of the test's own, which is removed afterwards."""
    settings = replace(settings, image=f"pghalab-test-{settings.name}:latest")
    save_settings(settings)
    before = _untagged_images(engine)
    try:
        yield settings
    finally:
        with contextlib.suppress(ImageNotFound):
            engine.client.images.remove(settings.image)
        for image in _untagged_images(engine) - before:
            with contextlib.suppress(ImageNotFound):
                engine.client.images.remove(image, force=True)


@contextlib.contextmanager
def course_lab(settings, engine):
    """A lab with an image tag of its own; all of it is removed afterwards."""
    with own_image(settings, engine) as stored:
        lab = CourseLab(stored, engine)
        try:
            yield lab
        finally:
            lab.pghalab("down", "-f", "--yes", "--force")


def image_builds(engine):
    """The containers of image builds that run now."""
    found = engine.api.containers(filters={"label": "pghalab.image=1"})
    return {one["Id"] for one in found if {"pghalab.lab", MACHINE_LABEL}.isdisjoint(one["Labels"])}


def _untagged_images(engine):
    found = engine.api.images(filters={"dangling": True, "label": "pghalab.image=1"})
    return {one["Id"] for one in found if MACHINE_LABEL not in one["Labels"]}
