"""Events of runs, and other values, as JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, get_args

import pytest

from pghalab import codec
from pghalab.cluster.models import FailoverObstacle
from pghalab.course import events as run
from pghalab.course.events import CheckResult
from pghalab.course.figures import Figures, ShopOutage
from pghalab.lab.types import CommandResult, Output, ProgressLine

RESULTS = (CheckResult("etcd runs", False, "stopped", "running", "pgha1"),)
RUN = [
    run.StepStarted("start", "Start etcd"),
    run.CommandStarted("start", "pgha1", "postgres", "etcd", Path("/logs/1.log"), typed=True),
    run.OutputPrinted("start", Output("stderr", "line\n")),
    run.CommandEnded("start", CommandResult("timeout", None, 1.5)),
    run.FiguresMeasured("start", Figures(8.0, 0, (ShopOutage(-1.5, 7.6, 8, "pgha2"),))),
    run.ConfirmNeeded("start", "-a\n+b"),
    run.ChecksEvaluated("start", RESULTS, True),
    run.StepEnded("start", "failed", 2.0, "nothing runs"),
]


def there_and_back(value):
    return json.loads(json.dumps(value))


@pytest.mark.parametrize("event", RUN, ids=lambda event: type(event).__name__)
def test_run_event_survives_json(event):
    assert codec.from_json(type(event), there_and_back(codec.to_tagged_json(event))) == event


def test_every_event_has_a_test():
    assert {type(event) for event in RUN} == set(get_args(run.RunEvent))


@dataclass(frozen=True)
class Inner:
    at: float


@dataclass(frozen=True)
class Outer:
    word: Literal["a", "b"]
    pairs: tuple[tuple[str, int], ...] = ()
    names: Mapping[str, Inner] | None = None
    either: Inner | int = 0


@pytest.mark.parametrize(
    "value", [Outer("a"), Outer("b", (("x", 1), ("y", 2)), {"n": Inner(1.5)}, Inner(0.0)), Outer("a", either=3)]
)
def test_nested_values_survive_json(value):
    assert codec.from_json(Outer, there_and_back(codec.to_json(value))) == value


@pytest.mark.parametrize(
    "data",
    [
        {"word": "c"},
        {},
        [],
        {"word": "a", "pairs": [["x"]]},
        {"word": "a", "pairs": [["x", True]]},
        {"word": "a", "names": {"n": {"at": "late"}}},
        {"word": "a", "either": "x"},
        {"word": "a", "names": {"n": {"at": 10**400}}},
        {"word": "a", "names": {"n": {"at": float("nan")}}},
    ],
)
def test_data_of_another_shape_is_an_error(data):
    with pytest.raises(ValueError):
        codec.from_json(Outer, data)


def test_length_of_texts_and_lists_is_limited():
    assert codec.from_json(Outer, {"word": "a", "pairs": [["abc", 1]] * 3}, 3).pairs == (("abc", 1),) * 3
    for pairs in ([["abcd", 1]], [["abc", 1]] * 4):
        with pytest.raises(ValueError):
            codec.from_json(Outer, {"word": "a", "pairs": pairs}, 3)


def test_unknown_keys_are_ignored():
    assert codec.from_json(Outer, {"word": "a", "new": 1}) == Outer("a")


def test_renamed_field_keeps_its_stored_name():
    @dataclass
    class Renamed:
        actual: str = field(metadata={codec.STORED_NAME: "saw"})

    assert codec.to_json(Renamed("stopped")) == {"saw": "stopped"}
    assert codec.from_json(Renamed, {"saw": "stopped", "actual": "other"}) == Renamed("stopped")


def test_unsupported_type_is_an_error():
    with pytest.raises(TypeError):
        codec.to_json(object())


def test_enum_is_stored_as_its_text():
    assert codec.to_json(FailoverObstacle.NOT_SYNCHRONOUS) == "is not a synchronous standby"
    assert codec.from_json(FailoverObstacle, "is not a synchronous standby") is FailoverObstacle.NOT_SYNCHRONOUS
    assert codec.from_json(FailoverObstacle, "") is FailoverObstacle.NONE
    with pytest.raises(ValueError, match="is not"):
        codec.from_json(FailoverObstacle, [])


def test_progress_is_left_out_of_the_json():
    output = Output("stdout", "copying", ProgressLine("copying", 1, 2, "the volumes"))
    assert codec.to_json(output) == {"stream": "stdout", "text": "copying"}
