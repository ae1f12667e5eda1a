"""Manage a lab: its nodes, network, volumes, snapshots and SSH connections.

Start with `types.py`, which has the `Lab` and `Node` protocols that the course and the cluster monitor use. Then read
`local_lab.py`, which implements `Lab` on the local engine.

Every command of `LocalLab` that creates, starts, stops or removes nodes or their data holds the lock in `lab_lock.py`.
A lab's objects are recognized by their labels, so other objects on the engine are left alone. Expected failures raise
`LabError`, whose message is for the user. Nothing here imports Textual or `course/`.
"""
