"""The acceptance test of a cluster that the learner has built alone. It judges behaviour, not settings.

Start with `main.py`, which runs the tests in order, and `result.py`, which has the requirements. `logins.py` and
`failures.py` test them, `cluster.py` reaches the nodes, and `logs.py` finds the reason of a failure. Everything runs as
postgres on the shop's node, which never loses its power.
"""
