"""The course: lessons, their steps and checks, the runner, progress and the journal.

Start with `models.py`, the immutable classes that `parsing/` builds. `running/` runs a step and reports the events in
`events.py`, which `run.py` collects into one value.

A step's *block* is the YAML in its section, and a *key* is a setting in the block of a step or lesson.

Nothing here imports Textual. Anyone can write a course, so its files and regular expressions are read with limits.
"""
