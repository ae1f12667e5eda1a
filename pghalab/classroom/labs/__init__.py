"""The labs of a class on one machine: how many fit, and how they are cloned."""
