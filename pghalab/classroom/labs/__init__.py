"""The labs of a class on one machine: how many fit, and how they are cloned.

Start with `engine_labs.py`, which has the operations that the class's server calls. `lesson_snapshots.py` builds a
snapshot of a lab at the start of a lesson, and `clones.py` creates the participants' labs from it. These operations can
be retried after an interruption. Before a lab is restored to another lesson, its state is saved as a snapshot.
"""
