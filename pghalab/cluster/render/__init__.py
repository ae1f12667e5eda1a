"""Render a `ClusterState` as tables and as a one-line headline, for the console's panes and for `pghalab status`.

Start with `status.py`, which collects the tables of the nodes, etcd, Patroni and the shop's writes. `headline.py`
builds the headline. The functions do no I/O, and return the cells of `cluster/tables.py` instead of widgets, so that
the console and the command line show the same texts.
"""
