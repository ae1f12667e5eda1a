"""Random talks keep the invariants of `TalkModel`. `make soak` runs the model longer, with new seeds."""

import os
import time

import pytest
from hypothesis import seed, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.support.session.talk_model import SETTINGS, TalkModel

SEED = 1
TALKS = 60


def run_model(number, talks):
    run_state_machine_as_test(seed(number)(lambda: TalkModel()), settings=settings(SETTINGS, max_examples=talks))


def test_random_talks_keep_their_invariants():
    run_model(SEED, TALKS)


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_many_random_talks_keep_their_invariants():
    first = int(os.environ.get("PGHALAB_SOAK_SEED", time.time()))
    end = time.monotonic() + 60 * float(os.environ.get("PGHALAB_SOAK_MINUTES", "10"))
    number = first
    while number == first or time.monotonic() < end:
        print(f"PGHALAB_SOAK_SEED={number}")
        run_model(number, TALKS)
        number += 1
    print(f"{(number - first) * TALKS} talks")
