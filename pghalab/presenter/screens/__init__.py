"""The Textual screens and widgets of a presentation: the projector, which the audience sees, and the presenter's notes.

Start with `app.py`, which adds presentations to the console's app. `presentation.py` is the projector's screen, and
`notes.py` is a separate app for a second terminal. They show the state of a `Presentation`, which decides the step and
its phase. While the projector's screen is open, the filter in `redaction.py` masks private data in every painted line.
"""
