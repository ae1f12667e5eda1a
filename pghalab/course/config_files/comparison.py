"""Find the lines in which a YAML file differs from its reference.

One wrong line, such as a misspelt section key or a wrong indentation, can change many values or make the whole file
invalid. So the comparison first tries out corrections of single lines (*trials*), and reports those that bring the file
much closer to the reference. The values that still differ after that are reported one by one.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from functools import lru_cache
from itertools import islice

from pghalab.course.checks.node_files import YamlError
from pghalab.course.config_files.values import Key, YamlValue, read_values

MAX_FILE_CHARACTERS = 20_000
"""Larger files are not compared, because each trial parses the whole file. The lessons' files have a tenth of it."""
MAX_CORRECTIONS = 5
MAX_TRIALS = 30
"""The most candidates that are tried to find one correction."""
_COMMENT = re.compile(r"(?:^|\s)#.*")
_LINE_END = re.compile("\r\n|[\r\n\x85\u2028\u2029]")
"""What the parser counts as the end of a line."""


@dataclass(frozen=True, slots=True)
class ConfigDifference:
    """The lines of a file that differ (`actual`), and those that the reference has instead (`expected`)."""

    key: Key
    """The key's path in the reference, or in the file if only the file has it. Empty for a line without a key."""
    line: int
    """The line number in the file, from 1. If lines are missing, they belong after this line."""
    actual: tuple[str, ...]
    expected: tuple[str, ...]
    is_invalid: bool = False
    """The difference makes the file invalid YAML."""

    def concerns(self, sections: Sequence[Key]) -> bool:
        """Return whether the differing key is one of these sections, lies within one, or is a parent key of one."""
        return bool(self.key) and any(self.key[: len(section)] == section[: len(self.key)] for section in sections)


@dataclass(frozen=True, slots=True)
class _Line:
    """A line of the file that is being compared."""

    number: int
    """The line's number in the file before any correction."""
    text: str


@dataclass(frozen=True, slots=True)
class _Trial:
    """A candidate correction, which replaces the lines `[start:stop]` with `texts`."""

    start: int
    stop: int
    texts: tuple[str, ...]
    key: Key = ()

    def get_number(self, lines: Sequence[_Line]) -> int:
        return lines[self.stop - 1].number if self.stop else 0

    def apply(self, lines: Sequence[_Line]) -> list[_Line]:
        new = [_Line(self.get_number(lines), text) for text in self.texts]
        return [*lines[: self.start], *new, *lines[self.stop :]]


@dataclass(frozen=True, slots=True, order=True)
class _Distance:
    """How far a file is from the reference: first the lines that a syntax error hides, then the differing values."""

    unread_lines: int = 0
    """The number of lines from the first syntax error to the end of the file."""
    values: int = 0

    def is_far_below(self, other: _Distance) -> bool:
        """Return whether this distance is smaller than `other` by more than a single value."""
        return _Distance(self.unread_lines, self.values + 1) < other


@lru_cache(maxsize=16)
def compare(path: str, text: str, reference: str) -> tuple[ConfigDifference, ...]:
    """Return the differences in the order of their lines; none if the reference is unusable or a file too large."""
    if text == reference or max(len(text), len(reference)) > MAX_FILE_CHARACTERS:
        return ()
    try:
        comparison = _Comparison(path, reference)
    except YamlError:
        return ()
    lines = [_Line(number, line) for number, line in enumerate(_LINE_END.split(text.removeprefix("\ufeff")), 1)]
    return tuple(sorted(comparison.find_differences(lines), key=lambda difference: difference.line))


class _Comparison:
    """Compares lines with one reference."""

    def __init__(self, path: str, reference: str) -> None:
        self._path = path
        self._texts = _LINE_END.split(reference)
        self._values = read_values(path, reference)
        self._keys_by_index = {value.lines.start: key for key, value in self._values.items()}

    def find_differences(self, lines: Sequence[_Line]) -> Iterator[ConfigDifference]:
        for _ in range(MAX_CORRECTIONS):
            distance = self._measure(lines)
            trial = self._find_correction(lines, distance)
            if trial is None:
                break
            actual = tuple(line.text for line in lines[trial.start : trial.stop])
            key = trial.key if trial.key or distance.unread_lines else self._find_key(lines, trial.start)
            yield ConfigDifference(key, trial.get_number(lines), actual, trial.texts, distance.unread_lines > 0)
            lines = trial.apply(lines)
        if unread := self._measure(lines).unread_lines:
            yield ConfigDifference((), lines[-unread].number, (lines[-unread].text,), (), is_invalid=True)
        else:
            yield from self._compare_values(lines)

    def _read(self, lines: Sequence[_Line]) -> dict[Key, YamlValue]:
        return read_values(self._path, "\n".join(line.text for line in lines))

    def _find_key(self, lines: Sequence[_Line], index: int) -> Key:
        return next((key for key, value in self._read(lines).items() if value.lines.start == index), ())

    def _list_differing(self, values: Mapping[Key, YamlValue]) -> list[Key]:
        common = values.keys() & self._values.keys()
        equal = {key for key in common if values[key].text == self._values[key].text}
        return [key for key in {**self._values, **values} if key not in equal]

    def _measure(self, lines: Sequence[_Line]) -> _Distance:
        try:
            return _Distance(values=len(self._list_differing(self._read(lines))))
        except YamlError as error:
            return _Distance(unread_lines=max(1, len(lines) - error.line + 1))

    def _find_correction(self, lines: Sequence[_Line], distance: _Distance) -> _Trial | None:
        """Return the change of one line that brings the file closest to the reference."""
        if not _Distance().is_far_below(distance):
            return None
        best = None
        least = distance
        for trial in islice(self._list_trials(lines, distance), MAX_TRIALS):
            remaining = self._measure(trial.apply(lines))
            if remaining == _Distance():
                return trial
            if remaining < least and remaining.is_far_below(distance):
                best = trial
                least = remaining
        return best

    def _list_trials(self, lines: Sequence[_Line], distance: _Distance) -> Iterator[_Trial]:
        texts = [line.text for line in lines]
        missing = [index for index in _list_unmatched(self._texts, texts) if index in self._keys_by_index]
        yield from self._insert_headings(texts, missing)
        if distance.unread_lines:
            suspects = [len(lines) - distance.unread_lines]
        else:
            values = self._read(lines)
            suspects = [values[key].lines.start for key in self._list_differing(values) if key in values]
        unmatched = _list_unmatched(texts, self._texts)
        unmatched.sort(key=lambda index: min((abs(index - suspect) for suspect in suspects), default=0))
        for index in unmatched:
            yield from self._replace_line(texts, index, missing)

    def _insert_headings(self, texts: Sequence[str], missing: Sequence[int]) -> Iterator[_Trial]:
        """Yield trials that insert a missing section key, such as `postgresql:`, above its section's first line."""
        contents = list(map(_get_content, texts))
        expected_contents = list(map(_get_content, self._texts))
        for index in missing:
            key = self._keys_by_index[index]
            section = {expected_contents[below] for below in self._values[key].lines[1:]} - {""}
            if contents.count(expected_contents[index]) >= expected_contents.count(expected_contents[index]):
                continue
            places = [place for place, content in enumerate(contents) if content in section]
            # The section before it may end with the same lines, such as a password.
            for place in places[:3]:
                yield _Trial(place, place, (self._texts[index],), key)

    def _replace_line(self, texts: Sequence[str], index: int, missing: Sequence[int]) -> Iterator[_Trial]:
        """Yield trials that replace a line by a similar one of the reference, or remove it."""
        content = _get_content(texts[index])
        contents = {other: _get_content(self._texts[other]) for other in missing}
        for similar in get_close_matches(content, set(contents.values()), n=2, cutoff=0.4):
            closest = min((other for other in missing if contents[other] == similar), key=lambda at: abs(at - index))
            expected = self._texts[closest]
            # The file may be indented by another number of spaces than the reference.
            models = [expected, *texts[max(0, index - 1) : index + 2]]
            for indentation in dict.fromkeys(map(get_indentation, models)):
                yield _Trial(index, index + 1, (indentation + expected.strip(),), self._keys_by_index[closest])
        if content not in contents.values():
            yield _Trial(index, index + 1, ())

    def _compare_values(self, lines: Sequence[_Line]) -> Iterator[ConfigDifference]:
        values = self._read(lines)
        differing = self._list_differing(values)
        for key in differing:
            if key[:-1] in differing:
                continue
            expected = [self._texts[index] for index in self._values[key].lines] if key in self._values else []
            if key in values:
                actual = tuple(lines[index].text for index in values[key].lines)
                yield ConfigDifference(
                    key, lines[values[key].lines.start].number, actual, _indent_like(actual[0], expected)
                )
            else:
                yield self._locate_missing_value(key, expected, values, lines)

    def _locate_missing_value(
        self, key: Key, expected: Sequence[str], values: Mapping[Key, YamlValue], lines: Sequence[_Line]
    ) -> ConfigDifference:
        """Return the difference for a missing value, positioned after the value that precedes it in the reference."""
        parent = key[:-1]
        siblings = [other for other in self._values if other[:-1] == parent and other in values]
        earlier = [other for other in siblings if self._values[other].lines.start < self._values[key].lines.start]
        if earlier:
            number = lines[values[earlier[-1]].lines[-1]].number
        elif parent:
            number = lines[values[parent].lines.start].number
        else:
            number = 0
        model = lines[values[siblings[0]].lines.start].text if siblings else expected[0]
        return ConfigDifference(key, number, (), _indent_like(model, expected))


def _list_unmatched(texts: Sequence[str], others: Sequence[str]) -> list[int]:
    """Return the indexes of the lines that occur more often in `texts` than in `others`, regardless of position."""
    lines = [get_indentation(text) + _get_content(text) for text in texts]
    surplus = Counter(lines) - Counter(get_indentation(text) + _get_content(text) for text in others)
    return [index for index, line in enumerate(lines) if line.strip() and line in surplus]


def _get_content(text: str) -> str:
    return _COMMENT.sub("", text).strip()


def get_indentation(text: str) -> str:
    """Return the white space with which a line begins."""
    return text[: len(text) - len(text.lstrip())]


def _indent_like(model: str, texts: Sequence[str]) -> tuple[str, ...]:
    """Return the lines re-indented, so that the first one has the indentation of `model`."""
    return tuple(get_indentation(model) + text.removeprefix(get_indentation(texts[0])) for text in texts)
