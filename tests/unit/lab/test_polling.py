"""The pause between two attempts of a poll."""

from types import SimpleNamespace

import pytest

from pghalab.lab import polling


@pytest.mark.parametrize(("attempt", "pause"), [(0.01, 0.2), (0.5, 2), (60, polling.MAX_PAUSE_SECONDS)])
async def test_pause_grows_with_the_attempt_within_limits(monkeypatch, attempt, pause):
    pauses = []

    async def sleep(seconds):
        pauses.append(seconds)

    monkeypatch.setattr(polling, "asyncio", SimpleNamespace(sleep=sleep))
    monkeypatch.setattr(polling, "time", SimpleNamespace(monotonic=lambda: attempt))
    await polling.sleep_after_attempt(0, 0.2)
    assert pauses == [pause]
