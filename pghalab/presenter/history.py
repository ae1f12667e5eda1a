"""The history of a presentation, through which the presenter pages back and forward.

A page is a step in one phase: its text (`say`), its command (`ready`) or its result (`seen`). For each page, the
history stores a `PageCapture`, the state of the step and the cluster, so that the page can be shown again with the
cluster as it was then.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace

from pghalab.course.models import Step
from pghalab.course.steps import QuestionStep
from pghalab.presenter.page_capture import PageCapture
from pghalab.presenter.pages import runs_at_once
from pghalab.presenter.status import Phase


class PresentationHistory:
    """The pages shown so far: the text, the command and the result of each step."""

    def __init__(self, earlier: Iterable[Step] = (), has_text_page: Callable[[Step], bool] = lambda _: True) -> None:
        """`earlier` are the steps before the one at which this presentation starts; their pages have no capture.

        `has_text_page` returns whether a step's text is a separate page.
        """
        self._has_text_page = has_text_page
        self._pages: list[tuple[Step, Phase]] = []
        self._captures_by_index: dict[int, PageCapture] = {}
        self.back: int | None = None
        """The index of the earlier page on the screen; None if the current step is shown."""
        self.moved_backward = False
        """The presenter reached the earlier page by going back, not forward."""
        for step in earlier:
            self.at(step, "say")
            if step.kind.acts and not runs_at_once(step):
                self.at(step, "ready")
            if step.kind.acts or isinstance(step.kind, QuestionStep):
                self.at(step, "seen")

    def at(self, step: Step, phase: Phase) -> None:
        """Record that the presentation has reached this phase of a step, and add a page if the phase has one."""
        if phase == "typing":
            phase = "ready"
        has_begun = phase in ("ready", "running", "seen", "stopped")
        if has_begun and self._pages[-1:] == [(step, "say")] and not self._has_text_page(step):
            # The next page shows everything that this one did.
            self.truncate(len(self._pages) - 1)
            if self.back is not None and self.back == len(self._pages):
                self.back = None
        if phase in ("say", "ready", "seen") and (step, phase) not in self._pages[-1:]:
            self._pages.append((step, phase))

    def __len__(self) -> int:
        return len(self._pages)

    def truncate(self, length: int) -> None:
        """Discard all pages except the first `length`."""
        del self._pages[length:]
        self._captures_by_index = {index: moment for index, moment in self._captures_by_index.items() if index < length}

    def is_last(self, step: Step, phase: Phase) -> bool:
        """Return whether the last page is that of a step in this phase."""
        return self._pages[-1:] == [(step, "ready" if phase == "typing" else phase)]

    def store_capture(self, moment: PageCapture) -> None:
        """Store a capture of the last page, replacing its previous capture."""
        cluster = replace(moment.cluster, recorded=True)
        self._captures_by_index[len(self._pages) - 1] = replace(moment, cluster=cluster)

    @property
    def moment(self) -> PageCapture | None:
        """The capture of the earlier page to which the presenter has paged back.

        None if the current step is shown, or if the page has no capture because it precedes this presentation's start.
        """
        return None if self.back is None else self._captures_by_index.get(self.back)

    @property
    def page(self) -> tuple[Step, Phase] | None:
        """The earlier page to which the presenter has paged back; None while the current step is shown."""
        return None if self.back is None else self._pages[self.back]

    def has_shown(self, step: Step, phase: Phase) -> bool:
        """Return whether a step was shown in this phase."""
        return (step, phase) in self._pages

    @property
    def step_ids(self) -> set[str]:
        """The steps that were shown."""
        return {step.id for step, _ in self._pages}

    def backward(self, *, here: bool) -> None:
        """Go one page back. `here` means that the screen already shows the history's last page, so it is skipped."""
        self.moved_backward = True
        if self.back is not None:
            self.back = max(0, self.back - 1)
        elif (at := len(self._pages) - (2 if here else 1)) >= 0:
            self.back = at

    def forward(self, *, here: bool) -> None:
        """Go one page forward; after the last page, return to the current step. `here` is as in `backward`."""
        self.moved_backward = False
        if self.back is not None:
            last = len(self._pages) - (2 if here else 1)
            self.back = self.back + 1 if self.back < last else None
