"""A module for each command in `pghalab.command_table`, and the code that they share."""
