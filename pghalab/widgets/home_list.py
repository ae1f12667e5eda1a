"""The list of the home screen, and the preview of its selected line.

Each line shows an entry, such as a lesson or a group of lessons. An entry's contents are the entries that its preview
lists.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from textual import events
from textual.content import Content
from textual.widget import Widget
from textual.widgets.option_list import Option

from pghalab.session.home.home_menu import START, HomeEntry
from pghalab.text import format_count
from pghalab.theme import ACCENT, OK, QUIET, WARN, state_symbol
from pghalab.widgets.columns import GAP, arrange_in_columns
from pghalab.widgets.outline import Choices
from pghalab.widgets.text import paragraph, plain, remove_emphasis
from pghalab.widgets.typed_number import TypedNumber

MIN_TITLE_COLUMNS = 21
"""The minimum width of the titles, so that the columns do not shift when lines are added."""
TIME_WIDTH = 9
BAR_WIDTH = 14


class _Row(NamedTuple):
    """One line of the list: its entry and its rendered text."""

    entry: HomeEntry | None
    """None for the empty line between two sections."""
    text: Content


class HomeList(Choices):
    """The lines of the home screen, whose groups the user folds and unfolds."""

    def __init__(self) -> None:
        super().__init__(markup=False)
        self._sections: Sequence[Sequence[HomeEntry]] = ()
        self._toggled: set[str] = set()
        """The groups that the user has folded or unfolded."""
        self._rows: dict[str, _Row] = {}
        """The lines by id. A lesson can appear in two groups, so the id includes the keys of the enclosing groups."""
        self._typed = TypedNumber()
        self._unfolded_by_number: set[str] = set()
        """The groups that the last typed number has unfolded."""

    @property
    def selected(self) -> HomeEntry | None:
        """The entry at the cursor."""
        option = self.highlighted_option
        return self.get_entry(option) if option is not None else None

    def get_entry(self, option: Option) -> HomeEntry | None:
        """Return the entry of a line; None if it is no longer listed."""
        row = self._rows.get(option.id or "")
        return row.entry if row is not None else None

    def show(self, sections: Sequence[Sequence[HomeEntry]]) -> None:
        """Show these entries. The cursor stays on its line, or else goes to the first one."""
        self._sections = sections
        rows: dict[str, _Row] = {}
        for number, section in enumerate(filter(None, sections)):
            if number:
                rows[f"gap:{number}"] = _Row(None, Content(" "))
            rows.update(self._list_rows(section, ()))
        before = self._rows
        self._rows = rows
        if list(rows) != list(before):
            at = self.highlighted_option.id if self.highlighted_option else None
            top = self.scroll_y
            self.set_options(Option(row.text, key, disabled=row.entry is None) for key, row in rows.items())
            self.scroll_y = top
            self.highlighted = list(rows).index(at) if at in rows else 0
        self._update_prompts()

    def toggle_group(self, key: str) -> None:
        """Fold or unfold a group."""
        self._toggled ^= {key}
        self._unfolded_by_number = set()
        self.show(self._sections)

    def on_key(self, event: events.Key) -> None:
        """Move the cursor to the lesson with the typed number, and unfold its groups."""
        paths: dict[int, tuple[HomeEntry, ...]] = {}
        for section in self._sections:
            for number, path in _list_lesson_paths(section):
                paths.setdefault(number, path)
        typed = self._typed.add_key(event.character, paths)
        if typed is None:
            self._unfolded_by_number = set()
            return
        # The first digit of 15 selects lesson 1, whose group must not stay unfolded.
        self._toggled ^= self._unfolded_by_number
        self._unfolded_by_number = {group.key for group in paths[typed][:-1] if not self._is_unfolded(group)}
        self._toggled ^= self._unfolded_by_number
        self.show(self._sections)
        self.highlighted = self.get_option_index(" ".join(entry.key for entry in paths[typed]))

    def watch_highlighted(self, highlighted: int | None) -> None:
        """Redraw the lines, so that the cursor symbol is in front of the highlighted one."""
        super().watch_highlighted(highlighted)
        self._update_prompts()

    def _update_prompts(self) -> None:
        for index, (option, row) in enumerate(zip(self.options, self._rows.values(), strict=False)):
            prompt = Content.styled(" ▸ " if index == self.highlighted else "   ", f"bold {ACCENT}") + row.text
            if not (isinstance(option.prompt, Content) and prompt.is_same(option.prompt)):
                self.replace_option_prompt_at_index(index, prompt)

    def _list_rows(self, entries: Sequence[HomeEntry], groups: tuple[str, ...]) -> Iterator[tuple[str, _Row]]:
        titles = [self._render_title(entry, len(groups)) for entry in entries]
        width = max([MIN_TITLE_COLUMNS, *(title.cell_length for title in titles)])
        for entry, title in zip(entries, titles, strict=True):
            path = (*groups, entry.key)
            yield " ".join(path), _Row(entry, _render_line(entry, title, width))
            if self._is_unfolded(entry):
                yield from self._list_rows(entry.contents, path)

    def _is_unfolded(self, entry: HomeEntry) -> bool:
        return entry.is_group and entry.is_unfolded != (entry.key in self._toggled)

    def _render_title(self, entry: HomeEntry, depth: int) -> Content:
        title = plain(entry.title, f"bold {ACCENT}" if entry.key == START else "")
        if entry.is_group:
            title += Content.styled(" ▾" if self._is_unfolded(entry) else " ›", QUIET)
        elif entry.key.startswith(("lesson:", "night:")):
            title = _render_symbol(entry) + title
        return Content("  " * depth) + title


def _list_lesson_paths(entries: Sequence[HomeEntry]) -> Iterator[tuple[int, tuple[HomeEntry, ...]]]:
    """Yield the number of each lesson, with its enclosing groups followed by its own entry."""
    for entry in entries:
        if entry.is_group:
            yield from ((number, (entry, *path)) for number, path in _list_lesson_paths(entry.contents))
        elif entry.key.startswith(("lesson:", "failure:")) and entry.number is not None:
            yield entry.number, (entry,)


def _render_symbol(entry: HomeEntry) -> Content:
    symbol, style = state_symbol(entry.state if entry.state not in ("", "todo") else "unseen")
    return Content.styled(f"{symbol} ", style)


def _render_line(entry: HomeEntry, title: Content, width: int) -> Content:
    if entry.key == START and not entry.time:
        return Content.assemble(title, "   ", plain(entry.summary))
    number = f"#{entry.number:<3} " if entry.number is not None else ""
    summary = plain(entry.summary, WARN if entry.number is not None and entry.state == "begun" else QUIET)
    return Content.assemble(
        title.truncate(width, pad=True),
        (f"{entry.time:>{TIME_WIDTH}}  {number}", QUIET),
        _render_progress(*entry.progress) if entry.progress else summary,
    )


def _render_progress(done: int, total: int) -> Content:
    filled = BAR_WIDTH * done // total or min(done, 1)
    return Content.assemble(("━" * filled, OK), ("─" * (BAR_WIDTH - filled), QUIET), f"  {done} of {total} done")


class Preview(Widget):
    """Shows the introduction and the contents of the home screen's selected entry, as far as they fit."""

    _entry: HomeEntry | None = None

    def show(self, entry: HomeEntry | None) -> None:
        """Show an entry's introduction and contents."""
        if entry != self._entry:
            self._entry = entry
            self.border_title = plain(f"  {_describe_contents(entry)} ") if entry is not None else None
            self.visible = entry is not None and bool(entry.about or entry.contents)
            self.refresh()

    def render(self) -> Content:
        """Return the introduction, and below it the contents."""
        entry = self._entry
        width, height = self.size
        if entry is None or not width:
            return Content()
        about = paragraph(remove_emphasis(entry.about))
        lines = [line.rstrip() for line in about.wrap(width)] if entry.about else []
        if lines and len(lines) + 4 < height:
            lines.append(Content())
        return Content("\n").join([*lines, *_render_contents(entry.contents, width, height - len(lines))])


def _describe_contents(entry: HomeEntry) -> str:
    kind = entry.contents[0].key.partition(":")[0] if entry.contents else ""
    subject = entry.subject or entry.title
    return f"{subject} · {format_count(len(entry.contents), kind)}" if kind in ("step", "lesson") else subject


def _render_contents(contents: Sequence[HomeEntry], width: int, height: int) -> list[Content]:
    """Return the entries in at most `height` lines, in two columns if needed.

    Entries that do not fit are replaced by a count, beginning with the finished ones at the top.
    """
    if height <= 0:
        return []
    items = [_render_symbol(entry) + plain(entry.title) for entry in contents]
    if len(items) <= height:
        return [item.truncate(width, ellipsis=True) for item in items]
    room = 2 * height
    done = min(len(list(takewhile(lambda entry: entry.state == "done", contents))), len(items) - room + 1)
    if done > 1 and height > 1:
        items = [_render_symbol(contents[0]) + Content.styled(f"{done} done", QUIET), *items[done:]]
    if len(items) > room:
        items = [*items[: room - 1], Content.styled(f"  and {len(items) - room + 1} more", QUIET)]
    if len(lines := arrange_in_columns(items, width)) <= height:
        return lines
    return arrange_in_columns([item.truncate((width - GAP) // 2, ellipsis=True) for item in items], width)
