"""Snapshots of a lab: crash-consistent copies of the data of all its nodes, stored in volumes of the engine.

Start with `store.py` for the layout of a snapshot. `create.py` and `restore.py` run the shell scripts in `scripts.py`.
`clone.py` and `rewrite.py` adapt a snapshot to another lab. `LocalLab` calls them while it holds the lab's lock.

A snapshot counts only once its metadata volume exists, which is created last. A restore leaves a marker volume until it
is complete. So a later lab command can remove an interrupted snapshot, and finish an interrupted restore.
"""
