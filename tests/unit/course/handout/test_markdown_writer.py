"""The Markdown of the lessons' pages: a code host must read back the texts that were written."""

import random

import pytest
from markdown_it import MarkdownIt

from pghalab.course.handout.document import Choices, Listing, build_table
from pghalab.markdown import parse_markdown, to_html
from tests.support.course.handouts import read_words
from tests.support.course.markdown_writer import write_block, write_blocks, write_heading
from tests.support.course.shipped import shipped_course

CODE_HOST = MarkdownIt("commonmark").enable(["table", "strikethrough"])
PIECES = [
    *"`*_[]()<>|~#!\\&-+=: ", "```", "~~~", "a", "1.", "2)", "&lt;", "<script>", "</details>", "<!--", "](http://a)",
]  # fmt: skip


def list_tags(html):
    return [part.partition(">")[0].split()[0] for part in html.split("<")[1:]]


@pytest.mark.parametrize(
    "write",
    [
        lambda text: write_block(["p", text]),
        lambda text: write_block(["p", ["code", text]]),
        lambda text: write_block(["blockquote", ["p", text]]),
        lambda text: write_block(["ul", ["li", ["p", text]]]),
        lambda text: write_block(["p", ["small", text]]),
        lambda text: write_block(Choices([[text]])),
        lambda text: write_block(Listing("command", text, text)),
        lambda text: write_block(build_table([text], [[[["code", text]]]])),
        lambda text: write_heading(2, [text]),
    ],
)
def test_text_stays_text(write):
    plain = CODE_HOST.render(write("WORD"))
    generator = random.Random(1)
    for _ in range(300):
        text = " ".join("".join(generator.choices(PIECES, k=generator.randint(1, 6))).split()) or "a"
        html = CODE_HOST.render(write(text))
        assert list_tags(html) == list_tags(plain), text
        assert read_words(html) == read_words(plain).replace("WORD", text)


def test_prose_of_the_course_keeps_its_structure():
    for text in (text for step in shipped_course().steps for text in (step.prose, step.after)):
        blocks = parse_markdown(text.replace("```diagram", "```text"))
        assert list(map(to_html, parse_markdown(write_blocks(blocks)))) == list(map(to_html, blocks))
