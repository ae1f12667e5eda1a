"""The commands that a lesson recommends in its text, outside its steps."""

from pghalab.markdown import create_parser


def read_block(step, word):
    """Return the only indented or fenced block in the text of a step that contains a word."""
    tokens = create_parser().parse(f"{step.prose}\n\n{step.after}")
    blocks = [token.content for token in tokens if token.type in ("code_block", "fence") and word in token.content]
    assert len(blocks) == 1, f"the text of {step.id} has {len(blocks)} blocks with {word!r}"
    return blocks[0]
