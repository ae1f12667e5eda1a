"""Answers: help articles that each answer one question, as `pghalab ask` shows them.

`pages.py` formats an answer. `commands.py` lets an answer quote the command of a lesson's step, and `read_only.py` lets
the linter tell commands that only read from those that change a cluster. `course/parsing/answer_file.py` reads the
files. This package handles only text, and never runs a command.
"""
