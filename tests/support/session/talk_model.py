"""The model of a talk: random keys, votes, waits, failures and restarts, and what must hold after each of them.

The model knows only what the presenter and the audience can see, and which commands reach the lab.
"""

import logging

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from pghalab.presenter.position import STOPS
from tests.support.fake_lab.stage_course import ANSWERING_PAGES, TALK
from tests.support.session.stage import Stage, read_stage_course

LESSON_IDS = st.sampled_from(["extra", "crash", "switch", "build", "intro"])
MAX_KEYS_TO_A_COMMAND = 6
MAX_KEYS_TO_THE_END = 120
MAX_AUTOMATIC_MINUTES = 20
LATER_PHASES = {"typing": {"ready"}, "running": {"result", "failed"}}
"""What a phase can turn into without a key."""


class _ErrorLog(logging.Handler):
    def __init__(self):
        super().__init__(logging.ERROR)
        self.errors = []

    def emit(self, record):
        self.errors.append(self.format(record))


def is_free(model):
    """Return whether the presenter's keys reach the talk, and no dialog."""
    return model.stage.talk.confirmations.current is None


class TalkModel(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.stage = None
        self.course = read_stage_course()
        self.spent = set()
        """The commands that were entered, and that the presenter has not asked for again."""
        self.counted_commands = 0
        self.counted_rounds = 0
        self.counted_jumps = 0
        self.revealed = set()
        self.votes_by_step = {}
        self.log = _ErrorLog()
        logging.getLogger().addHandler(self.log)

    def teardown(self):
        logging.getLogger().removeHandler(self.log)
        if self.stage is not None:
            self.stage.close()

    @initialize(
        mode=st.sampled_from(["titled", "titled", "titled", "auto", "loop"]),
        step=st.sampled_from(["", "mark", "switchover", "predict", "measure", "review"]),
        is_rehearsed=st.booleans(),
    )
    def start(self, mode, step, is_rehearsed):
        self.stage = Stage(**{mode: True})
        self.is_automatic = mode != "titled"
        self.stage.start(step, done=list(ANSWERING_PAGES) if is_rehearsed else ())
        self._note_start()
        if step:
            self.stage.wait(5)

    def _note_start(self):
        """Count the pages before the first one as shown."""
        steps = [step.id for step in self.course.steps]
        earlier = steps[: steps.index(self.stage.place[0])]
        self.revealed |= {asked for asked, pages in ANSWERING_PAGES.items() if any(s in earlier for s, _ in pages)}
        self.votes_by_step.clear()

    def _allow_again(self, step_id):
        # An automatic talk may have entered the command between two keys of one rule.
        self.command_is_entered_once()
        self.spent.discard(self.course.step(step_id).kind.target.command.strip())

    def _press(self, key):
        self.stage.press(key)
        self.command_is_entered_once()

    # The presenter's keys

    @rule(times=st.integers(1, 4))
    def next(self, times):
        for _ in range(times):
            self._press("next")

    @rule()
    def continue_to_a_command(self):
        """Single keys would rarely get as far as a running command, which is where most can go wrong."""
        for _ in range(MAX_KEYS_TO_A_COMMAND):
            if self.stage.place[1] != "running":
                self._press("next")

    @precondition(is_free)
    @rule()
    def back(self):
        notes = self.stage.notes
        if notes.phase in STOPS and not notes.looking:
            self._allow_again(notes.step)
            self._press("back")
        else:
            self._change_nothing(self.stage.press, "back")

    @precondition(is_free)
    @rule(key=st.sampled_from(["pause", "black", "cluster", "recorded"]))
    def switch(self, key):
        self._change_nothing(self.stage.press, key)

    @precondition(is_free)
    @rule()
    def skip(self):
        self._press("skip")

    @precondition(is_free)
    @rule()
    def again(self):
        notes = self.stage.notes
        if notes.phase not in ("title", "preparing", "running"):
            self._allow_again(notes.looking or notes.step)
            self.votes_by_step.pop(notes.looking or notes.step, None)
        self._press("again")

    @precondition(is_free)
    @rule()
    def repair(self):
        self.escape()
        self.escape()
        if self.stage.place[1] in ("running", *STOPS):
            self._allow_again(self.stage.place[0])
        self._press("repair")

    @precondition(is_free)
    @rule()
    def restart(self):
        if self.stage.place[1] == "preparing":
            return
        self.spent.clear()
        self.votes_by_step.clear()
        self.stage.press("restart")
        assert self.stage.lessons == TALK
        assert self.is_automatic or self.stage.place[1] == "title"

    @precondition(lambda self: not is_free(self))
    @rule()
    def agree(self):
        self.spent.clear()
        self.stage.press("back")
        self.stage.press("back")

    @precondition(is_free)
    @rule(lesson=LESSON_IDS)
    def jump(self, lesson):
        self._change_nothing(self.stage.jump, lesson)
        assert not (self.is_automatic and self.stage.is_detour and self.stage.notes.confirmation)

    @precondition(is_free)
    @rule()
    def escape(self):
        self._change_nothing(self.stage.escape)

    def _change_nothing(self, action, *arguments):
        """Nothing changes the lab, except a step of the talk, a repair or a yes."""
        stage = self.stage
        was_at_rest = (
            stage.is_at_rest and (not self.is_automatic or stage.notes.switches.paused) and arguments != ("pause",)
        )
        before = stage.changes
        action(*arguments)
        assert not was_at_rest or stage.changes == before, "The lab has changed by itself."

    # Excursions

    def _leave(self):
        """Stop the clock of an automatic talk, and return the notes of the page."""
        if self.is_automatic and not self.stage.notes.switches.paused:
            self.stage.press("pause")
        self.was_at_rest = self.stage.is_at_rest
        return self.stage.notes

    def _check_return(self, before):
        after = self.stage.notes
        assert (after.detour, after.looking) == (before.detour, before.looking)
        if self.was_at_rest:
            assert (after.step, after.question) == (before.step, before.question)
            assert after.phase == before.phase or after.phase in LATER_PHASES.get(before.phase, ())

    @precondition(lambda self: is_free(self) and not self.stage.is_detour and not self.stage.notes.looking)
    @rule(lesson=LESSON_IDS, keys=st.lists(st.sampled_from(["next", "skip", "back"]), max_size=3), ends=st.booleans())
    def take_detour(self, lesson, keys, ends):
        """A detour without a command returns to the same page, phase and votes."""
        stage = self.stage
        before = self._leave()
        if before.phase == "preparing":
            return
        self._change_nothing(stage.jump, lesson)
        if stage.notes.confirmation is not None:
            self._change_nothing(stage.press, "next")
        assert stage.notes.detour
        for key in keys:
            notes = stage.notes
            runs_command = key == "next" and notes.command is not None
            if notes.detour and not notes.confirmation and not runs_command and not self.is_automatic:
                self._change_nothing(stage.press, key)
        if ends and stage.notes.detour:
            stage.end_commands()
        while is_free(self) and (stage.notes.detour or stage.notes.looking):
            self.escape()
        if is_free(self):
            self._check_return(before)

    @precondition(lambda self: is_free(self) and self.stage.notes.phase not in STOPS and not self.is_automatic)
    @rule(pages=st.integers(1, 3))
    def go_back_and_forward(self, pages):
        stage = self.stage
        stage.show_step()
        before = self._leave()
        if not self.was_at_rest or before.phase in ("ended", *STOPS):
            return
        for _ in range(pages):
            self._change_nothing(stage.press, "back")
        for _ in range(pages + 1):
            if stage.notes.looking:
                self._change_nothing(stage.press, "next")
        self._check_return(before)

    # The audience, the lab and the time

    @precondition(lambda self: self.stage.place[0] in ANSWERING_PAGES or self.stage.main_place[0] in ANSWERING_PAGES)
    @rule(choice=st.integers(0, 1))
    def vote(self, choice):
        if step := self.stage.vote(choice):
            self.votes_by_step[step] = self.votes_by_step.get(step, 0) + 1

    @precondition(lambda self: self.stage.has_running_command)
    @rule(succeeds=st.sampled_from([True, True, False]))
    def end_command(self, succeeds):
        self.stage.end_commands(succeed=succeeds)

    @rule(is_broken=st.booleans())
    def break_lab(self, is_broken):
        self.stage.is_broken = is_broken

    @rule(seconds=st.sampled_from([2, 6, 40]))
    def wait(self, seconds):
        self._change_nothing(self.stage.wait, seconds)

    @rule()
    def quit_and_resume(self):
        stage = self.stage
        stage.quit()
        was_running = stage.main_place[1] == "running" and stage.main_place[0]
        # A command may run again if it was over, or if the checks show that it had no effect.
        self.spent &= {f"report {was_running}", *(f"start {name}" for name in stage.node.processes)}
        if self.stage.options.get("loop"):
            self.spent.clear()
        stage.start()
        self._note_start()
        if not stage.is_resumed:
            self.spent.clear()

    @rule()
    def reach_the_end(self):
        """From every state, the keys of a remote reach the end. An automatic talk needs none."""
        stage = self.stage
        stage.is_broken = False
        rounds = stage.rounds
        for _ in range(MAX_KEYS_TO_THE_END):
            if stage.place[1] == "ended" or stage.rounds > rounds:
                return
            if stage.has_running_command:
                stage.end_commands()
            notes = stage.notes
            needs_key = notes.phase in STOPS or notes.confirmation or notes.looking or stage.is_time_stopped
            if self.is_automatic and not needs_key:
                stage.wait(60 * MAX_AUTOMATIC_MINUTES / MAX_KEYS_TO_THE_END)
            else:
                self._press("next")
            self.command_is_entered_once()
            self.answer_appears_only_after_it_is_revealed()
        raise AssertionError(f"The talk is stuck: {stage.notes}")

    # Invariants

    @invariant()
    def command_is_entered_once(self):
        stage = self.stage
        if stage.rounds != self.counted_rounds:
            self.counted_rounds = stage.rounds
            self.spent.clear()
            self.votes_by_step.clear()
        if stage.jumps != self.counted_jumps:
            self.counted_jumps = stage.jumps
            self.spent.clear()
        for command in stage.entered[self.counted_commands :]:
            assert command not in self.spent, f"`{command}` was entered again."
            self.spent.add(command)
        self.counted_commands = len(stage.entered)

    @invariant()
    def votes_are_kept(self):
        notes = self.stage.notes
        if notes.question is not None:
            assert sum(notes.question.votes) == self.votes_by_step.get(notes.looking or notes.step, 0)

    @invariant()
    def answer_appears_only_after_it_is_revealed(self):
        stage = self.stage
        self.revealed |= {asked for asked, pages in ANSWERING_PAGES.items() if pages & stage.shown}
        notes = stage.notes
        if notes.question is not None and notes.question.revealed:
            assert (notes.looking or notes.step) in self.revealed, "The projector has an answer."
        for entry in stage.read_page():
            answered = {prediction.step for prediction in entry.predictions}
            if entry.question is not None and entry.question.right is not None:
                answered.add(entry.step)
            assert answered <= self.revealed, "The audience's page has an answer."

    @invariant()
    def no_error_is_logged(self):
        assert not self.log.errors, self.log.errors[0]
