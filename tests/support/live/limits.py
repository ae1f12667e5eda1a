"""Limits for the number of labs and the duration of live tests."""

MAX_LABS = 3
"""With more labs at once, two cores are so busy that the leases of Patroni expire."""
MAX_PROOF_SECONDS = 30 * 60
"""This includes the fixtures, and the first proof also builds the image and the snapshot of the cluster."""
MAX_SOAK_SECONDS = 6 * 3600
