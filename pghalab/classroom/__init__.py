"""A class: every participant has a lab and a console in the browser, and the instructor has a board.

The board is a dashboard of all participants. Start with `server.py`, which assembles the server process, and
`service.py`, which lets participants join and runs the instructor's commands. Each console is a child process, and is
closed while the server moves, pauses or removes its lab (`lab_operations.py`). Every change of the participants is
saved at once (`state.py`), so a restarted server continues the class and finishes interrupted operations.
"""
