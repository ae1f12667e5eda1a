"""The sources of the nodes' image. pghalab copies them, and imports nothing from here."""
