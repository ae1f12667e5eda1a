"""Prepare the lab for a lesson, run its steps, and report their results.

Start with `runner.py`, the entry point for the console and the commands. `step_execution.py` runs one step,
`preparation.py` brings the lab into the state that a lesson needs, and `reporting.py` runs steps without a console. A
step that has checks is done when they pass, not when its command exits with status 0. `repair.py` is the one repair,
and `wait_watcher.py` watches every wait for the cluster. Nothing here imports Textual.

*Building steps* are the steps of earlier lessons that create a lesson's precondition. A *round* runs all checks of a
step once.
"""
