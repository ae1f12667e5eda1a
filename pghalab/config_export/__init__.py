"""`pghalab export --real`: write the course's cluster configuration for the user's own machines.

Start with `files.py`, which renders the files in `templates/` for the machines that `machines.py` parses. `folder.py`
writes them. When a folder is exported again, `previous_export.py` and `passwords.py` recover its options and passwords.

The export needs no lab and no container engine. It never overwrites a configuration file that the user has edited, but
writes the new version beside it.
"""
