"""Convert dataclasses to JSON and back."""

from __future__ import annotations

import types
from collections.abc import Callable, Mapping
from dataclasses import fields, is_dataclass
from enum import StrEnum
from functools import cache
from pathlib import Path, PurePath
from typing import Any, Literal, TypeVar, Union, get_args, get_origin, get_type_hints

T = TypeVar("T")

KIND = "event"
"""The JSON key under which `to_tagged_json` stores the wire name of a value's class."""
TRANSIENT = "transient"
"""A key for `field(metadata=...)`. If its value is true, the field is not serialized."""
STORED_NAME = "stored_name"
"""A key for `field(metadata=...)` that sets the field's JSON key, so that a renamed field keeps its stored format."""
MAX_FLOAT = 1e12
"""Floats of this magnitude or more, including infinity, are rejected. The stored floats are times in seconds."""


def to_json(value: object) -> Any:
    """Convert a value for `json.dumps`; raises TypeError for an unsupported type."""
    if isinstance(value, StrEnum):
        return value.value
    if value is None or isinstance(value, (str, int, float)):
        return value
    if is_dataclass(value) and not isinstance(value, type):
        return {key: to_json(getattr(value, name)) for name, key in get_json_keys(type(value)).items()}
    if isinstance(value, Mapping):
        return {str(key): to_json(item) for key, item in value.items()}
    if isinstance(value, (tuple, list, frozenset, set)):
        return [to_json(item) for item in value]
    if isinstance(value, PurePath):
        return str(value)
    raise TypeError(f"{type(value).__name__} has no JSON form")


def from_json(kind: Any, data: Any, max_length: int | None = None) -> Any:
    """Convert the output of `to_json` back to a value of type `kind`; raises ValueError if the data does not match.

    Unknown keys are ignored, so that an older pghalab can read the files of a newer one. `max_length` limits the
    characters of a text and the entries of a list.
    """
    # The plain types come first: most values have one, and inspecting a type is slow.
    if kind is str:
        is_valid = isinstance(data, str) and (max_length is None or len(data) <= max_length)
    elif kind is float:
        is_valid = type(data) in (int, float) and abs(data) < MAX_FLOAT
    elif kind is None or kind is types.NoneType:
        is_valid = data is None
    elif kind is int or kind is bool:
        is_valid = type(data) is kind
    elif kind is Any or kind is object:
        is_valid = True
    else:
        return _from_compound_json(kind, data, max_length)
    if not is_valid:
        raise ValueError(f"{data!r:.80} is not {kind}")
    return float(data) if kind is float else data


def _from_compound_json(kind: Any, data: Any, max_length: int | None) -> Any:
    origin = get_origin(kind) or kind
    arguments = get_args(kind)
    if origin in (Union, types.UnionType):
        return _one_of(arguments, data, max_length)
    if origin is Literal:
        if data in arguments:
            return data
    elif is_dataclass(origin) and isinstance(origin, type):
        return _dataclass(origin, data, max_length)
    elif origin in (tuple, list, frozenset, set):
        if isinstance(data, list) and (max_length is None or len(data) <= max_length):
            return _sequence(origin, arguments, data, max_length)
    elif issubclass(origin, Mapping):
        if isinstance(data, dict):
            key, value = arguments or (Any, Any)
            return {from_json(key, name, max_length): from_json(value, item, max_length) for name, item in data.items()}
    elif issubclass(origin, StrEnum):
        if data in list(kind):
            return kind(data)
    elif kind is Path and isinstance(data, str):
        return Path(data)
    raise ValueError(f"{data!r:.80} is not {kind}")


_wire_names: dict[type, str] = {}


def wire_name(name: str) -> Callable[[type[T]], type[T]]:
    """Return a class decorator that sets the class's type tag in JSON, so that a rename does not break stored files."""

    def register(kind: type[T]) -> type[T]:
        _wire_names[kind] = name
        return kind

    return register


def to_tagged_json(value: object) -> dict[str, Any]:
    """Convert a dataclass instance to JSON, and add the type tag that `wire_name` has registered for its class."""
    return {KIND: _wire_names[type(value)], **to_json(value)}


@cache
def get_json_keys(kind: type) -> Mapping[str, str]:
    """Return the JSON key of each serialized field of a dataclass, by the field's name."""
    serialized = (field for field in fields(kind) if not field.metadata.get(TRANSIENT))
    return {field.name: field.metadata.get(STORED_NAME, field.name) for field in serialized}


@cache
def _hints(kind: type) -> dict[str, Any]:
    return get_type_hints(kind)


def _dataclass(kind: type, data: Any, max_length: int | None) -> Any:
    if not isinstance(data, Mapping):
        raise ValueError(f"{data!r:.80} is not a mapping")
    hints = _hints(kind)
    values = {}
    for name, key in get_json_keys(kind).items():
        try:
            if key in data:
                values[name] = from_json(hints[name], data[key], max_length)
        except ValueError as error:
            raise ValueError(f"`{key}` has an invalid value") from error
    try:
        return kind(**values)
    except TypeError as error:
        raise ValueError(f"{kind.__name__}: {error}") from error


def _one_of(kinds: tuple[Any, ...], data: Any, max_length: int | None) -> Any:
    if data is None and types.NoneType in kinds:
        return None
    for kind in kinds:
        try:
            return from_json(kind, data, max_length)
        except ValueError:
            continue
    raise ValueError(f"{data!r:.80} is none of {kinds}")


def _sequence(kind: Any, arguments: tuple[Any, ...], data: list[Any], max_length: int | None) -> Any:
    if kind is tuple and arguments and arguments[-1] is not Ellipsis:
        if len(arguments) != len(data):
            raise ValueError(f"{len(data)} values are not {len(arguments)}")
        return tuple(from_json(item_kind, value, max_length) for item_kind, value in zip(arguments, data, strict=True))
    item_kind = arguments[0] if arguments else Any
    return kind(from_json(item_kind, value, max_length) for value in data)
