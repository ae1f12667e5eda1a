"""Remember the suggested question, the user's guesses and the earlier results in the "What if?" sandbox."""

from __future__ import annotations

from collections import defaultdict

from pghalab.play.experiment import Experiment, Scenario
from pghalab.play.questions import QUESTIONS, Question
from pghalab.play.results import ExperimentResult
from pghalab.play.settings import Settings


class ExperimentHistory:
    """The suggested question, the guesses and the results since the sandbox's screen was opened. None is saved."""

    def __init__(self) -> None:
        self.question = QUESTIONS[0]
        """The question that the screen suggests now."""
        self.guesses: dict[Question, int] = {}
        self._results: dict[Scenario, dict[Settings, ExperimentResult]] = defaultdict(dict)

    def turn(self, by: int) -> None:
        """Move the suggestion `by` positions through the list of questions, and wrap around at its ends."""
        self.question = QUESTIONS[(QUESTIONS.index(self.question) + by) % len(QUESTIONS)]

    def add(self, experiment: Experiment, result: ExperimentResult) -> None:
        """Save an experiment's result.

        The first time that the suggested question's moves are run with its settings, the next question is suggested.
        """
        results = self._results[experiment.scenario]
        if result.settings not in results and experiment.answers(self.question):
            self.turn(1)
        results[result.settings] = result

    def find_comparison(self, experiment: Experiment) -> ExperimentResult | None:
        """Return the result of the same moves under the most similar other settings."""
        settings = experiment.settings
        others = [result for result in self._results[experiment.scenario].values() if result.settings != settings]
        return min(others, key=lambda result: len(result.settings.list_differences(settings)), default=None)


def find_answered_question(experiment: Experiment) -> Question | None:
    """Return the predefined question that has the moves and settings of this experiment; None if there is none."""
    return next(filter(experiment.answers, QUESTIONS), None)
