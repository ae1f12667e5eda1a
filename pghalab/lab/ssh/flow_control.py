"""Apply backpressure to an SSH channel, so that the remote side waits until pghalab has processed its output."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import asyncssh


class FlowControl:
    """Pauses and resumes reading from one asyncssh channel, and keeps the channel's buffer bounded.

    On a resume, the session gets all buffered output, even if it pauses again meanwhile. This is because asyncssh
    refills the SSH flow-control window when it delivers the first buffered chunk. If the session could pause after each
    chunk, the buffer would grow by up to a whole window each time.
    """

    def __init__(self, channel: asyncssh.SSHClientChannel[bytes]) -> None:
        self._channel = channel
        self.paused = False
        self._is_resuming = False

    def pause(self) -> None:
        """Pause reading. If this is called during `resume`, the session may still get up to one SSH window of data."""
        self.paused = True
        if not self._is_resuming:
            self._channel.pause_reading()

    def resume(self) -> None:
        """Deliver the buffered output to the session, then keep reading unless the session has called `pause` again."""
        self.paused = False
        self._is_resuming = True
        self._channel.resume_reading()
        self._is_resuming = False
        if self.paused:
            self._channel.pause_reading()
