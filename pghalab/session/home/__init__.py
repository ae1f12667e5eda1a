"""The ways into the course that the home screen offers."""
