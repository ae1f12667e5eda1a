"""Find a course, parse its files, and lint them.

Start with `loader.py`, which loads a course for running. `discovery.py` finds the course's directory,
`course_folder.py` parses it, and `lesson_file.py` parses one lesson. `lint.py` is the entry point of the linter.

An error in a file becomes a `Problem` with its path and line, and the loader leaves that lesson out. Only `parse_draft`
keeps such lessons, for the linter, so its result must never run. No Python code of a course is imported.
"""
