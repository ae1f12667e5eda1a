"""The user's way through the steps of a lesson: what is shown, run, asked and recorded.

Start with `progress_actions.py`, which opens steps and saves answers, and `step_watcher.py`, which polls the checks of
the *open step*, the one on the screen. `run_decision.py` decides what the run key does, and `setup_steps.py` runs the
hidden steps between two visible ones. `fault_concealment.py` and `story_visibility.py` hide what would give an answer
away. A read-only console neither runs the checks of the open step nor saves answers.
"""
