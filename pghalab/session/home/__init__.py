"""The contents of the home screen: the places where a user can start or continue the course.

Start with `home_menu.py`, which builds the menu's entries. `first_failure.py` covers the "first failure", the
introductory failover lesson, for which pghalab builds the cluster. `cluster_rebuild.py` helps a user who later wants to
build it themselves. These modules only read the session's state; they change neither the lab nor the progress.
"""
