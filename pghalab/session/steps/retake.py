"""Offer to repeat an exercise on a later day, if the user had to look at its solution."""

from __future__ import annotations

from datetime import date, datetime, time

from pghalab.course.models import Step
from pghalab.course.progress.exercises import list_solved
from pghalab.session.state import SessionState


def offer_retakes(state: SessionState, today: date) -> list[Step]:
    """Return the exercises to offer today: those that the user has solved on an earlier day by viewing the solution.

    The day of an exercise's first offer is saved, and the exercise is not offered after that day. A lesson without a
    final clean-up step (`end`) is left out, because nothing could revert the changes of its exercise. So is one
    with `own_cluster`, whose end keeps them.
    """
    if state.backend is None or state.read_only:
        return []
    progress = state.backend.runner.progress
    offered = []
    midnight = datetime.combine(today, time.min).timestamp()
    for lesson, step, solved in list_solved(progress, state.backend.runner.course.lessons):
        record = progress.record(step.id)
        if solved != "solution" or not lesson.end or lesson.own_cluster or record.at >= midnight:
            continue
        if not record.offered_on:
            record.offered_on = today.isoformat()
            progress.save()
        if record.offered_on == today.isoformat():
            offered.append(step)
    return offered
