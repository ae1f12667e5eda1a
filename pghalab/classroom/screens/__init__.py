"""What a class adds to the console: `participant.py` registers it."""
