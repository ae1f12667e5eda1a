"""Prepare the lab for a lesson: start what has stopped, end the unfinished lesson, and build what is missing.

The key `needs` lists the lessons that a lesson builds on, or the steps that a step builds on. The target step is the
one for which the lab is prepared.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final

from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.events import CheckResult, explain
from pghalab.course.models import ClusterPrecondition, Course, Lesson, Step
from pghalab.course.progress.lesson_progress import can_continue, list_needed_steps, needs_lab
from pghalab.course.running.cluster_identity import CHECKING_IDENTITY
from pghalab.course.running.intended_changes import checks_file
from pghalab.course.running.rejoin import rejoin_servers
from pghalab.course.running.runner import Runner
from pghalab.course.running.service_start import ServiceError, remove_incomplete_cluster, start_nodes, undo_start
from pghalab.course.running.slow_machine import watch_speed
from pghalab.course.running.stall import end_at_stall
from pghalab.course.running.unstarted_services import find_unstarted, list_started_by
from pghalab.course.running.wait_notice import report_wait
from pghalab.course.running.waiting import (
    CHECKING_CLUSTER,
    FIXED_BY_REBUILD,
    UnmetPrecondition,
    describe_causes,
    explains_stop,
    select_obstacle,
    wait_for_precondition,
)
from pghalab.course.steps import WaitStep
from pghalab.image.node_programs.paths import PATRONI_YAML
from pghalab.lab.types import DeclinedError, LabError, ReportText, report_nothing
from pghalab.text import join_words

RECOVERY_SECONDS: Final = 90.0
"""The timeout for a restarted cluster to become healthy. After a crash, the 30 s leader lease must expire first."""
_PERSISTENT_PRECONDITIONS: Final[tuple[ClusterPrecondition, ...]] = ("cluster", "replicas", "leader", "etcd", "nodes")
"""The preconditions that stay true once they are reached, the most complete one first."""
_LOST_RESULTS: Final = "The lab has lost the result of earlier steps."

RunStep = Callable[[Step, bool], Awaitable[bool]]
"""Runs a step and returns whether it succeeded; True as the second argument reruns a done step. Calls may overlap."""
Confirm = Callable[[str], Awaitable[bool]]
"""Asks the user a question, and returns whether they agree."""


def find_target_step(course: Course, place: str) -> Step:
    """Return the step with the id `place`, or the first step of the lesson with that id; raises KeyError."""
    lesson = next((lesson for lesson in course.lessons if lesson.id == place), None)
    return course.step(place) if lesson is None else lesson.steps[0]


def find_building_steps(course: Course, lesson: Lesson) -> list[Step]:
    """Return the steps that build the cluster for a lesson: the steps of all lessons that it needs.

    Optional steps and disruptions are left out.
    """
    needed = set(lesson.needs)
    while more := {need for other in course.lessons if other.id in needed for need in other.needs} - needed:
        needed |= more
    steps = (step for other in course.lessons if other.id in needed for step in other.steps)
    return [step for step in steps if step.kind.acts and not step.optional and not step.disrupts]


def find_precondition(course: Course, lesson: Lesson) -> ClusterPrecondition | None:
    """Return a lesson's precondition, if it has one.

    A lesson that has `needs` but declares no precondition borrows one. It comes from the first lesson that declares one
    and follows all lessons in `needs`.
    """
    if lesson.begins_with or not lesson.needs:
        return lesson.begins_with
    last = max((index for index, other in enumerate(course.lessons) if other.id in lesson.needs), default=-1)
    return next((later.begins_with for later in course.lessons[last + 1 :] if later.begins_with), None)


def is_passive(step: Step) -> bool:
    """Return whether a step only prints something, or waits for the result of others."""
    return isinstance(step.kind, WaitStep) or step.reads_output


def is_built(runner: Runner, steps: Sequence[Step]) -> bool:
    """Return whether all of `steps` are done, apart from those with `output` checks, which may be skipped."""
    return all(runner.progress.record(step.id).done or step.reads_output for step in steps)


def find_built_precondition(runner: Runner) -> ClusterPrecondition | None:
    """Return the furthest stage of the build, from `nodes` to `cluster`, whose building steps are done; else None."""
    for condition in _PERSISTENT_PRECONDITIONS:
        steps = _find_steps_for(runner.course, condition)
        if steps and is_built(runner, steps):
            return condition
    return None


def find_swapping_lesson(runner: Runner) -> Lesson | None:
    """Return the unfinished lesson if it has set the course's cluster aside for the learner's own."""
    unfinished = runner.find_unfinished_lesson()
    return unfinished if unfinished is not None and unfinished.own_cluster else None


async def rejoin_after_failover(runner: Runner, report: ReportText, *, has_started: bool) -> bool:
    """Let diverged servers rewind and rejoin, and return whether there were any.

    A completely built cluster has a pg_hba rule for pg_rewind, so it is not checked. On the learner's own cluster, that
    rule is their task. `has_started` is whether services were just started.
    """
    if find_built_precondition(runner) == "cluster" or find_swapping_lesson(runner) is not None:
        return False
    async with end_at_stall(runner.evaluator):
        return await rejoin_servers(runner.evaluator, report, has_started=has_started)


def _find_steps_for(course: Course, condition: ClusterPrecondition) -> list[Step]:
    """Return the steps that build the cluster up to a precondition."""
    lesson = next((lesson for lesson in course.lessons if lesson.begins_with == condition), None)
    return [] if lesson is None else find_building_steps(course, lesson)


async def _check_effect(runner: Runner, step: Step) -> list[CheckResult]:
    """Run the checks of a step, apart from those of its output."""
    specs = [spec for spec in step.checks if not spec.reads_output]
    return [result for group in await runner.evaluator.wait_for_checks(specs) for result in group]


async def has_effect(runner: Runner, step: Step) -> bool:
    """Return whether the checks of a step pass, apart from its output."""
    return all(result.ok for result in await _check_effect(runner, step))


async def is_effect_gone(runner: Runner, step: Step) -> bool:
    """Return whether a check of a step fails, apart from its output. A node that does not answer proves nothing."""
    return any(result.verdict == "fails" for result in await _check_effect(runner, step))


def _joins_with_own_file(step: Step) -> bool:
    """Return whether a step of the tutorial lets the user write patroni.yaml and start Patroni with it."""
    is_builtin_exercise = step.kind.exercise and get_course_id(step.id) == BUILTIN
    return is_builtin_exercise and bool(step.kind.starts_patroni_on) and checks_file(step, PATRONI_YAML)


def _needs_user(unmet: UnmetPrecondition) -> bool:
    """Return whether the precondition is unmet because of a mistake that rerunning the building steps cannot fix."""
    return any(cause.name not in FIXED_BY_REBUILD for cause in unmet.causes)


def _describe_restart(lesson: Lesson) -> str:
    return f"Lesson {lesson.number} starts again, because the state that its steps had created is gone."


class Preparation:
    """Prepares the lab for one lesson or step."""

    def __init__(
        self,
        runner: Runner,
        place: str,
        run: RunStep,
        report: ReportText,
        *,
        report_total: Callable[[int], object] = lambda steps: None,
        report_problem: ReportText | None = None,
        announce_repair: Callable[[str], object] | None = None,
        confirm_repeat: Confirm | None = None,
        keeps_failure: bool = False,
        ends_any: bool = False,
        without: Collection[str] = (),
    ) -> None:
        """Prepare for the lesson or step with the id `place`; raises KeyError if there is none.

        `run` runs one step, and `report` receives progress messages. `report_total` is called with the number of steps
        that change something, and `report_problem`, by default `report`, with the reason why the lab is not ready.
        `announce_repair` is called with the reason for a repair, before the lab changes. `confirm_repeat` is asked
        once, before the first step is repeated that the user has done. Without it, such steps are repeated silently.

        With `keeps_failure`, the last disruption stays even if no later step needs it. The last step of an unfinished
        lesson of another course may delete data that the user needs, so it runs only if `ends_any` is true. Patroni is
        started even if the nodes in `without` are unreachable.
        """
        self._runner = runner
        self._run_step = run
        self._report = report
        self._report_total = report_total
        self._ends_any = ends_any
        self._report_problem = report_problem or report
        self._without = without
        self._announce_repair = announce_repair
        self._confirm_repeat = confirm_repeat
        self._keeps_failure = keeps_failure
        self.has_worked = False
        """Whether a service was started, or a step was run."""
        self.goal = find_target_step(runner.course, place)
        """The step at which the user continues."""
        self._lesson = runner.course.lesson_of(self.goal.id)
        self._condition = find_precondition(runner.course, self._lesson)
        self._building = find_building_steps(runner.course, self._lesson)

    async def prepare(self) -> bool:
        """Return whether the lab is ready. If not, the reason was reported. Raises DeclinedError."""
        async with watch_speed(self._runner.lab.speed, self._report):
            return await self._prepare()

    async def _prepare(self) -> bool:
        runner = self._runner
        earlier = self._list_earlier_steps()
        try:
            if needs_lab(self._lesson):
                with report_wait(self._report, CHECKING_IDENTITY):
                    await runner.identity.forget_removed()
            needed = list_needed_steps(runner.progress, self._lesson)
            results = [result for step in needed for result in await self._check_effect(step)]
            is_intact = not any(result.verdict == "fails" for result in results)
            unknown = next((result for result in results if not result.known), None)
            if is_intact and (any(step.disrupts for step in needed) or await self._has_failure(earlier)):
                # What has stopped is the failure that the lesson is about.
                if unknown is not None:
                    self._report(f"Nothing was started, because that could end this failure. {explain(unknown)}")
                return await self._run_missing(earlier)
            with report_wait(self._report, "Checking the nodes for stopped services"):
                await self._announce(is_intact)
            swapping = find_swapping_lesson(runner)
            swaps_back = swapping is not None and swapping.id != self._lesson.id
            if swaps_back:
                # The swap stops all services, so a cluster that cannot start must not prevent it.
                await start_nodes(runner.evaluator, self._report)
                if not await self._end_lesson(swapping):
                    return False
            started = await self._start_services() or swaps_back
            self.has_worked |= started
            if is_intact and unknown is not None:
                is_intact = not any([await self._is_effect_gone(step) for step in needed])
            if not is_intact and not await self._restart_lesson(earlier):
                return False
            unfinished = runner.find_unfinished_lesson()
            # A lesson that has begun has changed the cluster on purpose.
            if unfinished is None or unfinished.id != self._lesson.id:
                if not await self._end_lesson(unfinished):
                    return False
                if not await self._build(started):
                    return False
            return await self._run_missing(earlier)
        except ServiceError as error:
            with report_wait(self._report, "Checking why Patroni cannot start"):
                lab = await runner.diagnose_lab()
            causes = [cause for cause in lab.diagnoses if explains_stop(cause) or cause == select_obstacle(lab)]
            separator = "\n" if "\n" in str(error) else " "
            self._report_problem(f"{error}{separator}{describe_causes(causes)}".rstrip())
            return False
        except DeclinedError:
            raise
        except LabError as error:
            self._report_problem(str(error))
            return False

    async def _run(self, step: Step, again: bool) -> bool:
        self.has_worked = True
        return await self._run_step(step, again)

    async def _start_services(self) -> bool:
        """Start the stopped nodes and services that the lesson needs. Return whether a service was started."""
        runner = self._runner
        if not needs_lab(self._lesson):
            return False
        if self._continues_with_swap():
            await start_nodes(runner.evaluator, self._report)
            return False
        started = await runner.start_services(self._report, self._without)
        await rejoin_after_failover(runner, self._report, has_started=started)
        return started

    def _continues_with_swap(self) -> bool:
        """Return whether the next step to run swaps the course's cluster and the learner's own."""
        lesson = self._lesson
        unfinished = self._runner.find_unfinished_lesson()
        if not lesson.own_cluster or (unfinished is not None and unfinished.id != lesson.id):
            return False
        return unfinished is None or self.goal.id == lesson.end or not self._is_done(lesson.steps[0])

    async def _check_effect(self, step: Step) -> list[CheckResult]:
        title = self._runner.names.adapt_text(step.title)
        with report_wait(self._report, f"Checking the result of “{title}”"):
            return await _check_effect(self._runner, step)

    async def _is_effect_gone(self, step: Step) -> bool:
        return any(result.verdict == "fails" for result in await self._check_effect(step))

    async def _has_failure(self, earlier: Sequence[Step]) -> bool:
        """Return whether the failure that a disruption caused must be kept, and still exists.

        Only the last disruption in `earlier` that is done counts. Its failure exists if its checks still pass.
        """
        runner = self._runner
        disruptions = [step for step in earlier if step.disrupts and self._is_done(step)]
        if not (self._keeps_failure and disruptions and can_continue(runner.progress, runner.course, self._lesson)):
            return False
        # On a stopped lab, a check for a stopped service passes too.
        if not any(container.state == "running" for container in await runner.lab.containers()):
            return False
        results = await self._check_effect(disruptions[-1])
        return bool(results) and all(result.ok for result in results)

    async def _announce(self, is_intact: bool) -> None:
        """Announce the repair that follows, if there is one."""
        if self._announce_repair is None:
            return
        unfinished = self._runner.find_unfinished_lesson()
        if not is_intact:
            self._announce_repair(_describe_restart(self._lesson))
        elif unfinished is not None and unfinished.id != self._lesson.id:
            self._announce_repair(f"Lesson {unfinished.number} is unfinished, so its last step puts everything back.")
        elif needs_lab(self._lesson) and (stopped := await self._runner.list_stopped()):
            self._announce_repair(f"{join_words(stopped)} must be started again.")

    async def _require_consent(self, steps: Sequence[Step], reason: str) -> None:
        """Ask whether steps may be repeated, if the user has done any of them; raises DeclinedError."""
        own = [step for step in steps if self._runner.progress.record(step.id).is_users_work]
        if self._confirm_repeat is None or not own:
            return
        title = self._runner.names.adapt_text(own[0].title)
        count = "1 step that you have done:" if len(own) == 1 else f"{len(own)} steps that you have done, from"
        question = f"{reason}\n\nLet pghalab repeat {count} “{title}”? The figures that you have measured stay."
        if not await self._confirm_repeat(question):
            raise DeclinedError("None of your steps was repeated, so the lab is not ready yet.")
        self._confirm_repeat = None

    async def _restart_lesson(self, repeated: Sequence[Step]) -> bool:
        """Revert the lesson's changes by running its last step, and mark its steps as not done."""
        await self._require_consent(repeated, _describe_restart(self._lesson))
        self._report(_describe_restart(self._lesson))
        if not await self._run(self._runner.course.step(self._lesson.end), False):
            return False
        self._runner.tracker.reopen(self._lesson.steps)
        return True

    async def _end_lesson(self, unfinished: Lesson | None) -> bool:
        if unfinished is None:
            return True
        text = self._runner.names.adapt_text
        end = self._runner.course.step(unfinished.end)
        title = f"Lesson {unfinished.number}, “{text(unfinished.title)}”, is unfinished."
        if not self._ends_any and get_course_id(unfinished.id) != BUILTIN:
            fix = f"Run its last step first, “{text(end.title)}” ({end.id}). It may delete data."
            self._report_problem(f"{title} {fix}")
            return False
        self._report(f"{title} Running its last step, “{text(end.title)}”.")
        needed = list_needed_steps(self._runner.progress, unfinished)
        if not await self._run(end, False):
            return False
        if needed:
            self._report(_describe_restart(unfinished))
            self._runner.tracker.reopen(unfinished.steps)
        return True

    async def _build(self, started: bool) -> bool:
        """Run the building steps that were never done, then those whose result is gone, until the cluster is there."""
        runner = self._runner
        condition = self._condition
        if needs_lab(self._lesson):
            await self._reopen_unbuilt()
        is_ready, unmet = await self._wait_for_cluster(started)
        if is_ready:
            # A condition knows nothing of what the lessons of another course add to the cluster.
            return await self._run_missing([step for step in self._building if get_course_id(step.id) != BUILTIN])
        if await remove_incomplete_cluster(runner.evaluator, self._report):
            # The steps that had begun to create it have to run again.
            runner.tracker.reopen([step for step in self._building if await self._is_effect_gone(step)])
        elif unmet is not None and _needs_user(unmet):
            self._report_problem(unmet.describe())
            return False
        # Without a missing step that changes something, a cluster that has stalled stays so.
        stalled = unmet if unmet is not None and unmet.stall and is_built(runner, self._building) else None
        if stalled is None and not await self._run_missing(self._building):
            return False
        if condition is None:
            return True
        unmet = stalled or await self._wait(condition, RECOVERY_SECONDS)
        if unmet is None:
            return True
        if not _needs_user(unmet) and await self._repeat_lost_steps(condition):
            return True
        self._report_problem(unmet.describe())
        return False

    async def _repeat_lost_steps(self, condition: ClusterPrecondition) -> bool:
        """Repeat the building steps whose result is gone, until one fails. Return whether the condition is met."""
        for step in self._building:
            # Later steps replace the result of some steps, such as an empty data directory. Their guard knows that.
            if not await self._is_effect_gone(step) or await self._runner.find_refusal(step.id):
                continue
            await self._require_consent([step], _LOST_RESULTS)
            if not await self._run(step, True):
                return False
            if await self._wait(condition, 0.0) is None:
                return True
        return False

    async def _reopen_unbuilt(self) -> None:
        """Mark building steps as not done if the saved progress claims services that the lab does not have.

        This happens only if all services after some precondition are missing. A single service without data is a fault
        in a cluster that was built.
        """
        runner = self._runner
        steps = _find_steps_for(runner.course, "cluster")
        with report_wait(self._report, "Checking which services the nodes have"):
            unstarted = await find_unstarted(runner.evaluator)
        for condition in reversed(_PERSISTENT_PRECONDITIONS):
            built = {step.id for step in _find_steps_for(runner.course, condition)}
            later = [step for step in steps if step.id not in built]
            starts = [step for step in later if list_started_by(step, runner.names)]
            is_missing = all(list_started_by(step, runner.names) <= unstarted for step in starts)
            if is_missing and any(map(self._is_done, starts)):
                number = runner.course.lesson_of(later[0].id).number
                self._report(f"The lab lacks the results of lesson {number} and later, so their steps are open again.")
                lost = [step for step in (*later, *self._building) if step.id not in built]
                # Steps that only print would not run again, and the user would lose them.
                runner.tracker.reopen(step for step in lost if not step.reads_output)
                return

    async def _wait(self, condition: ClusterPrecondition, patience: float) -> UnmetPrecondition | None:
        return await wait_for_precondition(self._runner, condition, patience, self._report)

    async def _wait_for_cluster(self, started: bool) -> tuple[bool, UnmetPrecondition | None]:
        """Wait for a starting cluster. Return whether the lesson can begin, and the unmet precondition, if any."""
        runner = self._runner
        condition = self._condition
        built = is_built(runner, self._building)
        may_start = started or (condition is not None and self._was_complete())
        if condition is not None and built:
            unmet = await self._wait(condition, RECOVERY_SECONDS if may_start else 0.0)
            return unmet is None, unmet
        # What was never built does not appear by waiting.
        existing = find_built_precondition(runner) if may_start else None
        unmet = await self._wait(existing, RECOVERY_SECONDS) if existing else None
        if condition is None:
            return built, unmet
        with report_wait(self._report, CHECKING_CLUSTER):
            missing = await runner.find_missing(condition)
        return not missing, unmet

    def _list_earlier_steps(self) -> list[Step]:
        """Return the steps of the lesson that must run before the target step."""
        steps = self._lesson.steps
        return [step for step in steps[: steps.index(self.goal)] if step.kind.acts and not step.optional]

    def _was_complete(self) -> bool:
        """Return whether all building steps that start Patroni are done.

        A server that is not ready may then just be starting again, as after a restore.
        """
        servers = [step for step in self._building if step.kind.starts_patroni_on]
        return bool(servers) and all(map(self._is_done, servers))

    def _is_done(self, step: Step) -> bool:
        return self._runner.progress.record(step.id).done

    async def _run_missing(self, steps: Sequence[Step]) -> bool:
        """Run the steps that are not done, independent ones in parallel, and stop all at the first failure."""
        waiting = [step for step in steps if not self._is_done(step)]
        await self._require_consent([step for step in waiting if not is_passive(step)], _LOST_RESULTS)
        if count := sum(not is_passive(step) for step in waiting):
            title = self._runner.names.adapt_text(self.goal.title)
            self._report(f"{count} {'step is' if count == 1 else 'steps are'} missing before “{title}”")
            self._report_total(count)
        missing = {step.id for step in waiting}
        running: dict[asyncio.Task[bool], Step] = {}
        try:
            while waiting or running:
                ready = [step for step in waiting if not self._list_needs(step, steps) & missing]
                for step in ready:
                    waiting.remove(step)
                    running[asyncio.create_task(self._run_if_needed(step), name=f"the step {step.id}")] = step
                if not running:
                    return False
                titles = [f"“{self._runner.names.adapt_text(step.title)}”" for step in running.values()]
                # A step reports its own start. After its end, that line no longer names the wait.
                with report_wait(report_nothing if ready else self._report, f"Waiting for {join_words(titles)}"):
                    ended, _ = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                for task in ended:
                    missing.discard(running.pop(task).id)
                if not all([task.result() for task in ended]):
                    return False
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)
        return True

    @staticmethod
    def _list_needs(step: Step, steps: Sequence[Step]) -> set[str]:
        """Return the steps that must run before a step: those in its `needs`, or by default all earlier ones."""
        ids = [other.id for other in steps]
        return set(ids) & set(step.needs) if step.needs else set(ids[: ids.index(step.id)])

    async def _run_if_needed(self, step: Step) -> bool:
        # A missing output does no harm, unless later steps show a value from it, or it can be printed only now.
        is_staged = any(other.needed_until for other in self._runner.course.lesson_of(step.id).steps)
        may_skip = step.reads_output and not step.keeps and not is_staged
        if may_skip and all(result.ok for result in await self._check_effect(step)):
            return True
        if _joins_with_own_file(step) and await self._is_effect_gone(step):
            await undo_start(self._runner.evaluator, step, self._report)
        return await self._run(step, False)
