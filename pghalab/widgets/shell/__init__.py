"""The terminal widget, and the pane with the tabs of the shells.

Start with `terminal.py`, whose `TerminalView` draws the emulator of `pghalab.terminal`. That widget knows nothing about
SSH: it is given output, and passes input to a callback. `shell_pane.py` connects one such widget to each shell of the
session. Output is throttled and drawn in time slices, so that a flood of it does not block the keyboard. As in
`pghalab.terminal`, the *engine* here is libghostty-vt.
"""
