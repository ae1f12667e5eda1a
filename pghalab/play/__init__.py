""" "What if?" (`pghalab play`): a sandbox cluster in which the user injects failures and sees what they cost.

A move causes or undoes a failure on one node, and an experiment is all moves since the cluster was last healthy. Its
result is the outage and the lost rows of the shop. Start with `playground.py`; the screen sends it requests through
`jobs.py`, which runs them one at a time. A result is measured only when no timer in `timers.py` can still change it,
and is discarded when the cluster changes. The sandbox has a lab of its own, and this package does not import Textual.

A *question* is a suggested experiment: a list of moves with values for Patroni's settings, whose result the user can
guess. A *repair* undoes all failures. "The key" is Patroni's leader key in etcd.
"""
