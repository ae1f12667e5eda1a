"""The map: a drawing of the machines, the replication, the shop's writes, etcd and the leader key.

It is a function of the cluster's state and the size, and draws only what was observed. `machines` and `legend` decide
what it shows, `drawing` and `strip` where.
"""
