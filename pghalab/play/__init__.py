"""What if? A cluster of its own, which the user breaks, measures and repairs."""
