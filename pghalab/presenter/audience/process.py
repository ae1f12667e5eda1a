"""Run `pghalab serve` as a child process of the console."""

from __future__ import annotations

import asyncio
import contextlib
import sys

from pghalab.lab.types import LabError
from pghalab.text import clean

START_TIMEOUT_SECONDS = 30.0
"""The timeout for `pghalab serve` to print its URLs, long enough for a slow machine."""
STOP_TIMEOUT_SECONDS = 5.0


class PageProcess:
    """Starts and stops `pghalab serve`, which ends with the console."""

    def __init__(self, lab: str) -> None:
        self._lab = lab
        self._process: asyncio.subprocess.Process | None = None
        self._addresses: tuple[str, ...] = ()

    @property
    def addresses(self) -> tuple[str, ...]:
        """The URLs of the page; empty if it is not served."""
        running = self._process is not None and self._process.returncode is None
        return self._addresses if running else ()

    async def start(self, listen: str) -> tuple[str, ...]:
        """Serve the page on the local address `listen`, and return the page's URLs; raises LabError."""
        await self.stop()
        process = await asyncio.create_subprocess_exec(
            *(sys.executable, "-u", "-m", "pghalab", "--lab", self._lab, "serve", "--listen", listen, "--until-eof"),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            # Signals that the terminal sends to the console are not meant for it.
            start_new_session=True,
        )
        self._process = process
        assert process.stdout is not None and process.stderr is not None
        urls: list[str] = []
        try:
            async with asyncio.timeout(START_TIMEOUT_SECONDS):
                while line := (await process.stdout.readline()).decode(errors="replace"):
                    if line.startswith("  http"):
                        urls.append(clean(line).strip())
                    elif urls:
                        break
                if not urls:
                    error = clean((await process.stderr.read(4000)).decode(errors="replace")).strip()
                    raise LabError(error or "`pghalab serve` ended without an error message.", kind="unspecified")
        except TimeoutError as error:
            await self.stop()
            raise LabError(
                f"`pghalab serve` did not start within {START_TIMEOUT_SECONDS:g} s.", kind="timeout"
            ) from error
        self._addresses = tuple(urls)
        self._output = asyncio.gather(_discard(process.stdout), _discard(process.stderr))
        return self._addresses

    async def stop(self) -> None:
        """Stop serving; returns once the process has ended."""
        process = self._process
        self._process = None
        self._addresses = ()
        if process is None or process.returncode is not None:
            return
        assert process.stdin is not None
        process.stdin.close()
        try:
            async with asyncio.timeout(STOP_TIMEOUT_SECONDS):
                await process.wait()
        except TimeoutError:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()


async def _discard(stream: asyncio.StreamReader) -> None:
    """Read and drop all output: a full pipe would block the process."""
    while await stream.read(65536):
        pass
