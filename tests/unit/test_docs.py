"""The manual and the packages' docstrings point to what exists, and the manual stays within its budget."""

import ast
import re
from collections import Counter
from functools import cache
from itertools import chain, pairwise
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

from pghalab import __version__
from tests import course_reference
from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

README = ROOT / "README.md"
CHANGELOG = ROOT / "CHANGELOG.md"
DOCS = ROOT / "docs"
MAX_GUIDES = 12
MAX_GUIDE_WORDS = 12_000
"""The budget of the pages directly in docs/, without the generated course. Words are counted as by `wc -w`."""
FOLDERS = (".ci", ".devcontainer", ".github", "docs", "examples", "pghalab", "scripts", "tests")
FILES = sorted(
    path
    for path in chain(ROOT.iterdir(), *((ROOT / folder).rglob("*") for folder in FOLDERS))
    if path.is_file() and "__pycache__" not in path.parts
)
"""The project's files. They are not listed with git, because the tests also run without it."""
MARKDOWN_FILES = [path for path in FILES if path.suffix == ".md"]
NAMED_PAGE = re.compile(r"\b(docs/[\w/-]+\.md)\b(?:#([\w-]+))?")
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


def is_broken(target, anchor):
    return not target.exists() or (bool(anchor) and anchor not in list_anchors(target))


def list_guides():
    """Return the pages for learners and instructors, without the course."""
    return [page for page in sorted(DOCS.glob("*.md")) if page != course_reference.PAGE]


def test_links_resolve():
    broken = [
        f"{page.relative_to(ROOT)}: {target.name}#{anchor}"
        for page in MARKDOWN_FILES
        for target, anchor in list_links(page)
        if is_broken(target, anchor)
    ]
    assert broken == []


def test_pages_that_any_file_names_exist():
    broken = [
        f"{path.relative_to(ROOT)}: {page}#{anchor}"
        for path in FILES
        for page, anchor in NAMED_PAGE.findall(path.read_text(encoding="utf-8", errors="replace"))
        if is_broken(ROOT / page, anchor)
    ]
    assert broken == []


def test_guides_fit_their_budget():
    words_by_page = {page.name: len(page.read_text(encoding="utf-8").split()) for page in list_guides()}
    assert len(words_by_page) <= MAX_GUIDES
    assert sum(words_by_page.values()) <= MAX_GUIDE_WORDS, words_by_page


def test_readme_lists_every_guide():
    assert set(list_guides()) <= {target for target, _ in list_links(README)}


def test_every_page_and_picture_is_reachable_from_the_readme():
    reached = {README}
    unread = [README]
    while unread:
        targets = {target for target, _ in list_links(unread.pop())} - reached
        reached |= targets
        unread += [target for target in targets if target in MARKDOWN_FILES]
    expected = {path for path in FILES if DOCS in path.parents and path.suffix in (".md", ".png", ".gif")}
    assert expected - reached == set()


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


@pytest.mark.parametrize("page", sorted((DOCS / "development").glob("*.md")), ids=lambda page: page.name)
def test_page_for_developers_names_existing_modules(page):
    assert list_missing_modules(page.read_text(encoding="utf-8")) == []


def test_each_package_names_existing_modules():
    for path in SOURCE.rglob("__init__.py"):
        docstring = ast.get_docstring(ast.parse(path.read_text(encoding="utf-8")))
        assert docstring, path
        assert list_missing_modules(docstring) == [], path
