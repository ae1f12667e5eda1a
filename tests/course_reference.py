"""Write docs/course.md, and a page for each lesson into docs/course: `python -m tests.course_reference`."""

import re

from pghalab.course.handout.example_source import ExampleSource
from pghalab.course.handout.walk import build_chapter
from pghalab.course.steps import AS_POSTGRES
from pghalab.text import format_count
from tests.support.course.markdown_writer import join_blocks, write_blocks, write_heading, write_line, write_steps
from tests.support.course.shipped import shipped_course, shipped_recording
from tests.support.paths import ROOT

PAGE = ROOT / "docs/course.md"
FOLDER = ROOT / "docs/course"
GENERATED = "<!-- Written by `python -m tests.course_reference` from pghalab/lessons. -->"
INTRODUCTION = """# Read the course

The course has {lessons} lessons with {exercises} exercises, planned for {minutes} minutes. Each has a page that you \
can read without a lab. Begin with [{first.title}](course/{first.path.name}), or build the cluster from \
[lesson {second.number}](course/{second.path.name}) on. {recording}

To do a lesson on a lab, open it on the home screen, or prepare the lab for it with `pghalab goto NUMBER`. Commands \
also take a lesson's id. To print lessons, use [`pghalab handout`](presenting.md#print-the-lessons).

The column *Tutorial* names the section of [Jorge Torralba's tutorial](reference/tutorial.md) that a lesson follows."""
START = """This lesson takes about {minutes}. Its outputs and [maps](../console.md#the-map) are recorded, so your \
leader, times and ids can differ. To do it yourself, [install pghalab](../install.md), \
prepare the lab, and open the console:

```sh
pghalab goto {number}
pghalab
```"""
OWN_SHELLS = """Without the console, open a terminal for each node that a command names: `pghalab shell pgha1`. That \
is a shell of root. For a command as postgres, first type `{switch}`. An optional exercise can need the \
console, which prepares it."""
CODE_OR_LESSON = re.compile(r"(`+).*?\1|\b[Ll]esson (\d+)\b", re.DOTALL)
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
        first=course.teaching_order[0],
        second=course.teaching_order[1],
        recording=create_source(course).describe_recording(),
        lessons=len(course.lessons),
        exercises=sum(step.kind.exercise for step in course.steps),
        minutes=sum(lesson.minutes for lesson in course.lessons),
    )
    blocks = [introduction, GENERATED, "## Routes", "A route is a selection of lessons.", format_routes(course)]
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
        link = f"[{lesson.title}](course/{lesson.path.name}) (`{lesson.id}`)"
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


def create_source(course):
    return ExampleSource(course, shipped_recording())


def to_lesson_pages():
    """Return the page of each lesson, by the name of its file."""
    course = shipped_course()
    source = create_source(course)
    lessons = [lesson for _, part in course.parts for lesson in part]
    chapters = [build_chapter(source, lesson) for lesson in lessons]
    neighbours = zip([None, *chapters[:-1]], chapters, [*chapters[1:], None], strict=True)
    return {chapter.lesson.path.name: format_lesson(chapter, before, after) for before, chapter, after in neighbours}


def format_lesson(chapter, previous, following):
    lesson = chapter.lesson
    links = ["[All lessons](../course.md)"]
    if previous is not None:
        links.insert(0, f"Previous: {format_link(previous)}")
    if following is not None:
        links.append(f"Next: {format_link(following)}")
    navigation = " · ".join(links)
    source = f"../../{lesson.path.relative_to(ROOT).as_posix()}"
    blocks = [
        GENERATED,
        write_heading(1, [f"{lesson.number} ", *chapter.title]),
        navigation,
        link_lessons(write_blocks(chapter.intro)),
        START.format(minutes=format_count(lesson.minutes, "minute"), number=lesson.number),
        OWN_SHELLS.format(switch=AS_POSTGRES) if is_typeable(lesson) else "",
        link_lessons(write_steps(chapter)),
        "---",
        navigation,
        f"{write_line(chapter.credit).removesuffix('.')}. This page is generated from [the lesson's source]({source}).",
    ]
    return join_blocks(blocks) + "\n"


def link_lessons(markdown):
    """Return Markdown in which each mention of a lesson is a link to its page."""
    files = {str(lesson.number): lesson.path.name for lesson in shipped_course().lessons}
    return CODE_OR_LESSON.sub(lambda match: f"[{match[0]}]({files[match[2]]})" if match[2] else match[0], markdown)


def is_typeable(lesson):
    """Return whether a lesson has commands, and all but its optional parts work without the scripts of setup steps."""
    has_commands = any(step.kind.target.command for step in lesson.steps)
    return has_commands and all(step.optional for step in lesson.steps if step.kind.is_setup)


def format_link(chapter):
    return f"[{chapter.lesson.number} {write_line(chapter.title)}]({chapter.lesson.path.name})"


def write_pages():
    PAGE.write_text(to_markdown(), encoding="utf-8")
    pages = to_lesson_pages()
    FOLDER.mkdir(exist_ok=True)
    for path in FOLDER.glob("*.md"):
        if path.name not in pages:
            path.unlink()
    for name, text in pages.items():
        (FOLDER / name).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    write_pages()
