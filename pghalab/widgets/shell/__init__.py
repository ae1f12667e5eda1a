"""The terminal widget, and the pane with the shells."""
