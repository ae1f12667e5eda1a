"""`make prove` finds every proof by itself."""
