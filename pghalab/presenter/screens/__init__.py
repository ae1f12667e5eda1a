"""What presentations add to the console: `app.py` registers it."""
