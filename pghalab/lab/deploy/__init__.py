"""Create, start, stop and remove a lab's containers, network and volumes.

Start with `planning.py`, which turns the settings into a `Deployment` and checks it for conflicts. `create.py` creates
that deployment, and `lifecycle.py` starts, stops and removes it. `lab_export.py` writes files that run the lab without
pghalab.

A creation that fails or is cancelled removes what it has created, and nothing else. Only objects with the lab's label
are stopped or removed. Containers are stopped one at a time, because parallel stops can deadlock Docker 20.10.
"""
