"""The Python programs that run on the nodes. Each has a launcher script in `image/rootfs`.

Start with `writer.py`, the sample workload, and with `ledger.py`, which computes outages and lost rows from the
writer's records. `fault.py` and `power_off.py` inject failures. `swap_cluster.py` and `acceptance/` serve the lesson
in which the learner builds a cluster alone.

On a node, this package is `/usr/local/lib/pghalab/node_programs`, so its imports are relative, and it cannot import the
rest of pghalab. It is also copied to nodes of earlier releases, so its modules must keep their names.
"""
