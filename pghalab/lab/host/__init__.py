"""The machine that runs pghalab: its files, processes, environment, desktop and container engine installation.

Start with `paths.py`, which locates the *state folder*, the directory with pghalab's settings, SSH keys, progress and
log. `files.py` reads state files with a size limit and writes them atomically. `engine_address.py` finds Docker or
Podman, and `ipc.py` connects pghalab processes with each other.

Nothing here calls the engine's API or connects to a node. From the rest of `lab/`, it imports only `types.py`.
"""
