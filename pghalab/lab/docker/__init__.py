"""Access to the container engine through the Docker SDK for Python.

Start with `client.py`, whose `Engine` wraps the SDK for asyncio. `resources.py` defines the labels that assign
containers, networks and volumes to a lab, and `tasks.py` runs long calls such as image builds.

The SDK blocks, so async code calls it through `Engine.call` or `Engine.query`, which use a thread pool and convert its
exceptions to `LabError`. `call` is for changes, and waits for its request even if the caller is cancelled.
"""
