"""Nights on call: incidents that the user ends without a list of steps."""
