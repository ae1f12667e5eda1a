"""The course: lessons, their steps and checks, the runner, progress and the journal.

A course is a directory of Markdown lessons. Each `##` section of a lesson is a step, such as a question, or a command
with checks of the live cluster. Start with `models.py`, the immutable classes that `parsing/` builds. `running/` runs a
step and reports the events in `events.py`, which `run.py` collects into one value.

Nothing here imports Textual. Anyone can write a course, so its files and regular expressions are read with limits.
"""
