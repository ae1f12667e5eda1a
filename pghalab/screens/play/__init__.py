"""The screens of “What if?” (`pghalab play`).

Start with `app.py`, which starts the cluster and then refreshes the main screen, `playground.py`, several times a
second. That screen queues each failure, repair and change of a setting as a job, which `pghalab.play` carries out. The
app uses separate containers, so the cluster of the user's course is not affected.
"""
