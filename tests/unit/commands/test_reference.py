"""docs/reference/commands.md describes the commands as their parsers define them."""

from tests.command_reference import PAGE, to_markdown


def test_page_is_up_to_date():
    current = PAGE.read_text(encoding="utf-8") == to_markdown()
    assert current, (
        "docs/reference/commands.md is out of date. Write it again: .venv/bin/python -m tests.command_reference"
    )
