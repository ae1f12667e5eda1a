"""Compare a step's output with the expected one, and ignore values that differ from lab to lab.

Start with `compare.py`, which aligns and compares lines and the rows of tables. `rules.py` defines the types of such
values, for example timestamps and LSNs, and parses a lesson's `match` rules. `explanations.py` adds the likely cause of
a difference. Only the first `MAX_LINES` lines are compared, and a longer output never counts as matching.
"""
