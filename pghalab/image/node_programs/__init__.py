"""The Python programs of the nodes, such as `writer`. Each has a launcher of its name in `rootfs`.

On a node, this package is `/usr/local/lib/pghalab/node_programs`, so its imports are relative.
"""
