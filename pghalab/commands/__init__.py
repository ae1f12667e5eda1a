"""A module for each command in `pghalab.command_table`, and the code that they share.

A command's module has `add_arguments(parser)`, and `run(arguments)`, which returns the exit status or raises LabError.
`pghalab.cli` imports only the module of the named command, to keep startup fast. Start with `stop.py`, the smallest
example. Then read `parser.py` for the argument parser, and `lab_context.py` for opening and locking a lab. The
`*_launcher.py` modules open the apps that both a command and the console can start.
"""
