"""The Textual screens and dialogs of the console, and the base classes of pghalab's apps.

Start with `base_app.py`, the app as its screens see it, and `base.py`, which delivers the session's events to a screen.
`home.py` is the first screen, and `lesson/` shows the lessons. `oncall/` and `play/` are separate apps. Every app
derives from `RootApp` in `root_app.py`, which keeps control characters out of the painted text. Nothing here imports
`presenter/` or `classroom/`, which build on this package.
"""
