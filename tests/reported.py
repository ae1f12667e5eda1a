"""Collect the output of a lab command."""


async def output_of(command, *arguments, **options):
    """Run a lab command, and return the text that it reports."""
    lines = []
    await command(*arguments, report=lines.append, **options)
    return "".join(lines)
