"""Observe etcd, Patroni and PostgreSQL on a lab's nodes, and describe the cluster's state and its changes.

Start with `models.py`. Its immutable `ClusterState` has a reading for each monitored *source*: the nodes, etcd, Patroni
and the writers. An *event* is a change that was detected between two polls, such as a new leader. `monitor.py` polls
the sources, and `state_builder.py` builds the state from their answers. `health/` and `alerts.py` assess a state,
`render/` and `map/` format it, and `story/` explains Patroni's decisions.

This package does not repair or reconfigure the cluster, and does not import Textual. A timeout never counts as proof
that a service has stopped.
"""
