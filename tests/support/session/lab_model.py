"""A Hypothesis state machine: a learner works, wrecks the lab and goes back, and pghalab is killed at any point."""

import re
from dataclasses import dataclass
from itertools import count

from hypothesis import note
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.image.node_programs.paths import ETCD_YAML, SWAP_STATE
from pghalab.session.lesson_restart import plan_restart
from tests.support.fake_lab.data_lab import PGPASS
from tests.support.session.lab_user import LabUser
from tests.support.session.model_course import ROWS, TOOL

LESSON_IDS = ("outage", "alone", "config", "notes", "replication", "tool", "deploy")
STEP_IDS = ("revive", "own-start", "own-write", "kill", "start", "write", "install", "close", "swap-back", "use")
lessons = st.sampled_from(LESSON_IDS)
steps = st.sampled_from(STEP_IDS)
nodes = st.sampled_from(("pgha1", "pgha2"))
kills = st.sampled_from((None, None, None, None, 1, 2, 3, 4, 5, 6, 8, 10, 13))
"""After how many changes of the lab or of its state folder pghalab is killed."""


def press_repair_key(session):
    session.operations.repair()


@dataclass(frozen=True)
class Possessions:
    """What the user can lose."""

    texts: frozenset
    """What they have written into files."""
    steps: frozenset
    """The steps that count as their work."""

    def list_lost(self, now):
        return sorted((self.texts - now.texts) | (self.steps - now.steps))


class LabModel(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.user = LabUser(note)
        self.lab = self.user.lab
        self.course = self.user.course
        self._edits = count(1)

    def teardown(self):
        self.user.close()

    # What the user does

    @initialize(first=st.sampled_from(("outage", "own-write", "revive", "config", "")))
    def begin(self, first):
        if first:
            self.goto(first, None)

    @rule(step=steps, kill=kills)
    def run_to(self, step, kill):
        self._run_undoable(["run", "--lesson", self.course.lesson_of(step).id, "--to", step], kill)

    @rule(step=steps, kill=kills)
    def press_enter(self, step, kill):
        def run_step(session):
            session.task_runner.run_step(step)

        if self.course.step(step).kind.exercise:
            self._check_undoable(lambda: self.user.use_console(step, run_step, kill))

    @rule(node=nodes, path=st.sampled_from((ETCD_YAML, ROWS)))
    def edit_file(self, node, path):
        if self.lab.nodes[node].link == "up" and not self.lab.data.restoring:
            self.lab.data.nodes[node].files[path] = f"edit {next(self._edits)}"

    @rule(node=nodes, how=st.sampled_from(("kill", "pause", "stop etcd", "freeze", "cut off", ETCD_YAML, SWAP_STATE)))
    def wreck(self, node, how):
        data = self.lab.data.nodes[node]
        if data.state != "running":
            return
        match how:
            case "kill":
                data.stop("exited")
            case "pause":
                data.state = "paused"
            case "stop etcd":
                data.programs.discard("etcd")
                data.is_frozen = False
            case "freeze":
                data.is_frozen = "etcd" in data.programs
            case "cut off":
                data.is_cut_off = True
            case path:
                data.files.pop(path, None)

    @rule(step=steps, kill=kills)
    def repair(self, step, kill):
        """Press `B`. After a repair that has succeeded, the next one finds nothing to do."""
        if not self._check_undoable(lambda: self.user.use_console(step, press_repair_key, kill)).has_succeeded:
            return
        self.lab.acted.clear()
        again = self.user.use_console(step, press_repair_key)
        changes = set(self.lab.acted) - {"snapshot"}
        assert again.has_succeeded and not changes and "Nothing needs a repair" in again.output, (again, changes)
        for name, data in self.lab.data.nodes.items():
            is_working = self.lab.nodes[name].link == "up" and not data.is_frozen
            assert is_working or data.state == "absent", f"{name} is not repaired"

    @rule(place=lessons | steps, kill=kills)
    def goto(self, place, kill):
        if self._run_undoable(["goto", place], kill).has_succeeded:
            self._check_ready(place)

    @rule(lesson=lessons, how=st.sampled_from(("reset", "start over", "console")), kill=kills)
    def restart_lesson(self, lesson, how, kill):
        first = next(other.steps[0].id for other in self.course.lessons if other.id == lesson)
        if how == "console":
            outcome = self._check_undoable(lambda: self.user.use_console(first, self._restart_open_lesson, kill))
        else:
            words = ["reset", "--yes", lesson] if how == "reset" else ["goto", "--start-over", lesson]
            outcome = self._run_undoable(words, kill)
        if outcome.has_succeeded:
            self._check_ready(lesson)
            assert not self.user.read_progress().record(first).done

    async def _restart_open_lesson(self, session):
        lesson = self.course.lesson_of(session.state.shown)
        session.operations.restart_lesson(await plan_restart(self.lab, self.course, lesson))

    @rule(lesson=lessons | st.none(), kill=kills)
    def reset_progress(self, lesson, kill):
        self.lab.acted.clear()
        self._run_undoable(["reset", "--all"] if lesson is None else ["reset", "--progress-only", lesson], kill)
        assert not self.lab.acted

    @rule()
    def save_snapshot(self):
        self.user.run_command(["snapshot"])

    @rule(words=st.sampled_from((["restore"], ["restore", "--undo"])), kill=kills, is_repeated=st.booleans())
    def restore(self, words, kill, is_repeated):
        """An interrupted restore that is repeated keeps its first undo."""
        before = self._list_possessions()
        was_interrupted = self.user.was_killed
        outcome = self._run_undoable(words, kill)
        if outcome.is_killed and is_repeated and not was_interrupted and self.user.run_command(words).has_succeeded:
            assert self._is_kept(before, [["--undo"]]), "the repetition has replaced the first undo"

    # The invariants

    def _run_undoable(self, words, kill):
        return self._check_undoable(lambda: self.user.run_command(words, kill), is_undo="--undo" in words)

    def _check_undoable(self, operation, *, is_undo=False):
        """Whatever the user had before an operation is still there, or one undo brings it back."""
        before = self._list_possessions()
        outcome = operation()
        named = [[name] for name in re.findall(r"restore (undo-[\w-]+)", outcome.output)]
        # The next `--undo` completes an interrupted one. Only the one after it takes that back.
        is_kept = self._is_kept(before, [["--undo"], *named]) or (
            is_undo and outcome.is_killed and self._is_kept_after_repeated_undo(before)
        )
        assert is_kept, before.list_lost(self._list_possessions())
        return outcome

    def _is_kept_after_repeated_undo(self, before):
        saved = self.user.save_world()
        is_kept = self.user.run_command(["restore", "--undo"]).has_succeeded and self._is_kept(before, [["--undo"]])
        self.user.load_world(saved)
        return is_kept

    def _is_kept(self, before, undos):
        if not before.list_lost(self._list_possessions()):
            return True
        saved = self.user.save_world()
        for words in undos:
            has_succeeded = self.user.run_command(["restore", *words]).has_succeeded
            is_back = has_succeeded and not before.list_lost(self._list_possessions())
            self.user.load_world(saved)
            if is_back:
                return True
        return False

    def _check_ready(self, place):
        """The nodes have the right cluster, the lesson's precondition, and the effects of the steps before it."""
        lesson = next((lesson for lesson in self.course.lessons if lesson.id == place), None)
        lesson = lesson or self.course.lesson_of(place)
        if lesson.id == "deploy":
            return
        progress = self.user.read_progress()
        has_ended = bool(lesson.end) and lesson.end in progress.done()
        has_begun = not has_ended and any(progress.record(step.id).done for step in lesson.steps)
        for name, data in self.lab.data.nodes.items():
            assert self.lab.nodes[name].link == "up" and PGPASS in data.files, name
            # The next step of these places swaps the clusters, which kills a program that does not stop.
            assert not data.is_frozen or place in ("alone", "swap", "swap-back"), name
            if lesson.id != "alone":
                assert not data.has_own_cluster, f"{name} has the learner's own cluster"
            elif place != "alone" and not has_ended:
                assert data.has_own_cluster, f"{name} has the tutorial's cluster"
            if lesson.id == "outage" and not has_begun:
                assert ETCD_YAML in data.files, f"{name} has no etcd.yaml"
                assert "etcd" in data.programs or ETCD_MEMBER_DIR not in data.files, f"etcd is stopped on {name}"
        first, second = self.lab.data.nodes.values()
        if lesson.id == "replication":
            assert TOOL in first.files, "the step that installs the tool was skipped"
        if place == "revive" and not has_ended:
            assert "shop" in first.programs
            assert "etcd" not in second.programs or progress.record("revive").done, "the lesson's failure is gone"

    def _list_possessions(self):
        data = self.lab.data
        # The next start completes an interrupted restore.
        all_nodes = data.snapshots[data.restoring][1] if data.restoring else data.nodes
        texts = {text for node in all_nodes.values() for text in (*node.files.values(), *node.aside.values())}
        progress = self.user.read_progress()
        own = {step.id for step in self.course.steps if progress.record(step.id).is_users_work}
        return Possessions(frozenset(text for text in texts if text.startswith("edit")), frozenset(own))
