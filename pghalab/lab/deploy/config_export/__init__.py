"""Configuration files for the user's own machines, with the settings of the course."""
