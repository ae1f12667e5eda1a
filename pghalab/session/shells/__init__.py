"""The shells on the nodes, and the commands that the user types in them."""
