"""The screens of a night (`pghalab night`).

They are a separate app, because the console's live panes would show the cause of the incident. Start with `app.py`,
which polls the attempt and opens the screen of its phase: `preparation.py`, `incident.py` and `ending.py`. From there,
the player opens `debrief.py`. The exercise itself is run by `pghalab.oncall`.
"""
