"""The Textual screens and widgets of a presentation: the projector, and the presenter's notes.

Start with `app.py`, which adds presentations to the console's app. `presentation.py` takes the presenter's keys, and
`projector.py` draws the presentation's status. `notes.py` is a separate app for a second terminal. While the projector
is open, the filter in `redaction.py` masks private data in every painted line.
"""
