"""The user's shells on the nodes, and the commands that are typed in them.

Start with `shell_commands.py`, which splits a terminal's output into commands by the marks that bash prints.
`command_tracker.py` then decides whether a command has completed the open step. It goes by the command's effect or
output, so a different command with the same result counts too. `open_shells.py` opens the console's shells, and reopens
them when a lost node returns. `ipc_server.py` receives the commands of shells in other terminals.
"""
