"""The lessons, nights and example courses to prove. They are found by their files, so a new one needs no entry."""

import yaml

from pghalab.course.parsing.discovery import LESSONS_FOLDER, NIGHTS_FOLDER
from pghalab.course.parsing.loader import load_course
from pghalab.oncall.night import list_nights
from tests.support.paths import ROOT

COURSE = load_course(LESSONS_FOLDER)
_TUTORIAL_END = COURSE.lessons.index(COURSE.lesson_of("failover-question")) + 1
TUTORIAL = COURSE.lessons[:_TUTORIAL_END]
"""The lessons from an empty machine to a failover, which share one lab."""
LATER_LESSONS = COURSE.lessons[_TUTORIAL_END:]
"""The lessons that begin with the tutorial's cluster."""
ATTEMPTS = yaml.safe_load((ROOT / "tests/support/live/attempts.yaml").read_text(encoding="utf-8"))
"""The mistakes and other solutions that the typed tests try, by step."""
NIGHT_COURSE = load_course(NIGHTS_FOLDER)
NIGHTS = {night.name: night for night in list_nights(NIGHT_COURSE)}
EXAMPLES = {
    folder.name: definition.parent
    for folder in sorted((ROOT / "examples").iterdir())
    for definition in folder.rglob("course.yaml")
}
"""The folder of each example course."""
