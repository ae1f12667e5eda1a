"""Real labs and machines for `tests/live`, and the data of the proofs."""
