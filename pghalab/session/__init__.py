"""The state and the actions of one console, independent of any screen.

Start with `session.py`: `Session` creates the other parts, and screens call it. Screens read `SessionState`
(`state.py`), and learn about changes from the events in `events.py`. `task_runner.py` runs at most one step or lab
command at a time, and refuses to change the lab while another console controls it. A session runs in one event loop,
and this package does not import Textual. `operations.py` starts the repairs and the ways back. Commands without a
console also use `lesson_restart.py`, `undo.py`, `lesson_start.py`, `scratch_lab.py` and `lab_owner.py`.

A *task* is a long operation on the lab, such as a step or a snapshot. The user's *position* is the step at which they
resume the course. The lab is *open* once the console has connected to it.
"""
