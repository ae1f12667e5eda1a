"""Prepare the lab for a lesson, run its steps, and report their results."""
