"""The Textual widgets from which the screens are built.

`lesson/` has the parts of a lesson's page, and `shell/` the embedded terminals. `live_pane.py` has the panes that show
the cluster's state. Start with `common.py` and `text.py`, which most widgets use. Text from the nodes must pass through
`plain` in `text.py`, so that it is not read as markup. No widget imports `screens/`.

The *map* is the diagram of the cluster, with a box for each node. The *strip* is its compact form, without boxes.
"""
