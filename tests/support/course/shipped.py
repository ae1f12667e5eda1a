"""The shipped course and its recording, which each test process reads once."""

from functools import cache

from pghalab.course.parsing import course_folder
from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.loader import load_course
from pghalab.course.recording import SHIPPED, read_recording


def cache_shipped_courses():
    """Let all commands, sessions and tests of this process share the built-in lessons and nights."""
    parse = course_folder._parse_folder
    parse_once = cache(parse)

    def parse_folder(folder, validate):
        if folder in (LESSONS_FOLDER, NIGHTS_FOLDER):
            return parse_once(folder, validate)
        return parse(folder, validate)

    course_folder._parse_folder = parse_folder


@cache
def shipped_course():
    """Return the shipped course."""
    return load_course(LESSONS_FOLDER)


@cache
def shipped_recording():
    """Return the recording of the shipped course."""
    return read_recording(SHIPPED)


def list_step_ids(*lessons):
    return [step.id for lesson in shipped_course().lessons if lesson.id in lessons for step in lesson.steps]
