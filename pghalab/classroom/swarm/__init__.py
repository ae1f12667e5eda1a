"""A class on several machines, with Docker's Swarm."""
