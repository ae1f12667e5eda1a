"""The user's saved progress, and the state of each step and lesson that follows from it.

Start with `progress.py`, the JSON file with a `Record` for each step. `tracker.py` changes the records and updates the
statuses in `step_status.py`, which the screens read. `lesson_progress.py` has the rules for whole lessons, and
`migration.py` those for steps that were renamed or added.

Nothing here queries or changes the lab. A step stays done until it is reset or reopened, even if its checks no longer
pass. When the lab's data is replaced, `restore_progress` decides which steps remain done.
"""
