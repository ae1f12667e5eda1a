"""Convert the Markdown of lessons to a tree of HTML elements. Only allowlisted tags are kept, and text is escaped."""

from __future__ import annotations

import re
from functools import cache
from html import escape

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock, html_block
from markdown_it.rules_core import StateCore
from markdown_it.tree import SyntaxTreeNode

Tree = str | list["Tree"]
"""A text, or a tag with its children: `["p", "a ", ["code", "b"]]`.

The first child of `a` is its URL, that of `ol` its start number, and that of `pre` its language, which can be empty. A
`diagram` has its text as only child.
"""
DIAGRAM = "diagram"
"""The info string of a fenced code block that contains a text diagram."""
MAX_NESTING_LEVELS = 20
_LINE_BREAK = re.compile(r"<br\s*/?>", re.IGNORECASE)
_SYMBOL = re.compile(r"[^\x00-\x7f\u2500-\u257f]")
"""A character that a monospace font may lack, such as ★. Another font would give it another width."""
_TAGS = {
    "paragraph": "p", "strong": "strong", "em": "em", "bullet_list": "ul", "list_item": "li",
    "blockquote": "blockquote", "table": "table", "thead": "thead", "tbody": "tbody", "tr": "tr", "th": "th",
    "td": "td", "heading": "h4", "s": "s",
}  # fmt: skip


@cache
def create_parser() -> MarkdownIt:
    """Return the Markdown parser that the console, the web page of a presentation and the handouts share."""
    parser = _create_base_parser()
    if parser.linkify is not None:
        # Otherwise, README.md would be a link to a server in Moldova.
        parser.linkify.set({"fuzzy_link": False, "fuzzy_email": False})
    parser.core.ruler.push("html", _convert_html)
    parser.core.ruler.push("emphasis", _limit_emphasis)
    return parser


@cache
def create_block_parser() -> MarkdownIt:
    """Return a parser that finds the same blocks as `create_parser`, but is faster because it skips inline parsing."""
    return _create_base_parser().disable(["inline", "linkify"])


def _create_base_parser() -> MarkdownIt:
    parser = MarkdownIt("gfm-like")
    parser.block.ruler.at("html_block", _read_comment, {"alt": ["paragraph", "reference", "blockquote"]})
    return parser


def _read_comment(state: StateBlock, line: int, end: int, silent: bool) -> bool:
    """Accept only a comment as a block of HTML, so that a line that begins with `<node>` is a paragraph."""
    return state.src.startswith("<!--", state.bMarks[line] + state.tShift[line]) and html_block(
        state, line, end, silent
    )


def _convert_html(state: StateCore) -> None:
    """Turn `<br>` into a line break, and keep other words in angle brackets as text. Comments are left out."""
    for child in (child for token in state.tokens for child in token.children or ()):
        if child.type != "html_inline" or child.content.startswith("<!--"):
            continue
        if _LINE_BREAK.fullmatch(child.content):
            child.type = "hardbreak"
            child.tag = "br"
            child.content = ""
        else:
            child.type = "text"


def _limit_emphasis(state: StateCore) -> None:
    """Keep emphasis beyond `MAX_NESTING_LEVELS` as text, because the readers of the tree are recursive."""
    for child in (child for token in state.tokens for child in token.children or ()):
        if child.level >= MAX_NESTING_LEVELS and child.tag in ("em", "strong", "s"):
            child.type = "text"
            child.content = child.markup
            child.nesting = 0


def is_diagram(info: str) -> bool:
    """Return whether the info string of a fenced code block marks it as a diagram."""
    return info.split()[:1] == [DIAGRAM]


def parse_markdown(text: str) -> list[Tree]:
    """Return the blocks of a Markdown text."""
    return _children(SyntaxTreeNode(create_parser().parse(text)))


def parse_line(text: str) -> list[Tree]:
    """Parse inline Markdown, such as a question, and return its text, code and emphasis elements."""
    return _children(SyntaxTreeNode(create_parser().parseInline(text)))


def _children(node: SyntaxTreeNode) -> list[Tree]:
    return [part for child in node.children for part in _convert(child)]


def _convert(node: SyntaxTreeNode) -> list[Tree]:
    match node.type:
        case "text":
            return [node.content]
        case "softbreak" | "hardbreak":
            return [" " if node.type == "softbreak" else ["br"]]
        case "code_inline":
            return [["code", node.content]]
        case "fence" if is_diagram(node.info):
            return [[DIAGRAM, node.content.rstrip("\n")]]
        case "fence" | "code_block":
            return [["pre", node.info.strip().partition(" ")[0], node.content.rstrip("\n")]]
        case "hr":
            return [["hr"]]
        case "ordered_list":
            return [["ol", str(node.attrs.get("start", 1)), *_children(node)]]
        case "link" if str(node.attrs.get("href", "")).startswith(("https://", "http://")):
            return [["a", str(node.attrs["href"]), *_children(node)]]
        case kind if kind in _TAGS:
            return [[_TAGS[kind], *_children(node)]]
        case _:
            # Unknown elements keep their text, but comments are left out, as in the console.
            return _children(node) if node.children else []


def to_html(part: Tree) -> str:
    """Return the HTML of an element or text from `parse_markdown` or `parse_line`."""
    if isinstance(part, str):
        return escape(part)
    name, *children = part
    assert isinstance(name, str)
    if name in ("br", "hr"):
        return f"<{name}>"
    if name == DIAGRAM:
        drawing = _SYMBOL.sub(r"<span>\g<0></span>", to_html(children[0]))
        return f'<pre class="diagram">{drawing}</pre>'
    attributes = ""
    if name == "a":
        address, *children = children
        attributes = f' href="{to_html(address)}"'
    elif name == "ol":
        number, *children = children
        attributes = "" if number == "1" else f' start="{to_html(number)}"'
    elif name == "pre":
        children = children[1:]
    return f"<{name}{attributes}>{''.join(map(to_html, children))}</{name}>"


def to_plain_text(part: Tree) -> str:
    """Return the text of an element or text from `parse_line`, without its markup."""
    if isinstance(part, str):
        return part
    name, *children = part
    if name == "br":
        return " "
    return "".join(map(to_plain_text, children[1:] if name == "a" else children))
