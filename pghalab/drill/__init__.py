"""`pghalab drill`: a failover test of the user's own application, which the code calls "the program".

A drill causes six failures while the program works, and measures its outage and its lost commits. Start
with `drill.py`, which runs a `Trial` (`trial.py`) for each failure; `models.py` has the plan and the results, and
`report.py` formats them. The first server is the leader before each failure, and the program is started afresh for
each. Outages are measured on the nodes' clock. Reports name neither the program's arguments nor free text from the
user's settings file, as both can contain secrets.

The *probe* is an optional test request that the drill sends to the program again and again. The program's *work* is its
writes and its answers to the probe, and it is *back* when it has recovered from a failure.
"""
