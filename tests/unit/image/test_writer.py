"""The program `writer` of the image."""

import subprocess
import sys

from pghalab.lab.image.build import IMAGE_FOLDER

STOP_IN_PAUSE = """
import pathlib, runpy, signal, sys
program = runpy.run_path(sys.argv[1])
program["Writer"].run.__globals__.update(FOLDER=pathlib.Path(sys.argv[2]), node_names=dict)
writer = program["Writer"]("writer", "no connection string", 20)

def stop(frame, event, function):
    # The pause between two rows: a sleep, or a wait for a condition, which holds a lock at its start.
    if writer.status.error and (frame.f_code.co_qualname == "Condition.wait" or function.__name__ == "sleep"):
        sys.setprofile(None)
        signal.raise_signal(signal.SIGTERM)

sys.setprofile(lambda frame, event, function: event == "c_call" and stop(frame, event, function))
writer.run()
"""


def test_writer_ends_if_it_is_stopped_as_its_pause_begins(tmp_path):
    program = IMAGE_FOLDER / "rootfs/usr/local/bin/writer"
    assert subprocess.run([sys.executable, "-c", STOP_IN_PAUSE, program, tmp_path], timeout=60).returncode == 0
