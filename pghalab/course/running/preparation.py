"""Prepare the lab for a lesson: repair it, end the unfinished lesson, and build what is missing.

The key `needs` lists the lessons that a lesson builds on, or the steps that a step builds on. The target step is the
one for which the lab is prepared.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Final

from pghalab.course.definition import BUILTIN, get_course_id
from pghalab.course.diagnostics.persistence import describe_causes, explains_stop, select_obstacle
from pghalab.course.events import CheckResult, explain
from pghalab.course.models import ClusterPrecondition, Course, Lesson, Step
from pghalab.course.progress.lesson_progress import (
    find_building_lessons,
    has_ended,
    is_swapped,
    list_needed_steps,
    list_skipped_setup_steps,
    needs_lab,
    records_swap,
)
from pghalab.course.running.cluster_identity import CHECKING_IDENTITY
from pghalab.course.running.intended_changes import checks_file
from pghalab.course.running.intended_faults import NO_FAULTS, find_intended_faults
from pghalab.course.running.preconditions import (
    BUILD_STAGES,
    WITH_PATRONI,
    find_building_steps,
    find_built_precondition,
    find_precondition,
    find_steps_for,
    is_built,
)
from pghalab.course.running.repair import has_custom_changes, repair_in_place
from pghalab.course.running.runner import Runner
from pghalab.course.running.service_start import (
    ServiceError,
    is_any_running,
    remove_incomplete_cluster,
    undo_start,
    wait_until_started,
)
from pghalab.course.running.slow_machine import watch_speed
from pghalab.course.running.unstarted_services import find_unstarted, list_started_by
from pghalab.course.running.wait_notice import report_wait
from pghalab.course.running.wait_watcher import ShowWait, WaitStatus
from pghalab.course.running.waiting import CHECKING_CLUSTER, UnmetPrecondition, wait_for_precondition
from pghalab.course.steps import WaitStep
from pghalab.image.node_programs.paths import PATRONI_YAML
from pghalab.lab.types import Confirm, DeclinedError, LabError, ReportText, report_nothing
from pghalab.suggested_commands import complete_commands
from pghalab.text import join_words

RECOVERY_SECONDS: Final = 90.0
"""The timeout for a restarted cluster to become healthy. After a crash, the 30 s leader lease must expire first."""
_LOST_RESULTS: Final = "The lab lacks the result of earlier steps."

RunStep = Callable[[Step, bool], Awaitable[bool]]
"""Runs a step and returns whether it succeeded; True as the second argument reruns a done step. Calls may overlap."""


class StepFailedError(LabError):
    """A step of a preparation has failed. `RunStep` has reported why."""

    kind = "reported"


def find_target_step(course: Course, place: str) -> Step:
    """Return the step with the id `place`, or the first step of the lesson with that id; raises KeyError."""
    lesson = next((lesson for lesson in course.lessons if lesson.id == place), None)
    return course.step(place) if lesson is None else lesson.steps[0]


def is_passive(step: Step) -> bool:
    """Return whether a step only prints something, or waits for the result of others."""
    return isinstance(step.kind, WaitStep) or step.reads_output


def _replaces_own_file(course: Course, step: Step) -> bool:
    """Return whether a step of the tutorial starts Patroni with a patroni.yaml that may replace one of the user."""
    is_building = course.lesson_of(step.id) in find_building_lessons(course)
    return is_building and bool(step.kind.starts_patroni_on) and checks_file(step, PATRONI_YAML)


def _describe_repeat(lesson: Lesson) -> str:
    return f"Lesson {lesson.number} starts again, because the state that its steps had created is gone."


class Preparation:
    """Repairs the lab for one lesson or step, or prepares it completely. Its methods raise LabError."""

    def __init__(
        self,
        runner: Runner,
        place: str,
        run: RunStep,
        report: ReportText,
        *,
        report_total: Callable[[int], object] = lambda steps: None,
        show_wait: ShowWait = lambda status: None,
        announce_repair: Callable[[str], object] = lambda reason: None,
        confirm_repeat: Confirm | None = None,
        ends_any: bool = False,
        without: Collection[str] = (),
    ) -> None:
        """Work for the lesson or step with the id `place`; raises KeyError if there is none.

        `run` runs one step, and `report` receives progress messages. `report_total` is called with the number of steps
        that change something, and `announce_repair` with the reason for a repair. `confirm_repeat` is asked once,
        before pghalab repeats a failure, or a step that the user has done. Without it, pghalab does not ask.

        The last step of an unfinished lesson of another course may delete data that the user needs, so it runs only if
        `ends_any` is true. Patroni is started even if the nodes in `without` are unreachable.
        """
        self._runner = runner
        self._run_step = run
        self._report = report
        self._report_total = report_total
        self._show_wait = show_wait
        self._announce_repair = announce_repair
        self._confirm_repeat = confirm_repeat
        self._ends_any = ends_any
        self._without = without
        self.has_worked = False
        """Whether a service was started, or a step was run."""
        self.faults = NO_FAULTS
        """The faults that were left alone, because the lesson needs them."""
        self.goal = find_target_step(runner.course, place)
        """The step at which the user continues."""
        self._lesson = runner.course.lesson_of(self.goal.id)
        self._condition = find_precondition(runner.course, self._lesson)
        self._building = find_building_steps(runner.course, self._lesson)
        self._began = time.monotonic()
        self._revived_nodes: Collection[str] = ()
        self._is_starting = False
        """Whether services were started that may not be ready yet."""
        self._progress_text = ""

    async def repair(self, *, has_run: bool = False) -> None:
        """Bring back what the lab and the lesson have lost, but run none of the user's steps that they have skipped.

        `has_run` is whether the command of the target step was entered already.
        """
        async with self._explain_failed_start():
            await self._start_nodes()
            if await self._start_services(has_run=has_run):
                await self._continue_lesson()
                await self._run_missing(list_skipped_setup_steps(self._runner.progress, self._lesson, self.goal))
            else:
                await self._repeat_lesson()
                await self._complete()

    async def start_stopped(self) -> None:
        """Repair the nodes and services, but run no step. A failure stays only if its lesson can continue."""
        async with self._explain_failed_start():
            await self._start_nodes()
            if not await self._start_services():
                self.faults = NO_FAULTS
                await self._repair_in_place()
            await self._wait_for_services()
        if self.faults.failures:
            kept = f"Lesson {self._lesson.number} has caused a failure on purpose, and still needs it."
            self._report(complete_commands(f"{kept} To end it: pghalab reset {self._lesson.id}"))

    async def prepare(self) -> None:
        """Repair the lab, establish the lesson's precondition, and run all steps before the target step."""
        runner = self._runner
        async with self._explain_failed_start():
            if needs_lab(self._lesson):
                with report_wait(self._report, CHECKING_IDENTITY):
                    await runner.identity.forget_removed()
                await self._start_nodes()
            unfinished = runner.find_unfinished_lesson()
            if unfinished is not None and unfinished.own_cluster and unfinished is not self._lesson:
                # The swap stops all services, so a cluster that cannot start must not prevent it.
                await self._end_lesson(unfinished)
                self._is_starting = True
            uses_services = needs_lab(self._lesson) and not self._continues_with_swap()
            if not await (self._start_services() if uses_services else self._has_needed_effects()):
                await self._repeat_lesson()
            await self._complete()

    async def end_lesson(self) -> None:
        """Revert the lesson's changes with its cleanup step, if it is unfinished."""
        async with self._explain_failed_start():
            await self._start_nodes()
            if self._runner.find_unfinished_lesson() is not self._lesson:
                return
            if not self._lesson.own_cluster:
                await self._runner.start_services(self._report)
            await self._run(self._runner.course.step(self._lesson.end))

    async def _complete(self) -> None:
        unfinished = self._runner.find_unfinished_lesson()
        # A lesson that has begun has changed the cluster on purpose.
        if unfinished is self._lesson or self.faults.failures:
            await self._continue_lesson()
        else:
            await self._end_lesson(unfinished)
            await self._require_logins()
            await self._build()
            await self._reopen_if_reverted()
        await self._run_missing(self._list_earlier_steps())

    @asynccontextmanager
    async def _explain_failed_start(self) -> AsyncIterator[None]:
        """Add the diagnosed cause to the error of a service that cannot start, and report a slow machine."""
        try:
            async with watch_speed(self._runner.lab.speed, self._report):
                yield
        except ServiceError as error:
            with report_wait(self._report, "Checking why Patroni cannot start"):
                lab = await self._runner.diagnose_lab()
            causes = [cause for cause in lab.diagnoses if explains_stop(cause) or cause == select_obstacle(lab)]
            separator = "\n" if "\n" in str(error) else " "
            raise LabError(f"{error}{separator}{describe_causes(causes)}".rstrip()) from error

    def _publish_wait(self, status: WaitStatus) -> None:
        if status.progress and status.progress != self._progress_text:
            self._report(status.progress)
        self._progress_text = status.progress
        self._show_wait(status)

    async def _run(self, step: Step, *, again: bool = False) -> None:
        self.has_worked = True
        if not await self._run_step(step, again):
            raise StepFailedError(f"The step “{self._runner.names.adapt_text(step.title)}” has failed.")

    # The repair

    async def _start_nodes(self) -> None:
        """Make the nodes answer, and read from them which cluster is in place."""

        def report_repair(line: str) -> None:
            self.has_worked = True
            self._announce_repair("A node had stopped, or did not answer.")
            self._report(line)

        with report_wait(self._report, "Waiting for the nodes"):
            self._revived_nodes = await self._runner.revive_nodes(report_repair, self._without)
            await self._runner.follow_swap()

    async def _start_services(self, *, has_run: bool = False) -> bool:
        """Repair the services, except for the lesson's failure. Return whether the lesson can continue."""
        runner = self._runner
        faults = await find_intended_faults(runner.evaluator, self.goal, has_run=has_run)
        self.faults = replace(faults, revived_nodes=self._revived_nodes)
        needed = list_needed_steps(runner.progress, self._lesson)
        # After a restart of the machine, it is not worth starting a part of the cluster.
        if needed and not await is_any_running(runner.evaluator) and not await self._has_needed_effects():
            return False
        try:
            await self._repair_in_place()
        except ServiceError as error:
            if error.is_stall or not self.faults.failures:
                raise
            self._report(f"The other services cannot start during the lesson's failure. {error}")
            return False
        if needed:
            await self._wait_for_services()
        return await self._has_needed_effects(has_run=has_run)

    async def _repair_in_place(self) -> None:
        if await repair_in_place(self._runner, self.faults, self._report, self._without):
            self.has_worked = True
            self._is_starting = True
            self._announce_repair("A service had stopped, or was not working.")

    async def _has_needed_effects(self, *, has_run: bool = False) -> bool:
        """Return whether the lab has the effects of the lesson's steps that later steps need."""
        needed = list_needed_steps(self._runner.progress, self._lesson)
        if has_run:
            # The target step is still creating its own effect, and ends those that were needed until now.
            needed = [step for step in needed if self.goal.id not in (step.id, step.needed_until)]
        results = [result for step in needed for result in await self._check_effect(step)]
        if any(result.verdict == "fails" for result in results):
            return False
        unknown = [result for result in results if not result.known]
        if unknown and not self._without:
            raise LabError(f"Cannot tell whether the lesson can continue: {explain(unknown[0])}.", kind="timeout")
        return True

    async def _continue_lesson(self) -> None:
        """Finish an interrupted swap, and wait for the services that were started."""
        first = self._lesson.steps[0]
        is_swap_due = records_swap(self._lesson) and is_swapped(self._runner.progress, self._runner.course)
        if is_swap_due and self.goal.id != self._lesson.end and await self._is_effect_gone(first):
            await self._run(first, again=True)
        await self._require_logins()
        await self._wait_for_services()

    async def _require_logins(self) -> None:
        if faults := await self._runner.diagnostician.find_login_faults(self.goal):
            raise LabError(describe_causes(faults))

    async def _wait_for_services(self) -> None:
        """Wait until the started services work, so that no step runs on a cluster that is still recovering."""
        runner = self._runner
        if not self._is_starting:
            return
        self._is_starting = False
        condition = find_built_precondition(runner.progress, runner.course)
        is_changed = self.faults.failures or runner.find_unfinished_lesson() or has_custom_changes(runner)
        if is_changed or self._without or condition in (None, "nodes"):
            await wait_until_started(runner.evaluator, self.faults, self._began, self._publish_wait, self._without)
        elif condition is not None and (unmet := await self._wait(condition, RECOVERY_SECONDS)):
            raise unmet.error

    def _continues_with_swap(self) -> bool:
        """Return whether the next step to run swaps the course's cluster and the learner's own."""
        lesson = self._lesson
        unfinished = self._runner.find_unfinished_lesson()
        if not lesson.own_cluster or unfinished not in (None, lesson):
            return False
        return unfinished is None or self.goal.id == lesson.end or not self._is_done(lesson.steps[0])

    async def _check_effect(self, step: Step) -> list[CheckResult]:
        title = self._runner.names.adapt_text(step.title)
        with report_wait(self._report, f"Checking the result of “{title}”"):
            return await self._runner.evaluator.check_effect(step)

    async def _is_effect_gone(self, step: Step) -> bool:
        return any(result.verdict == "fails" for result in await self._check_effect(step))

    async def _require_consent(self, steps: Sequence[Step], reason: str) -> None:
        """Ask whether steps may run again, if the user has done any or one causes a failure; raises DeclinedError."""
        own = [step for step in steps if self._runner.progress.record(step.id).is_users_work]
        failures = [step for step in steps if step.disrupts and (step in own or self._is_done(step))]
        if self._confirm_repeat is None or not (own or failures):
            return
        title = self._runner.names.adapt_text((own or failures)[0].title)
        if not own:
            question = f"Let pghalab repeat “{title}”?"
        else:
            count = "1 step that you have done:" if len(own) == 1 else f"{len(own)} steps that you have done, from"
            question = f"Let pghalab repeat {count} “{title}”? The figures that you have measured stay."
        if failures:
            question += " That causes this lesson's failure again."
        if not await self._confirm_repeat(f"{reason}\n\n{question}"):
            raise DeclinedError("No step was repeated, so the lab is not ready yet.")
        self._confirm_repeat = None

    async def _repeat_lesson(self) -> None:
        """Revert the lesson's changes by running its last step, and mark its steps as not done."""
        self.faults = NO_FAULTS
        self._announce_repair(_describe_repeat(self._lesson))
        if needs_lab(self._lesson):
            self._is_starting |= await self._runner.start_services(self._report, self._without)
        await self._require_consent(self._list_earlier_steps(), _describe_repeat(self._lesson))
        self._report(_describe_repeat(self._lesson))
        await self._run(self._runner.course.step(self._lesson.end))
        self._runner.tracker.reopen(self._lesson.steps)

    async def _reopen_if_reverted(self) -> None:
        """Start an ended lesson again, if its missing steps need an effect that its last step has reverted."""
        earlier = self._list_earlier_steps()
        if not has_ended(self._runner.progress, self._lesson) or all(map(self._is_done, earlier)):
            return
        if any(step.needed_until and self._is_done(step) for step in earlier):
            await self._require_consent(earlier, _describe_repeat(self._lesson))
            self._report(_describe_repeat(self._lesson))
            self._runner.tracker.reopen(self._lesson.steps)

    # The build

    async def _end_lesson(self, unfinished: Lesson | None) -> None:
        if unfinished is None:
            return
        text = self._runner.names.adapt_text
        end = self._runner.course.step(unfinished.end)
        title = f"Lesson {unfinished.number}, “{text(unfinished.title)}”, is unfinished."
        if not self._ends_any and get_course_id(unfinished.id) != BUILTIN:
            raise LabError(title, fix=f"Run its last step first, “{text(end.title)}” ({end.id}). It may delete data.")
        self._announce_repair(f"Lesson {unfinished.number} is unfinished, so its last step puts everything back.")
        self._report(f"{title} Running its last step, “{text(end.title)}”.")
        needed = list_needed_steps(self._runner.progress, unfinished)
        await self._run(end)
        if needed:
            self._report(_describe_repeat(unfinished))
            self._runner.tracker.reopen(unfinished.steps)

    async def _build(self) -> None:
        """Run the building steps that were never done, then those whose result is gone, until the cluster is there."""
        runner = self._runner
        condition = self._condition
        if needs_lab(self._lesson):
            await self._reopen_unbuilt()
        if condition in WITH_PATRONI and await remove_incomplete_cluster(runner.evaluator, self._report):
            # The steps that had begun to create it have to run again.
            runner.tracker.reopen([step for step in self._building if await self._is_effect_gone(step)])
        if not is_built(runner.progress, self._building) and not await self._has_precondition():
            await self._run_missing(self._building)
        if condition is None:
            await self._wait_for_services()
        else:
            unmet = await self._wait(condition, RECOVERY_SECONDS)
            if unmet is not None and (unmet.needs_user or not await self._repeat_lost_steps(condition)):
                raise unmet.error
        # A condition knows nothing of what the lessons of another course add to the cluster.
        await self._run_missing([step for step in self._building if get_course_id(step.id) != BUILTIN])

    async def _has_precondition(self) -> bool:
        """Wait for the built part of a starting cluster, and return whether the lesson can begin on it already."""
        runner = self._runner
        # What was never built does not appear by waiting.
        existing = find_built_precondition(runner.progress, runner.course)
        if existing is not None and (self._is_starting or self._was_complete()):
            unmet = await self._wait(existing, RECOVERY_SECONDS)
            if unmet is not None and unmet.needs_user:
                raise unmet.error
        if self._condition is None:
            return False
        with report_wait(self._report, CHECKING_CLUSTER):
            return not await runner.find_missing(self._condition)

    async def _repeat_lost_steps(self, condition: ClusterPrecondition) -> bool:
        """Repeat the building steps whose result is gone. Return whether the condition is met then."""
        for step in self._building:
            # Later steps replace the result of some steps, such as an empty data directory. Their guard knows that.
            if not await self._is_effect_gone(step) or await self._runner.find_refusal(step.id):
                continue
            await self._require_consent([step], _LOST_RESULTS)
            await self._run(step, again=True)
            if await self._wait(condition, 0.0) is None:
                return True
        return False

    async def _reopen_unbuilt(self) -> None:
        """Mark building steps as not done if the saved progress claims services that the lab does not have.

        This happens only if all services after some precondition are missing. A single service without data is a fault
        in a cluster that was built.
        """
        runner = self._runner
        steps = find_steps_for(runner.course, "cluster")
        with report_wait(self._report, "Checking which services the nodes have"):
            unstarted = await find_unstarted(runner.evaluator)
        for condition in BUILD_STAGES:
            built = {step.id for step in find_steps_for(runner.course, condition)}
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
        return await wait_for_precondition(self._runner, condition, patience, self._report, self._publish_wait)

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

    async def _run_missing(self, steps: Sequence[Step]) -> None:
        """Run the steps that are not done, independent ones in parallel, and stop all at the first failure."""
        waiting = [step for step in steps if not self._is_done(step)]
        await self._require_consent([step for step in waiting if not is_passive(step)], _LOST_RESULTS)
        if count := sum(not is_passive(step) for step in waiting):
            title = self._runner.names.adapt_text(self.goal.title)
            self._report(f"{count} {'step is' if count == 1 else 'steps are'} missing before “{title}”")
            self._report_total(count)
        missing = {step.id for step in waiting}
        running: dict[asyncio.Task[None], Step] = {}
        try:
            while waiting or running:
                ready = [step for step in waiting if not self._list_needs(step, steps) & missing]
                for step in ready:
                    waiting.remove(step)
                    running[asyncio.create_task(self._run_if_needed(step), name=f"the step {step.id}")] = step
                if not running:
                    raise LabError(f"The step {waiting[0].id} needs a step that cannot run before it.")
                titles = [f"“{self._runner.names.adapt_text(step.task)}”" for step in running.values()]
                # A step reports its own start. After its end, that line no longer names the wait.
                with report_wait(report_nothing if ready else self._report, f"Waiting for {join_words(titles)}"):
                    ended, _ = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                for task in ended:
                    task.result()
                    missing.discard(running.pop(task).id)
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*running, return_exceptions=True)

    @staticmethod
    def _list_needs(step: Step, steps: Sequence[Step]) -> set[str]:
        """Return the steps that must run before a step: those in its `needs`, or by default all earlier ones."""
        ids = [other.id for other in steps]
        return set(ids) & set(step.needs) if step.needs else set(ids[: ids.index(step.id)])

    async def _run_if_needed(self, step: Step) -> None:
        # A missing output does no harm, unless later steps show a value from it, or it can be printed only now.
        is_staged = any(other.needed_until for other in self._runner.course.lesson_of(step.id).steps)
        may_skip = step.reads_output and not step.keeps and not is_staged
        if may_skip and all(result.ok for result in await self._check_effect(step)):
            return
        if _replaces_own_file(self._runner.course, step) and await self._is_effect_gone(step):
            await undo_start(self._runner.evaluator, step, self._report)
        await self._run(step)
