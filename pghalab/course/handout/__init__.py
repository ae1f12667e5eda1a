"""Turn lessons into a document to read or print: the handout.

Start with `walk.py`, which turns a lesson into the blocks of `document.py`. It takes the commands and results from a
source: `example_source.py` has the recording or a course's `expect`, and `journal_source.py` has the user's own work.
`html.py` writes the blocks.
"""
