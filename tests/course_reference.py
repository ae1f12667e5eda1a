"""Write the list of the lessons into docs/course.md: `python -m tests.course_reference`."""

from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

PAGE = ROOT / "docs/course.md"
INTRODUCTION = """# Choose lessons

The course has {lessons} lessons with {exercises} exercises, planned for {minutes} minutes. Open a lesson on the home \
screen, or prepare the lab for it with `pghalab goto NUMBER`. Commands also take a lesson's id.

The column *Tutorial* names the section of [Jorge Torralba's tutorial](tutorial.md) that a lesson follows.

<!-- Written by `python -m tests.course_reference` from pghalab/lessons. -->"""
TUTORIAL_SECTIONS = {
    "welcome": "License and Credit; About this tutorial",
    "quorum": "Your etcd Quorum; The Correct etcd Quorum Sizing Rule",
    "image": "Setting up your docker environment; Getting started",
    "deploy": "Create your deployment files; Create the containers",
    "names": "Naming convention; Create the aliases",
    "folders": "Setup logging folders and permissions",
    "etcd-config": "Create etcd configuration files",
    "etcd-start": "Start etcd; Check etcd status",
    "patroni-config": "Patroni setup",
    "leader": "Start patroni manually in the background",
    "replicas": "Start patroni on the remaining nodes",
    "pg-hba": "Adjusting pg_hba.conf",
    "replication": "the test at the end of Adjusting pg_hba.conf",
    "switchover": "extended edition: restarts and switchover",
    "failover": "extended edition: failover",
    "looking-back": "Support Our Work; extended edition: stopping a node",
}
"""The part of the tutorial that each lesson follows, by the lesson's id."""


def to_markdown():
    """Return the page: the routes, and a table for each part."""
    course = shipped_course()
    introduction = INTRODUCTION.format(
        lessons=len(course.lessons),
        exercises=sum(step.kind.exercise for step in course.steps),
        minutes=sum(lesson.minutes for lesson in course.lessons),
    )
    blocks = [introduction, "## Routes", "A route is a selection of lessons.", format_routes(course)]
    for title, lessons in course.parts:
        blocks += [f"## {title}", format_lessons(course, lessons)]
    return "\n\n".join(blocks) + "\n"


def format_routes(course):
    rows = []
    for name, route in course.definition.routes.items():
        lessons = course.find_route(name)
        numbers = ", ".join(str(lesson.number) for lesson in lessons)
        rows.append([f"`{name}`", route.title, route.summary, sum(lesson.minutes for lesson in lessons), numbers])
    return format_table(["Route", "Title", "Content", "Minutes", "Lessons"], rows)


def format_lessons(course, lessons):
    """Return a table of lessons, with the column Tutorial if one of them follows the tutorial."""
    headings = ["No.", "Lesson", "Minutes", "Rule to remember", "Routes"]
    rows = []
    for lesson in lessons:
        link = f"[{lesson.title}](../{lesson.path.relative_to(ROOT).as_posix()}) (`{lesson.id}`)"
        routes = ", ".join(f"`{name}`" for name in course.definition.routes if lesson in course.find_route(name))
        rows.append([lesson.number, link, lesson.minutes, lesson.remember, routes])
    if any(lesson.id in TUTORIAL_SECTIONS for lesson in lessons):
        headings.append("Tutorial")
        for row, lesson in zip(rows, lessons, strict=True):
            row.append(TUTORIAL_SECTIONS.get(lesson.id, ""))
    return format_table(headings, rows)


def format_table(headings, rows):
    lines = [" | ".join(str(cell).replace("|", r"\|") for cell in row) for row in (headings, *rows)]
    lines.insert(1, " | ".join("---" for _ in headings))
    return "\n".join(f"| {line} |" for line in lines)


if __name__ == "__main__":
    PAGE.write_text(to_markdown(), encoding="utf-8")
