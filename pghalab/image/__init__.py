"""The sources of the nodes' container image.

Start with `Dockerfile`. `rootfs/` is copied to the root of a node, and `node_programs/` has the Python programs that
run there. `failover_report/` is the source of the script `failover-report` in `rootfs/`. pghalab copies these files
instead of running them: the only module that it imports from here is `node_programs/paths.py`.
"""
