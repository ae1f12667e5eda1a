"""Render the cluster as tables and as a headline, for the panes and for `status`."""
