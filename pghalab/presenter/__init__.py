"""Present lessons to an audience: the order of steps, simulated typing, and the presenter's notes.

Start with `position.py`, whose table has the states of a talk. `transitions.py` changes the position, and
`presentation.py` connects it to the keys, the time and the lab. Everything that is drawn comes from the snapshot in
`status.py`: `slide.py` is the audience's view of it, and `notes.py` is the presenter's. `screens/` draws them, and
`audience/` serves the web page. Only `screens/` may import Textual or the console's screens and widgets.

The *projector* is the terminal that the audience sees. The *notes* are the presenter's view in a second terminal, from
which the presentation can also be controlled. On a *detour*, the presenter shows another lesson and then returns. The
*recap* at the end lists each lesson's rule to remember.
"""
