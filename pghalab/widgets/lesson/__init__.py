"""The widgets that show one step of a lesson: its text, command, output, checks and questions.

Start with `step.py`, whose `StepView` assembles the full page of a step, and `step_card.py`, which shows the command
and its output. While the learner types in a shell, the compact step view in `compact_step.py` replaces that page. The
widgets run no steps: the screen passes them the state to show, and handles their messages.
"""
