"""The manual and the packages' docstrings point to what exists, and list every page, lesson and release."""

import ast
import re
from collections import Counter
from functools import cache
from itertools import pairwise
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

from pghalab import __version__
from tests import course_reference
from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

README = ROOT / "README.md"
CHANGELOG = ROOT / "CHANGELOG.md"
DOCS = sorted((ROOT / "docs").glob("*.md"))
LESSON_PAGES = sorted(course_reference.FOLDER.glob("*.md"))
SOURCE = ROOT / "pghalab"
PYTHON_FILES = {
    path.relative_to(ROOT).as_posix() for folder in (SOURCE, ROOT / "tests") for path in folder.rglob("*.py")
}


@cache
def parse(page):
    return MarkdownIt("commonmark").enable("table").parse(page.read_text(encoding="utf-8"))


def list_links(page):
    """Return the file and the anchor of each relative link and image."""
    children = (child for token in parse(page) for child in token.children or [])
    addresses = (child.attrGet("href") or child.attrGet("src") for child in children)
    return [
        ((page.parent / unquote(url.path)).resolve() if url.path else page, unquote(url.fragment))
        for url in map(urlsplit, filter(None, addresses))
        if not url.scheme
    ]


def list_anchors(page):
    """Return the anchors that GitHub gives the headings of a page."""
    headings = (text.content for start, text in pairwise(parse(page)) if start.type == "heading_open")
    names = Counter(re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings)
    return {f"{name}-{number}" if number else name for name, count in names.items() for number in range(count)}


@pytest.mark.parametrize(
    "page", [README, CHANGELOG, ROOT / "CONTRIBUTING.md", *DOCS, *LESSON_PAGES], ids=lambda page: page.name
)
def test_links_resolve(page):
    broken = [
        f"{target.name}#{anchor}"
        for target, anchor in list_links(page)
        if not target.exists() or (anchor and anchor not in list_anchors(target))
    ]
    assert broken == []


def test_readme_lists_every_page():
    assert {page.resolve() for page in DOCS} <= {target for target, _ in list_links(README)}


def test_changelog_has_this_release():
    assert f"## {__version__}" in CHANGELOG.read_text(encoding="utf-8").splitlines()


def test_list_of_the_lessons_is_current():
    is_current = course_reference.PAGE.read_text(encoding="utf-8") == course_reference.to_markdown()
    assert is_current, "docs/course.md is out of date. Write it again: .venv/bin/python -m tests.course_reference"


def test_pages_of_the_lessons_are_current():
    saved = {page.name: page.read_text(encoding="utf-8") for page in LESSON_PAGES}
    current = course_reference.to_lesson_pages()
    outdated = sorted(name for name in saved | current if saved.get(name) != current.get(name))
    assert outdated == [], "docs/course is out of date. Write it again: .venv/bin/python -m tests.course_reference"


def test_list_links_to_each_page_of_a_lesson():
    assert set(LESSON_PAGES) <= {target for target, _ in list_links(course_reference.PAGE)}
    assert len(LESSON_PAGES) == len(shipped_course().lessons)


def test_each_lesson_of_the_tutorial_has_its_section():
    following = {lesson.id for lesson in shipped_course().lessons if "Jorge Torralba" in lesson.credit}
    assert set(course_reference.TUTORIAL_SECTIONS) == following


def list_missing_modules(text):
    """Return the Python files that a text names in backticks, and with which no path of the project ends."""
    named = re.findall(r"`([\w/]+\.py)`", text)
    return [name for name in named if not any(f"/{path}".endswith(f"/{name}") for path in PYTHON_FILES)]


@pytest.mark.parametrize("name", ["architecture", "decisions", "development", "releasing"])
def test_page_for_developers_names_existing_modules(name):
    assert list_missing_modules((ROOT / f"docs/{name}.md").read_text(encoding="utf-8")) == []


def test_each_package_names_existing_modules():
    for path in SOURCE.rglob("__init__.py"):
        docstring = ast.get_docstring(ast.parse(path.read_text(encoding="utf-8")))
        assert docstring, path
        assert list_missing_modules(docstring) == [], path
