"""Fit a lab's settings to a course: its number of nodes, their names, and the packages in their image."""

from __future__ import annotations

from dataclasses import replace

from pghalab.course.definition import CourseDefinition
from pghalab.lab.settings import DEFAULT_IMAGE, LabSettings, validate_settings

_DIFFERS = "Open it on a new lab: pghalab --lab NAME"


def fit_settings(settings: LabSettings, course: CourseDefinition) -> LabSettings:
    """Return the lab's settings, adapted to the course if the lab is new; raises LabError for invalid values.

    An existing lab keeps its settings. If it has too few nodes or lacks packages, a warning for the user is added to
    their `notices`.
    """
    if settings.origin == "defaults":
        repository, _, tag = DEFAULT_IMAGE.partition(":")
        return validate_settings(
            replace(
                settings,
                nodes=course.nodes,
                prefix=course.node_prefix or settings.prefix,
                image=f"{repository}-{course.id}:{tag}" if course.packages else settings.image,
                packages=course.packages,
            )
        )
    missing = [package for package in course.packages if package not in settings.packages]
    notices = list(settings.notices)
    if settings.nodes < course.nodes:
        notices.append(f"This lab has {settings.nodes} nodes, but the course needs {course.nodes}. {_DIFFERS}")
    if missing:
        notices.append(f"This lab lacks packages of the course: {', '.join(missing)}. {_DIFFERS}")
    return replace(settings, notices=tuple(notices))
