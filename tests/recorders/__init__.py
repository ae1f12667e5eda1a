"""Programs that make the recordings and the pictures of the manual."""
