"""Present lessons to an audience: the order of steps, simulated typing, and the presenter's notes.

Start with `presentation.py`, the state machine, which `step_player.py` helps to type and run each step. `status.py`
turns its state into one immutable value for the notes, which the presenter reads in a second terminal. `screens/` draws
the projector, the terminal that the audience sees, and `audience/` serves the web page for their browsers. Only
`screens/` may import Textual or the console's screens and widgets.
"""
