"""The saved progress, and the state of each step, lesson and route."""
