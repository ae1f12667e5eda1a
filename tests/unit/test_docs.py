"""The links of the manual lead somewhere, the README lists every page, and the changelog has this release."""

import re
from collections import Counter
from functools import cache
from itertools import pairwise
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

from pghalab import __version__
from tests.support.paths import ROOT

README = ROOT / "README.md"
CHANGELOG = ROOT / "CHANGELOG.md"
DOCS = sorted((ROOT / "docs").glob("*.md"))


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


@pytest.mark.parametrize("page", [README, CHANGELOG, ROOT / "CONTRIBUTING.md", *DOCS], ids=lambda page: page.name)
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
