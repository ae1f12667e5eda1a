"""Collect the output of a lab command."""


def collect_text(lines):
    """Return a `Report` that appends the text of each message to `lines`."""
    return lambda line: lines.append(str(line))


async def output_of(command, *arguments, **options):
    """Run a lab command, and return the text that it reports."""
    lines = []
    await command(*arguments, report=collect_text(lines), **options)
    return "".join(lines)
