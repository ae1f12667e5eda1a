"""The lesson screen, and the controllers that handle its keys.

Start with `screen.py`: Textual calls the actions of `LessonScreen`, which delegate to the controllers beside it.
`layout.py` decides which panes are visible and how high they are, and `keys.py` decides what Enter does. Both are pure
functions without Textual. `display.py` measures the widgets for them, and applies the results.

The *compact step view* shows a step's text, command and goals in a few rows, and replaces the step's full page while
the learner types in a shell.
"""
