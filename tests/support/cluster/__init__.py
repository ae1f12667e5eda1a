"""Recorded and sample states of a cluster, and a monitor that reads them."""
