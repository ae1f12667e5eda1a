"""Replay a recording of the course in place of a lab, on a machine without a container engine.

Start with `recorded_backend` in `runner.py`, which gives a session stand-ins for the lab and its monitor (`lab.py`) and
for the step runner. `shell.py` imitates a node's shell. All of them share one `PlaybackPosition`, which decides the
cluster's state and which commands count as done. No command is ever executed: anything that is not in the recording is
refused. The user's progress is not saved.
"""
