"""The user's way through the steps of a lesson: what is shown, run, asked and recorded."""
