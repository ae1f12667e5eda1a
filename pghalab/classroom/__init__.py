"""A class: every participant has a lab and a console in the browser, and the instructor has a board.

Start with `server.py`, which assembles the server process, and `service.py`, which lets participants join and runs the
instructor's commands. Each console is a child process, and is closed while the server moves, pauses or removes its lab
(`lab_operations.py`). Every change of the participants is saved at once (`state.py`), so a restarted server continues
the class and finishes interrupted operations.

The *board* is the instructor's dashboard of all participants. A *place* is a lab that one participant can take. To
*move* a lab means to restore it to the start of a lesson, after saving its state as a snapshot. A participant's
*status* is the last report of their console: their position in the course, and the state of their cluster. Their
*result* is a summary of their work, such as the completed steps. A *code* is the secret with which a URL path begins.
In a class on several machines, the *first machine* is the one on which the instructor started it.
"""
