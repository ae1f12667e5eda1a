"""A lab in memory, for all tests that need no container engine."""
