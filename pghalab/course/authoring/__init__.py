"""Tools for authors: create a course, test it on a lab, and record its expected outputs.

Start with `self_test.py`, which runs each step and returns a test result, a *proof*; `proof_printer.py` prints these as
TAP. `new_course.py` copies the template. `output_recorder.py` updates expected outputs through `lesson_editor.py`,
which changes nothing in a lesson file but the key `expect`.
"""
