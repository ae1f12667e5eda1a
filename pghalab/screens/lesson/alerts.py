"""The alerts of the lesson screen: status and warning messages, which all appear in one area above the key bar."""

from __future__ import annotations

from textual.content import Content

from pghalab.cluster.render.headline import list_warnings
from pghalab.cluster.tables import join_cells
from pghalab.screens.lesson.controller import LessonController
from pghalab.screens.lesson.shells import ShellArea
from pghalab.session.steps.setup_steps import SetupProgress
from pghalab.theme import ACCENT, BAD, OK, QUIET, WARN, line_content
from pghalab.widgets.banner import describe_problem, describe_return_key, offer_build
from pghalab.widgets.key_links import add_leave_key, link_keys
from pghalab.widgets.text import paragraph, plain

_NOTICE_STYLES = {"information": ACCENT, "warning": WARN, "error": BAD}
_STOPS = "{lesson.stop} stops it"


class AlertController(LessonController):
    """Collects the alerts about the lab, the shell, running commands and the last notification."""

    def list_alerts(self) -> list[Content]:
        """Return the alerts, the most urgent one first.

        While the user is typing in a shell, there is room for only the last notification and the most urgent other
        alert.
        """
        screen = self._screen
        state = self._session.state
        alerts = [
            self._describe_mode(),
            self._describe_misplaced_commands() or screen.query_one(ShellArea).describe_problem(),
            self._describe_running_task(),
            self._describe_lab(),
        ]
        notice = self._describe_notice()
        if self._is_typing:
            # A stuck step outranks the line about its own run.
            urgent = alerts[-1:] if state.wait_problem else []
            first = next(filter(None, (*urgent, *alerts)), Content(""))
            return [add_leave_key(screen, alert) for alert in (notice, first) if alert]
        offer = describe_return_key(screen, state) or offer_build(screen, state)
        return [alert for alert in (notice, *alerts, offer) if alert]

    @property
    def _is_typing(self) -> bool:
        return self._screen.focus_manager.area == "shell"

    def _describe_notice(self) -> Content:
        notice = self._screen.console.notice
        if notice is None or notice.has_expired:
            return Content("")
        if any(diagnosis.problem in notice.message for diagnosis in self._screen.step_view.diagnoses):
            return Content("")
        return plain(notice.message, _NOTICE_STYLES[notice.severity])

    def _describe_mode(self) -> Content:
        state = self._session.state
        if state.paused:
            return link_keys(self._screen, "‖ PAUSED. Press {lesson.pause} to continue.", f"bold {WARN}")
        if state.read_only:
            return plain("‖ READ-ONLY  ", f"bold {WARN}") + plain(state.read_only_reason, WARN)
        return Content("")

    def _describe_misplaced_commands(self) -> Content:
        mistakes = self._session.command_tracker.find_misplaced(self._step.id)
        return Content("\n").join(plain(f"! {mistake.problem} ", WARN) + paragraph(mistake.fix) for mistake in mistakes)

    def _describe_lab(self) -> Content:
        screen = self._screen
        state = self._session.state
        if state.lab_error is not None:
            return plain(f"✗ {str(state.lab_error).splitlines()[0]}", BAD)
        problem = describe_problem(screen, state, offers_recording=screen.console.offers_recording)
        # The repair key does not work while another command is running, which may be that very repair.
        # It stops a step that is stuck, though.
        if problem and (state.wait_problem or not self._session.task_runner.busy):
            return problem
        warnings = line_content(join_cells(list_warnings(state.cluster)))
        if state.leader_change and not warnings:
            return plain(f"! {state.leader_change}", WARN)
        return warnings

    def _describe_running_task(self) -> Content:
        """Return an alert about background work; empty if there is none to show.

        That is a running command whose output is not on the open page, or else a snapshot that is being saved, or else
        the progress of the page's setup steps.
        """
        task_runner = self._session.task_runner
        if task_runner.question:
            return self._add_key(plain(f"! {task_runner.running} needs your confirmation", WARN), "{app.repair} asks")
        if task_runner.busy and not self._screen.shows_running_command:
            return self._add_key(plain(task_runner.activity(), WARN), "" if task_runner.stopping else _STOPS)
        if (saving := self._session.auto_snapshots.saving) is not None and not task_runner.busy:
            return self._add_key(plain(saving.describe(), WARN), _STOPS)
        progress = self._session.setup_steps.get_progress(self._step)
        if progress is None or (progress.state == "done" and self._is_typing):
            return Content("")
        return self._describe_setup_step(progress)

    def _describe_setup_step(self, progress: SetupProgress) -> Content:
        title = self._session.state.text(progress.step.title)
        task_runner = self._session.task_runner
        held_enter = self._session.setup_steps.has_ignored_enter(self._step)
        match progress.state:
            case "due":
                return self._add_key(plain(f"○ First: {title}", WARN), "{lesson.onward} lets pghalab do this")
            case "queued":
                return plain(f"○ {title} · after “{task_runner.running}”", QUIET)
            case "running":
                run = task_runner.active
                head = plain(f"◐ {title} · {run.activity}" if run is not None else f"◐ {title}", WARN)
                return head + plain(" · read the step meanwhile", WARN) if held_enter else self._add_key(head, _STOPS)
            case "done":
                rest = " · read the step, then press {lesson.onward}" if held_enter else ""
                return plain("✓ ", OK) + plain(title, QUIET) + link_keys(self._screen, rest, WARN)
            case "failed":
                return self._add_key(plain(f"✗ {title} · failed", BAD), "{lesson.onward} shows why")
            case "stopped":
                return self._add_key(plain(f"■ {title} · stopped", WARN), "{lesson.onward} shows how far it got")

    def _add_key(self, text: Content, key: str) -> Content:
        if not key:
            return text
        first = "{shell.leave}, then " if self._is_typing else ""
        return text + link_keys(self._screen, f" · {first}{key}", QUIET)
