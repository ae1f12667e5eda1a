"""A class on several machines, with Docker's Swarm.

Start with `machines.py`, which starts and ends the class on the other machines. Each of them runs the ordinary server
for its share of the labs, as a task of one global service (`global_service.py`). The first machine, a Swarm manager,
merges their states into one board for the instructor (`swarm_service.py`). Participants join there, and are redirected
to the machine that has their lab; a lab never changes its machine.
"""
