"""The lesson screen, and the controllers that handle its keys."""
