"""The Python programs that run on the nodes. Each has a launcher script in `image/rootfs`.

Start with `writer.py`, and with `ledger.py`, which computes the *figures* of a failure from the writer's records: the
outage and the lost rows. In a night, `shop.py` runs a writer as root, and its rows are called *orders*. `fault.py` and
`power_off.py` inject failures. `swap_cluster.py` and `acceptance/` serve the lesson in which the learner builds a
cluster alone. `discovery.py` finds a node's services, for these programs and for pghalab itself.

On a node, this package is `/usr/local/lib/pghalab/node_programs`, so its imports are relative, and it cannot import the
rest of pghalab.
"""
