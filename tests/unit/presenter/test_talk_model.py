"""Random talks keep the invariants of `TalkModel`. `make soak` runs the model longer, with new seeds."""

import pytest

from tests.support.session.talk_model import TalkModel
from tests.support.state_machines import run_model, soak_model

SEED = 1
TALKS = 60


def test_random_talks_keep_their_invariants():
    run_model(TalkModel, SEED, TALKS)


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_many_random_talks_keep_their_invariants():
    soak_model(TalkModel, TALKS)
