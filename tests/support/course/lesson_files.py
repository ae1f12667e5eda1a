"""Lessons that a test writes in place of the built-in ones."""

DEFINITION = """id: builtin
title: PostgreSQL high availability
credit: Follows “Postgres High Availability with Patroni Training” by Jorge Torralba, postgressolutions.com
parts:
  build: Build it
  break: Break it
  run: Run it
  diagnose: Diagnose it
  migrate: Migrate and recover
widgets: [quorum-table, failover]
at_work:
  patronictl list: which server is the leader?
links:
  postgressolutions.com: the author whose training this course follows
"""


def define_course(folder):
    """Give a folder a course.yaml with the built-in id and parts, unless it has one, and return the folder."""
    path = folder / "course.yaml"
    if not path.exists():
        path.write_text(DEFINITION, encoding="utf-8")
    return folder


def write_lesson(path, text):
    """Write a lesson, and make its folder a course."""
    define_course(path.parent)
    path.write_text(text, encoding="utf-8")
