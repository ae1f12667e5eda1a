"""Read a handout's HTML as its reader sees it."""

import re
from html import unescape


def read_words(html):
    """Return the text of HTML in one line."""
    body = re.sub("<(style|title)>.*?</\\1>", "", html, flags=re.DOTALL)
    body = re.sub("</?(?:p|li|h\\d|td|th|br|pre|summary)\\b[^>]*>", " ", body)
    return " ".join(unescape(re.sub("<[^>]*>", "", body)).split())


def split_copy(html):
    """Return the words of a participants' copy: those in plain view, those in its folds, and its printed answers."""
    printed = re.compile('<div class="on-paper answers">.*?</article>', re.DOTALL)
    pages = printed.sub("", html)
    answers = "".join(printed.findall(html))
    fold = re.compile("<details.*?</details>", re.DOTALL)
    return read_words(fold.sub("", pages)), read_words("".join(fold.findall(pages))), read_words(answers)
