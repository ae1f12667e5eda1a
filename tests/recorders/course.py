"""Record the shipped course again, whole or some of its lessons."""

from dataclasses import replace

from pghalab import __version__
from pghalab.course.models import hash_course
from pghalab.course.recording import SHIPPED, read_recording
from tests.recorders.faults import find_faults
from tests.recorders.joining import join_lessons, read_lessons
from tests.recorders.labs import RecordingFailed
from tests.recorders.lessons import LessonRecorder, get_path


def list_recordable(course):
    """Return the lessons that do something on a lab."""
    return [lesson for lesson in course.lessons if any(step.kind.acts for step in lesson.steps)]


async def record_course(course, lessons, folder):
    """Record lessons into a folder, and replace them in the shipped recording; raises RecordingFailed.

    Lessons that the folder has from an interrupted run are not run again.
    """
    folder.mkdir(parents=True, exist_ok=True)
    missing = [lesson for lesson in lessons if not is_recorded(lesson, get_path(folder, lesson))]
    for lesson in missing:
        get_path(folder, lesson).unlink(missing_ok=True)
    seconds = {name: lesson.end - lesson.begin for name, lesson in read_lessons(SHIPPED, course).items()}
    if missing and (failed := await LessonRecorder(course, folder).record(missing, seconds)):
        numbers = " ".join(str(lesson.number) for lesson in failed)
        raise RecordingFailed(f"These lessons failed each time: {numbers}. The same command continues with them.")
    paths = {lesson.id: get_path(folder, lesson) for lesson in lessons}
    SHIPPED.write_bytes(replace_lessons(course, SHIPPED, paths))
    for path in paths.values():
        path.unlink()
    shipped = read_recording(SHIPPED)
    if outdated := " ".join(str(lesson.number) for lesson in course.lessons if find_faults(lesson, shipped)):
        raise RecordingFailed(f'Other lessons have changed, too. Record them: make record ARGS="course {outdated}"')


def is_recorded(lesson, path):
    """Return whether a file has a recording of the lesson as it is now, made by this release."""
    if not path.exists():
        return False
    recorded = read_recording(path)
    return recorded.head.versions.pghalab == __version__ and not find_faults(lesson, recorded)


def replace_lessons(course, old, paths):
    """Return the content of the recording `old`, with some lessons taken from other files. `paths` is by lesson id.

    Its date and versions are those of its oldest lesson, so that they are new only if every lesson is.
    """
    lessons = read_lessons(old, course) | {name: read_lessons(path, course)[name] for name, path in paths.items()}
    ordered = [lessons[lesson.id] for lesson in course.lessons if lesson.id in lessons]
    # The image's own lesson begins without an image, and so without its versions.
    heads = [lesson.head for lesson in ordered if lesson.head.versions.image]
    oldest = min(heads, key=lambda head: head.made)
    return join_lessons(replace(oldest, versions=replace(oldest.versions, course=hash_course(course))), ordered)
