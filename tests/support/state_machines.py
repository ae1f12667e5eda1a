"""Run a Hypothesis state machine with one seed, or with many for some minutes."""

import os
import time

from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis.stateful import run_state_machine_as_test

SETTINGS = settings(
    stateful_step_count=25,
    deadline=None,
    database=None,
    suppress_health_check=list(HealthCheck),
    phases=[Phase.generate, Phase.shrink],
    report_multiple_bugs=False,
)


def run_model(model, number, examples):
    run_state_machine_as_test(seed(number)(lambda: model()), settings=settings(SETTINGS, max_examples=examples))


def soak_model(model, examples):
    first = int(os.environ.get("PGHALAB_SOAK_SEED", time.time()))
    end = time.monotonic() + 60 * float(os.environ.get("PGHALAB_SOAK_MINUTES", "10"))
    number = first
    while number == first or time.monotonic() < end:
        print(f"PGHALAB_SOAK_SEED={number}")
        run_model(model, number, examples)
        number += 1
    print(f"{(number - first) * examples} examples")
