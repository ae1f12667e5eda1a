"""Detect configuration drift: compare `etcd.yaml` and `patroni.yaml` on a node with their references.

A reference is the last version that worked, or else what the lab's setup scripts write. `reference.py` reads both
versions, `comparison.py` finds the differing lines, and `listing.py` ranks and formats them. Nothing here changes a
node. The differences can contain passwords, so show them only through `format_differences`, which redacts them.
"""
