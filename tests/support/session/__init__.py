"""Sessions on the lab in memory, with their shells and presentations, but without a screen."""
