"""The participants' consoles, each a process of its own, and the browsers that show them."""
