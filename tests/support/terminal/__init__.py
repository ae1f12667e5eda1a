"""Programs in a real pseudo-terminal, and simulated learners who type into them."""
