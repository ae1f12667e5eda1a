"""Changes to recorded and shipped texts."""


def substitute(text, changes, count=-1):
    """Replace parts of a text. The test fails if a part is missing, since its text would be unchanged."""
    for old, new in changes.items():
        assert old in text, f"{old!r} is not in {text[:1000]!r}"
        text = text.replace(old, new, count)
    return text
