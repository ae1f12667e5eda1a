"""The map: a text diagram of the machines, the replication, the shop's writes, etcd and the leader key.

A map is a pure function of the `ClusterState`, the available size and an optional overlay, and shows only what was
observed. `machines.py` and `legend.py` decide what it shows. `drawing.py` lays that out as boxes and arrows; start
reading there. `strip.py` and `summary.py` are compact forms for small screens.
"""
