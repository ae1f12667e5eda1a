"""A participant's console on the recorded course. Start it with `COMMAND` and the name of a lab."""

import sys
from functools import partial

COMMAND = (sys.executable, "-P", __file__)


def main():
    """Run the real program, with the recording in place of its lab."""
    from pghalab.classroom import participant
    from pghalab.classroom.screens import participant as screen
    from pghalab.course.recording import SHIPPED, read_recording
    from pghalab.replay.lab import PlaybackPosition
    from pghalab.replay.runner import recorded_backend

    position = PlaybackPosition(read_recording(SHIPPED))
    screen.ParticipantApp = partial(screen.ParticipantApp, connect=recorded_backend(position), recorded=position)
    return participant.main()


if __name__ == "__main__":
    sys.exit(main())
