"""Prepare the lab for a lesson, run its steps, and report their results.

Start with `runner.py`, the entry point for the console and the commands. `step_execution.py` runs one step,
`preparation.py` brings the lab into the state that a lesson needs, and `reporting.py` runs steps without a console. A
step that has checks is done when they pass, not when its command exits with status 0. `service_start.py` starts Patroni
on the last leader first, so that no rows are lost. Nothing here imports Textual.

*Building steps* are the steps of earlier lessons that create a lesson's precondition. A *round* runs all checks of a
step once.
"""
