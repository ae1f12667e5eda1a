"""The width of a step's output at each terminal size."""

WIDTHS = {(80, 24): 72, (120, 40): 64, (200, 50): 83}
"""The columns of an output, by the size of the terminal. `tests/ui/test_output.py` proves them."""
