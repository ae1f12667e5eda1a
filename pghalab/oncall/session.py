"""Run one attempt at a night for a screen, from preparing the lab to stopping its nodes."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import AbstractAsyncContextManager

from pghalab.course.running.runner import Runner
from pghalab.course.templating import MEMBER_PLACEHOLDERS, LabNames, fill_placeholders
from pghalab.lab.background import run_in_background
from pghalab.lab.local_lab import LocalLab
from pghalab.lab.types import LabError, Node, ProgressLine, ReportLine, StallReason
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.lab import has_initial_snapshot, restore_initial_state
from pghalab.oncall.phases import play
from pghalab.oncall.results import describe_best, read_results, save_if_best
from pghalab.oncall.shell import NightShell
from pghalab.session.interruption import Interruption
from pghalab.session.steps.step_command import StepCommand

log = logging.getLogger(__name__)

OpenLab = Callable[[], AbstractAsyncContextManager[tuple[LocalLab, Runner]]]
"""Opens the lab of the nights, and stops its nodes at the exit."""

FILES = ("note", "runbook")
"""The files in the home of postgres that are shown with the alert, if they exist."""
MAX_FILE_BYTES = 20_000
"""The most bytes that are shown of each file in `FILES`."""
READ_SECONDS = 5.0
"""The timeout for reading a file, and for asking the cluster for its leader."""


class NightSession:
    """Plays an attempt. Its attributes have the current state, which a screen reads and shows."""

    def __init__(self, attempt: NightAttempt, open_lab: OpenLab) -> None:
        self.attempt = attempt
        self._open_lab = open_lab
        self.names = LabNames()
        self.is_first: bool | None = None
        """The night's initial state has no snapshot yet, and has to be built; None until that is known."""
        self.progress: ProgressLine | None = None
        """The progress of the lab's preparation. Its other output is hidden, because it could reveal the cause."""
        self.obstacle = ""
        """Why the preparation makes no progress, if that is known."""
        self.is_waiting = False
        """The lab is built, and the night waits for the player, who may have left during the build."""
        self.nodes: Mapping[str, Node] = {}
        self.shell: NightShell | None = None
        """The player's shell; None before the alert."""
        self.files: dict[str, str] = {}
        """The texts of `FILES`, by name."""
        self.solution = StepCommand()
        self.is_best = False
        """The result is better than an earlier one."""
        self._player_ready = asyncio.Event()
        self._in_bed = asyncio.Event()
        self._interruption = Interruption()

    async def run(self) -> None:
        """Play until the night is over or left, and return when its nodes have stopped; raises LabError."""
        async with self._open_lab() as (lab, runner):
            await self._interruption.run(lambda: self._play(lab, runner))

    def leave(self) -> None:
        """End the attempt without a result, unless it has one."""
        self._interruption.request()

    def begin(self) -> None:
        """Let the night begin, if it is waiting for the player."""
        if self.is_waiting:
            self.is_waiting = False
            self._player_ready.set()

    def go_to_bed(self) -> None:
        """End the player's time, so that the ending begins."""
        self._in_bed.set()

    async def _play(self, lab: LocalLab, runner: Runner) -> None:
        night = self.attempt.night
        self.is_first = not await has_initial_snapshot(lab, runner, night)
        # Always wipe: the user may have changed the lab in a shell, which the progress does not show.
        await restore_initial_state(lab, runner, night, self._note_progress, wipe=True)
        self.names = runner.names
        self.nodes = lab.nodes
        if self.is_first:
            self.progress = ProgressLine("", 1, 1, "the lab is ready")
            self.is_waiting = True
            await self._player_ready.wait()
        self.progress = ProgressLine("", 1, 1, "waiting for the alert")
        await play(runner, self.attempt, lambda _: self._run_shell_until_bedtime(runner))
        has_earlier = bool(describe_best(read_results(), night.lesson))
        is_saved = save_if_best(self.attempt)
        self.is_best = is_saved and has_earlier

    def _note_progress(self, line: ReportLine) -> None:
        if isinstance(line, ProgressLine) and line.words:
            self.progress = line
        elif isinstance(line, StallReason):
            self.obstacle = line.text.strip()

    async def _run_shell_until_bedtime(self, runner: Runner) -> None:
        """Keep the shell open until the player goes to bed."""
        self._in_bed.clear()
        background = []
        if self.shell is None:
            node = runner.lab.nodes[runner.fill_target(self.attempt.night.begin, {}).node]
            await self._read_files(node)
            self.shell = NightShell(node, self.attempt.commands)
            self.solution = _describe_solution(runner, self.attempt)
            background.append(self._fill_solution(runner))
        else:
            self.shell.reopen()
        async with run_in_background(*background, self.shell.run()):
            await self._in_bed.wait()

    async def _read_files(self, node: Node) -> None:
        for name in FILES:
            command = f"[ -f ~postgres/{name} ] && head -c {MAX_FILE_BYTES} ~postgres/{name}"
            try:
                text = (await node.run(command, user="postgres", timeout=READ_SECONDS)).stdout
            except LabError as error:
                text = f"Cannot read it: {error.what} Type: cat ~/{name}"
            if text.strip():
                self.files[name] = text.rstrip()

    async def _fill_solution(self, runner: Runner) -> None:
        """Fill the node names into the night's solution, the command that repairs its fault.

        The names are those of the leader and the replica at the start of the night, when the player is paged.
        """
        step = self.attempt.night.solution
        try:
            target = await runner.fetch_target(step)
        except LabError as error:
            log.info("the solution keeps its placeholders: %s", error)
            return
        self.solution = StepCommand(target.who, step.kind.to_shell_command(target.command))


def _describe_solution(runner: Runner, attempt: NightAttempt) -> StepCommand:
    """Return the command of the solution, with `<leader>` for the leader."""
    step = attempt.night.solution
    target = runner.fill_target(step, {})
    names = {name: f"<{name}>" for name in MEMBER_PLACEHOLDERS}
    command = step.kind.to_shell_command(target.command)
    return StepCommand(fill_placeholders(target.who, names), fill_placeholders(command, names))
