"""The widgets that make up each kind of page on the projector.

A correction is a step's note about an error in the original tutorial; it is shown only `with_correction`.
"""

from __future__ import annotations

from collections.abc import Sequence

from textual.containers import HorizontalGroup, Vertical, VerticalGroup
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Static

from pghalab.course.asides import split_text
from pghalab.course.command_lines import split_commands
from pghalab.course.goals import list_goals
from pghalab.course.models import Lesson, Step
from pghalab.course.predictions import has_figures
from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import EstimateStep, QuestionStep, ReadStep
from pghalab.presenter.answers import list_untested_questions
from pghalab.presenter.audience.address import is_local_url
from pghalab.presenter.measurements import build_answer
from pghalab.presenter.opening import build_title_page
from pghalab.presenter.pages import changes_cluster, get_caption, has_explanation_page, is_typed
from pghalab.presenter.playlist import Playlist
from pghalab.presenter.recap import format_title
from pghalab.presenter.screens.audience_question import AudienceQuestion
from pghalab.presenter.screens.audience_widgets import MAX_OUTPUT_LINES, ExplainedOutput, create_projected_widget
from pghalab.presenter.screens.file_view import FileView, build_shown_file, build_text_parts
from pghalab.presenter.screens.goals import render_goals
from pghalab.presenter.screens.measurement_view import FiguresView, format_guess
from pghalab.presenter.slide import Slide
from pghalab.presenter.status import LEFT_OUT, GoalStatus, PageCapture
from pghalab.presenter.warnings import describe_repair
from pghalab.session.state import SessionState
from pghalab.session.steps.conclusion import read_conclusion
from pghalab.session.steps.step_command import StepCommand
from pghalab.theme import ACCENT, QUIET, WARN
from pghalab.widgets.common import StableStatic
from pghalab.widgets.lesson.checks import ChecksView
from pghalab.widgets.lesson.command import CommandView
from pghalab.widgets.lesson.conclusion import ConclusionView
from pghalab.widgets.lesson.lesson_text import LessonText
from pghalab.widgets.lesson.output_layout import find_search_terms
from pghalab.widgets.lesson.step_card import TaskProgressBar
from pghalab.widgets.qr_code import render_qr_code
from pghalab.widgets.text import paragraph, plain, remove_emphasis

MAX_REPEATED_COMMAND_LINES = 4
"""A result repeats only the first line of a longer command, which the page before it has shown whole."""


def format_step_title(step: Step, state: SessionState) -> Content:
    """Return the title above a step's command or its result. For an exercise, it has the badge SOLUTION."""
    title = plain(state.text(step.title), f"bold {ACCENT}")
    return _add_badge("SOLUTION", title) if step.kind.exercise else title


def _add_badge(badge: str, title: Content) -> Content:
    return Content.assemble((f" {badge} ", f"bold reverse {ACCENT}"), " ", title)


def _format_lesson_title(playlist: Playlist, lesson: Lesson, state: SessionState) -> Content:
    position = playlist.describe_position(lesson)
    return Content.assemble(plain(state.text(lesson.title)), (f" · {position}" if position else "", QUIET))


def build_page(slide: Slide, remark: str, *, with_correction: bool) -> list[Widget]:
    """Return the parts of a slide's page, with an optional remark below the title of a step."""
    step = slide.step
    match slide.content:
        case "title":
            return _build_title(slide.playlist, slide.state)
        case "question":
            assert isinstance(step.kind, QuestionStep)
            return [*build_text(slide.playlist, step, slide.state, remark), AudienceQuestion(step.kind, slide.state)]
        case "result":
            return _build_result(slide, with_correction=with_correction)
        case "waiting":
            return _build_waiting_page(slide)
        case "recap":
            return _build_recap_page(slide)
        case "end":
            credit = plain(slide.playlist.course.definition.credit, QUIET)
            return [Static(Content.styled("Thank you", f"bold {ACCENT}"), classes="head"), Static(credit)]
        case _:
            return build_text(slide.playlist, step, slide.state, remark, with_correction=with_correction)


def build_text(
    playlist: Playlist, step: Step, state: SessionState, remark: str = "", *, with_correction: bool = False
) -> list[Widget]:
    """Return the text of a step before its command, with an optional remark below its title.

    Only the first page of a lesson is headed by the lesson's title. On the others, the bottom line has it.
    """
    lesson = playlist.course.lesson_of(step.id)
    parts: list[Widget] = []
    if playlist.begins_lesson(step):
        style = f"bold {ACCENT}" if get_caption(step) else "bold"
        parts.append(Static(_format_lesson_title(playlist, lesson, state).stylize(style), classes="head"))
    title = plain(state.text(step.title), f"bold {ACCENT}")
    if not get_caption(step):
        parts.append(Static(_add_badge("EXERCISE", title) if step.kind.exercise else title, classes="head"))
    if remark:
        parts.append(Static(plain(remark, QUIET), classes="head"))
    for text in playlist.list_texts(step):
        parts += build_text_parts(state.text(text))
    if step.widget:
        parts.append(create_projected_widget(step.widget))
    if isinstance(step.kind, EstimateStep):
        parts.append(Static(paragraph(state.text(step.kind.text)).stylize("bold"), classes="asked"))
    if with_correction and isinstance(step.kind, ReadStep) and step.correction:
        parts.append(_build_correction(step, state))
    if step.kind.exercise:
        goals = [GoalStatus(state.text(goal.text), reached=False) for goal in list_goals(step, StepStatus())]
        parts.append(Static(render_goals(goals) or plain("Solve this yourself.", QUIET)))
    return parts


def _build_result(slide: Slide, *, with_correction: bool) -> list[Widget]:
    """Return what a step has measured or printed, the audience's guesses about that, and a short explanation."""
    step = slide.step
    state = slide.state
    course = slide.playlist.course
    capture = slide.capture()
    measurement = capture.measurement
    guesses = [Static(format_guess(guess, state.text), classes="head") for guess in measurement.guesses]
    parts: list[Widget] = [Static(format_step_title(step, state), classes="head")]
    if measurement.figures:
        parts += [FiguresView(measurement.figures), *guesses, *_build_output(state, step, capture)]
    else:
        has_run = any(command.step == step.id for command in slide.status.player.commands)
        if not has_run and (caption := get_caption(step)):
            # It was done already, so this is its only page.
            parts.append(LessonText(state.text(caption)))
        parts += _build_commands(state, step, capture)
        parts += guesses or _build_goals(state, step, capture)
    if not has_explanation_page(course, step, with_correction=with_correction):
        parts += _build_explanation_text(step, state)
    return parts


def build_explanation(slide: Slide, *, with_correction: bool) -> list[Widget]:
    """Return the file or output of a step with its long explanation and its correction."""
    step = slide.step
    state = slide.state
    title = Static(format_step_title(step, state), classes="head")
    capture = slide.capture()
    parts = [
        title,
        *_build_file(state, step, capture),
        *_build_output(state, step, capture),
        *_build_explanation_text(step, state),
    ]
    if with_correction and step.correction:
        parts.append(_build_correction(step, state))
    return parts


def _build_explanation_text(step: Step, state: SessionState) -> list[Widget]:
    after = split_text(step).after
    return [LessonText(state.text(after))] if after.strip() else []


def _build_commands(state: SessionState, step: Step, capture: PageCapture) -> list[Widget]:
    """Return the commands of a step, each with its output below it."""
    command = capture.command
    texts = split_commands(command.text)
    file = _build_file(state, step, capture)
    if capture.is_left_out:
        remark = Static(plain(LEFT_OUT, f"bold {WARN}"))
        return [remark, *(file or [_build_command(command, texts, has_output=False)])]
    output = _build_output(state, step, capture)
    if file or not is_typed(step):
        return [*file, *output]
    is_excerpt = bool(step.mark) and changes_cluster(step)
    if not output or is_excerpt or len(texts) == 1 or len(capture.transcript) != len(texts):
        return [_build_command(command, texts, has_output=bool(output)), *output]
    search_terms = find_search_terms(state.course.lesson_of(step.id), step, state.text)
    parts: list[Widget] = []
    for text, entry in zip(texts, capture.transcript, strict=True):
        parts.append(_build_command(command, [text], has_output=True))
        if printed := entry.output.strip("\n"):
            parts.append(ExplainedOutput(printed.split("\n")[-MAX_OUTPUT_LINES:], search_terms, is_wide=True))
    for part in parts[:-1]:
        part.add_class("-continued")
    parts[-1].add_class("head")
    return parts


def _build_file(state: SessionState, step: Step, capture: PageCapture) -> list[Widget]:
    file = build_shown_file(state.course, step, capture.command, needs_commands=capture.is_left_out)
    return [] if file is None else [FileView(file)]


def _build_command(command: StepCommand, texts: Sequence[str], *, has_output: bool) -> Widget:
    parts = []
    for text in texts:
        lines = text.splitlines()
        parts.append(f"{lines[0]} …" if len(lines) > MAX_REPEATED_COMMAND_LINES else text)
    view = CommandView(classes="" if has_output else "head")
    view.show(command, parts=parts)
    return view


def _build_goals(state: SessionState, step: Step, capture: PageCapture) -> list[Widget]:
    if capture.goals:
        return [Static(render_goals(capture.goals), classes="goals")]
    if not step.checks:
        return []
    checks = ChecksView()
    checks.add_class("goals")
    checks.show(state.statuses[step.id], expected=len(step.checks), brief=state.hides_checks(step))
    return [checks]


def _build_output(state: SessionState, step: Step, capture: PageCapture) -> list[Widget]:
    course = state.course
    printed = "\n".join(capture.run.buffer.lines[-MAX_OUTPUT_LINES:]).strip("\n") if capture.run is not None else ""
    # A silent command prints nothing, but its shell may print the number of a job.
    if step.silent or not printed.strip():
        return []
    lines = printed.split("\n")
    search_terms = find_search_terms(course.lesson_of(step.id), step, state.text)
    marked = sorted({mention.line for mention in search_terms.find(lines) if mention.is_marked})
    if marked and changes_cluster(step):
        # The rest describes the cluster before or during the change, and would contradict the map.
        lines = [lines[number] for number in marked]
    return [ExplainedOutput(lines, search_terms, is_wide=not has_figures(course, step))]


def _build_title(playlist: Playlist, state: SessionState) -> list[Widget]:
    """Return the title page: the lessons and the credits, and the URL of the audience's web page if it is served."""
    page = build_title_page(playlist, state.text)
    address = state.page_address
    texts: list[Widget] = [
        Static(plain(page.title, f"bold {ACCENT}"), classes="head"),
        Static(Content("\n").join(plain(f"• {title}") for title in page.lessons), classes="head lessons"),
        Static(plain("\n".join(page.credits), QUIET)),
    ]
    columns: list[Widget] = [Vertical(*texts)]
    if address and not is_local_url(address):
        columns.append(Static(render_qr_code(address), classes="code"))
    parts: list[Widget] = [HorizontalGroup(*columns, classes="title-page")]
    if address:
        label = "On this machine only: " if is_local_url(address) else "Follow and vote: "
        parts.append(Static(Content.assemble(label, plain(address, f"bold {ACCENT}")), classes="asked"))
    return parts


def _build_waiting_page(slide: Slide) -> list[Widget]:
    """Return the page that is shown while the lab is prepared for a lesson, and after that has failed."""
    title = _format_lesson_title(slide.playlist, slide.awaited_lesson, slide.session.state)
    head = Static(title.stylize(f"bold {ACCENT}"), classes="head")
    if slide.phase == "unprepared":
        return [head, Static(plain("The cluster is not ready yet.", QUIET))]
    message = Static(plain(describe_repair(slide.status) or "Preparing the cluster…"))
    return [head, message, TaskProgressBar(), StableStatic("", classes="wait")]


def build_lesson_end(slide: Slide) -> list[Widget]:
    """Return the answers to predictions whose experiment failed or was skipped, and the lesson's conclusion."""
    state = slide.state
    parts: list[Widget] = []
    for asked in list_untested_questions(slide.position, slide.step):
        guess = build_answer(asked, slide.status.votes_by_step.get(asked.id, ()))
        parts.append(Static(format_guess(guess, state.text), classes="head"))
    if (conclusion := read_conclusion(state, slide.lesson)) is not None:
        parts.append(VerticalGroup(ConclusionView(conclusion), classes="conclusion"))
    return parts


def _build_recap_page(slide: Slide) -> list[Widget]:
    """Return the current page of the recap."""
    title = format_title(slide.position.recap_page, len(slide.recap))
    parts: list[Widget] = [Static(plain(title, f"bold {ACCENT}"), classes="head")]
    for rule in slide.rules:
        text = Content.assemble(plain(rule.lesson, "bold"), "\n", paragraph(remove_emphasis(rule.text)))
        parts.append(Static(text, classes="head"))
    return parts


def _build_correction(step: Step, state: SessionState) -> Static:
    head = ("The tutorial is wrong here\n", f"bold {WARN}")
    return Static(Content.assemble(head, paragraph(state.text(step.correction))), classes="correction")
