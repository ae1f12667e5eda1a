"""Lint a course: find the errors that parsing alone does not detect, such as unknown checks and broken references.

Words in backticks, such as `keeps`, are mostly keys in a lesson file; see docs/reference/course-format.md.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Container, Iterator, Sequence
from difflib import get_close_matches

from pghalab.course.asides import has_paragraph
from pghalab.course.captured_values import find_values
from pghalab.course.checks import CHECKS
from pghalab.course.checks.base import find_param_errors
from pghalab.course.definition import BUILTIN, FILE_NAME, CourseDefinition, Route, to_local_id
from pghalab.course.diagnostics import MISTAKES
from pghalab.course.diagnostics.course_defined import to_checks
from pghalab.course.estimates import find_repeated_estimate, parse_measurement
from pghalab.course.models import LESSON_RANGE, CheckSpec, Course, Lesson, Problem, Step
from pghalab.course.name_suggestions import suggest, suggest_node
from pghalab.course.node_files import FOLDER, MAX_TOTAL_BYTES, list_node_files
from pghalab.course.output_diff.compare import parse_lines
from pghalab.course.output_diff.rules import NONE, MatchRule, MatchRules, mask_values
from pghalab.course.parsing.answer_lint import check_answers
from pghalab.course.parsing.by_heart_lint import check_by_heart
from pghalab.course.parsing.cascading_errors import are_ids_known, are_lesson_ids_known, is_cascading_error
from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.course.parsing.file_edit_lint import check_file_change
from pghalab.course.parsing.lesson_file import find_key_line
from pghalab.course.parsing.nights import load_nights
from pghalab.course.parsing.page_lint import check_pages
from pghalab.course.parsing.reference_lint import check_references
from pghalab.course.parsing.script_detection import find_script_parts
from pghalab.course.parsing.titles import read_titles
from pghalab.course.patterns import PatternError, check_pattern
from pghalab.course.step_lookup import find_lesson_or_step, find_measuring_steps
from pghalab.course.steps import EVERY_NODE, CommandStep, EstimateStep, LabStep, QuestionStep, is_page
from pghalab.course.templating import MEMBER_PLACEHOLDERS, PLACEHOLDERS, LabNames, find_placeholders, list_lesson_nodes
from pghalab.lab.host.junk_files import is_junk_file
from pghalab.lab.types import LabError

MAX_COMMAND_SECONDS = 1800.0
"""The largest `timeout` that a step may set."""
MAX_CHECK_SECONDS = 600.0
LONG_LESSON = 6
NOTED_STEPS = 3
"""A lesson with at least `LONG_LESSON` steps needs presenter's notes in at least `NOTED_STEPS` of them."""
ASKED = "Asked: "
"""The start of a paragraph in the notes with a question that audiences often ask, and its answer."""
LAST_BUILDING_LESSON = 13
_WHOLE_CLUSTER_LESSONS = ("looking-back", "alone")
"""The lessons after the build that stop, start or build the whole cluster."""
_ETCD_MEMBERS = 5
_WAITS_FOR_ALL = re.compile(r"(?:^|[;&|])[ \t]*wait[ \t]*(?:$|[;&|])", re.MULTILINE)
_IN_CHECKS = ("node", "address")
"""Placeholders that a check fills in itself, for each node."""


def lint(course: Course) -> list[Problem]:
    """Return all errors of a course, sorted by file and line."""
    problems = list(course.problems)
    definition = course.definition
    problems += (
        Problem(definition.path, line, definition.to_author_names(message))
        for line, message in _check_course_diagnoses(definition)
    )
    lesson_ids_known = are_lesson_ids_known(course)
    ids_known = are_ids_known(course)
    if ids_known:
        problems += _check_definition_references(course)
    problems += _check_route_nights(course)
    problems += _check_node_files(course)
    problems += check_by_heart(course)
    problems += check_answers(course)
    problems += check_references(course)
    ids = {step.id for step in course.steps}
    order: dict[str, int] = {}
    for number, step in enumerate(course.steps):
        # In a draft, a later step may have the same id.
        order.setdefault(step.id, number)
    lessons = [lesson.id for lesson in course.lessons]
    aliases: dict[str, str] = {}
    for number, lesson in enumerate(course.lessons):
        if lesson not in course.own_lessons:
            continue
        messages = [
            *find_blocking_errors(lesson, course.definition),
            *_check_needs(lesson, lessons[:number], lessons, definition, ids_known=lesson_ids_known),
            *_check_order(lesson, order, ids_known=ids_known),
        ]
        messages += [*_check_aliases(lesson, ids, aliases), *_check_estimates(lesson)]
        messages += [*_check_answered_by(lesson), *_check_paragraph_keys(lesson)]
        messages += _check_captured_values(lesson, course)
        if ids_known and not any(other.has_unread_steps for other in course.lessons):
            messages += _check_repeats(lesson, course)
        messages += _check_precondition(lesson, definition)
        for step in lesson.steps:
            messages += [(step.line, message) for message in _check_output(step)]
            if _WAITS_FOR_ALL.search(step.kind.target.command):
                fault = (
                    "also waits for servers that earlier steps started in the same shell: name the process, `wait $!`"
                )
                messages.append((step.line_of("command"), f"`wait` {fault}"))
        if lesson.path.parent == LESSONS_FOLDER:
            messages += _find_missing_goals(lesson)
            messages += check_pages(lesson)
        # Other authors decide themselves whether their lessons are presented.
        if course.definition.id == BUILTIN:
            messages += _check_notes(lesson)
            messages += _check_plain_commands(lesson)
            messages += [(step.line, message) for step in lesson.steps for message in check_file_change(step)]
        for line, message in messages:
            if not is_cascading_error(lesson, line, message):
                problems.append(Problem(lesson.path, line, definition.to_author_names(message)))
    return sorted(problems, key=lambda problem: (str(problem.path), problem.line))


def _check_precondition(lesson: Lesson, definition: CourseDefinition) -> Iterator[tuple[int, str]]:
    """Check that the course has enough nodes for the lesson's precondition, `begins_with`."""
    if lesson.begins_with not in (None, "image", "nodes", "etcd-config") and definition.nodes < _ETCD_MEMBERS:
        problem = f"needs {_ETCD_MEMBERS} etcd members, but the course has `nodes: {definition.nodes}`"
        yield 1, f"`begins_with: {lesson.begins_with}` {problem}: use `begins_with: nodes`, or more nodes"


def _list_route_names(course: Course, route: Route) -> Iterator[str]:
    """Yield the names of lessons in a route. Of a range that has lessons, yield its two ends."""
    for name in filter(None, (*route.lessons, route.then)):
        ends = LESSON_RANGE.fullmatch(name)
        if ends is not None and name != route.then and course.find_route_entry(name):
            yield from ends.groups()
        else:
            yield name


def _check_definition_references(course: Course) -> Iterator[Problem]:
    """Report unknown lessons and steps in the definition of the course."""
    definition = course.definition
    places = {
        "routes": [name for route in definition.routes.values() for name in _list_route_names(course, route)],
        "questions": [*definition.questions.values()],
        "index": [*definition.index],
    }
    for key, names in places.items():
        for name in names:
            try:
                find_lesson_or_step(course, name)
            except LabError as error:
                yield Problem(definition.path, definition.lines.get(key, 1), f"`{key}`: {error}")
    steps = find_measuring_steps(course)
    for failure in definition.failures:
        expect = steps[failure].expect if failure in steps else ""
        if failure.outage and parse_measurement(failure.outage, expect) is None:
            message = f"`failures`: `outage` finds no number in the `expect` of a step `{failure.measured_by}`"
            yield Problem(definition.path, definition.lines.get("failures", 1), message)
        elif not failure.outage and not re.search("longest gap|lost rows", expect):
            message = f"`failures`: `{failure.measured_by}` is not a step that prints the lines of `writer report`"
            yield Problem(definition.path, definition.lines.get("failures", 1), message)
    step_ids = {step.id for lesson in course.lessons for step in lesson.steps}
    for recipe, recipe_steps in definition.recipes.items():
        for name in recipe_steps:
            if course.get_full_id(name) not in step_ids:
                message = f"the recipe `{recipe}`: the course has no step `{name}`"
                yield Problem(definition.path, definition.lines.get("recipes", 1), message)


def _check_route_nights(course: Course) -> Iterator[Problem]:
    """Report routes (named selections of lessons) that end with an unknown night (on-call exercise)."""
    definition = course.definition
    named = {name: route.night for name, route in definition.routes.items() if route.night}
    nights = load_nights(course) if named else {}
    for name, night in named.items():
        if night not in nights:
            message = f"the route `{name}`: the course has no night `{night}`{suggest(night, nights)}"
            yield Problem(definition.path, definition.lines.get("routes", 1), message)


def find_blocking_errors(lesson: Lesson, definition: CourseDefinition) -> Iterator[tuple[int, str]]:
    """Yield the line and message of each problem that makes a single lesson unusable."""
    nodes = list_lesson_nodes(definition.nodes)
    if not lesson.credit and "credit" not in definition.unread_keys:
        or_for_all = "" if definition.id == BUILTIN else f"; or set it for all lessons, in {FILE_NAME}"
        yield 1, f"the front matter needs `credit` with the source of the lesson's text{or_for_all}"
    if lesson.own_cluster and not lesson.end:
        yield 1, "`own_cluster` needs `end`, to bring the course's cluster back"
    for finding in (*lesson.marks, *lesson.still_broken):
        yield from ((finding.check.line, message) for message in _check_spec(finding.check, nodes))
    values: list[str] = []
    for number, step in enumerate(lesson.steps):
        values += step.keeps
        yield from _check_step(step, nodes, values)
        later_ids = [later.id for later in lesson.steps[number + 1 :]]
        if step.needed_until and step.needed_until not in later_ids and not lesson.has_unread_steps:
            yield step.line_of("needed_until"), f"`needed_until`: the lesson has no later step `{step.needed_until}`"
        if not step.page and is_page(step):
            yield step.line_of("page"), "`page: false` needs a step of `kind: lab` without text"
        if step.needed_until and not lesson.end:
            yield step.line_of("needed_until"), "`needed_until` needs `end` in the front matter, to start again"


def may_use_ssh(lesson: Lesson) -> bool:
    """Return whether a lesson's commands may use `ssh` and a loop, because it acts on the whole cluster."""
    return 1 <= lesson.number <= LAST_BUILDING_LESSON or lesson.id in _WHOLE_CLUSTER_LESSONS


def _check_plain_commands(lesson: Lesson) -> Iterator[tuple[int, str]]:
    """Check that the commands which the learner sees are single commands as a DBA would type them, not scripts."""
    allows_ssh = may_use_ssh(lesson)
    for step in lesson.steps:
        command = step.kind.target.command
        parts = list(find_script_parts(command, is_solution=step.kind.exercise, allows_ssh=allows_ssh))
        if parts and not step.kind.is_setup:
            fix = "move the setup into a step of `kind: lab`, and let checks wait"
            yield step.line_of("command"), f"the command of `{step.id}` is a script ({'; '.join(parts)}): {fix}"
        if re.search(r"\|\s*grep\b.*\bSuccess", command) and not step.kind.is_setup:
            fix = "remove it, and highlight the line with `mark`"
            yield step.line_of("command"), f"`| grep Success` in `{step.id}` hides the reason for a failure: {fix}"


def _check_captured_values(lesson: Lesson, course: Course) -> Iterator[tuple[int, str]]:
    """Check that each value which a step captures (`keeps`) has a unique name, and is found in the expected output."""
    for step in lesson.steps:
        line = step.line_of("keeps")
        if step.keeps and not _may_read_output(step):
            yield line, f"step `{step.id}` needs an `output` check, because only then its output is saved"
        for name, pattern in step.keeps.items():
            if name in (*PLACEHOLDERS, *_IN_CHECKS) or course.capturing_steps[name] is not step:
                yield line, f"`keeps`: the name `{name}` is in use; choose another one"
            try:
                check_pattern(pattern)
            except PatternError as error:
                yield line, f"`keeps`: the pattern of `{name}` cannot be used: {error}"
                continue
            if re.compile(pattern).groups != 1:
                yield line, f"`keeps`: the pattern of `{name}` needs one group, which finds the value"
            elif step.expect and name not in find_values(step, step.expect):
                yield line, f"`keeps`: the pattern of `{name}` finds no value in the expected output"


def _may_read_output(step: Step) -> bool:
    return step.reads_output or "checks" in step.unread_keys


def _check_answered_by(lesson: Lesson) -> Iterator[tuple[int, str]]:
    if lesson.has_unread_steps:
        return
    for at, step in enumerate(lesson.steps):
        if not isinstance(step.kind, QuestionStep) or not step.kind.answered_by:
            continue
        results = [later.id for later in lesson.steps[at:] if later.kind.acts and later in lesson.pages]
        if step.kind.answered_by not in results:
            fault = f"the lesson has no later page `{step.kind.answered_by}` that runs something"
            yield step.line_of("answered_by"), f"`answered_by`: {fault}"


def _check_paragraph_keys(lesson: Lesson) -> Iterator[tuple[int, str]]:
    for step in lesson.steps:
        for key, beginnings in (("asides", step.asides), ("console_only", step.console_only)):
            for words in beginnings:
                if not has_paragraph(step, words):
                    yield step.line_of(key), f"`{key}`: no paragraph of the step begins with “{words}”"


def _check_repeats(lesson: Lesson, course: Course) -> Iterator[tuple[int, str]]:
    for step in lesson.steps:
        if isinstance(step.kind, QuestionStep) and step.kind.repeats and not find_repeated_estimate(course, step):
            yield step.line_of("repeats"), f"`repeats`: the course has no estimate `{step.kind.repeats}`"


def _check_estimates(lesson: Lesson) -> Iterator[tuple[int, str]]:
    """Check that a later step measures each number that the learner is asked to estimate.

    Without a measured value, the lesson is still usable.
    """
    if lesson.has_unread_steps:
        return
    for number, step in enumerate(lesson.steps):
        if isinstance(step.kind, EstimateStep):
            for message in _check_estimate(step.kind, lesson.steps[number + 1 :]):
                yield step.line, f"step `{step.id}`: {message}"


def _check_estimate(estimate: EstimateStep, later: Sequence[Step]) -> Iterator[str]:
    measuring = next((step for step in later if step.id == estimate.measured_by), None)
    if measuring is None:
        yield f"`measured_by`: the lesson has no later step `{estimate.measured_by}`"
    elif not _may_read_output(measuring):
        yield f"step `{measuring.id}` needs an `output` check, because only then its output is saved"
    try:
        check_pattern(estimate.pattern)
    except PatternError as error:
        yield f"`pattern` cannot be used: {error}"
        return
    if re.compile(estimate.pattern).groups != 1:
        yield "`pattern` needs one group, which finds the value"
    elif measuring is not None and measuring.expect and parse_measurement(estimate.pattern, measuring.expect) is None:
        yield f"`pattern` finds no number in the expected output of `{measuring.id}`"


def _check_node_files(course: Course) -> Iterator[Problem]:
    """Report the course's files that are meant for the nodes, but would not be copied there.

    Symbolic links are never copied, and no file is copied if their total size exceeds `MAX_TOTAL_BYTES`.
    """
    folder = course.definition.path.parent
    for path in (folder / FOLDER, *(folder / FOLDER).rglob("*")):
        if path.is_symlink() and not is_junk_file(path):
            yield Problem(path, 1, "is a link, which is not copied to nodes: replace it with the file")
    size = sum(path.stat().st_size for path in list_node_files(folder).values())
    if size > MAX_TOTAL_BYTES:
        yield Problem(
            folder / FOLDER, 1, f"has {size / 1e6:.1f} MB, but at most {MAX_TOTAL_BYTES / 1e6:g} MB are copied to nodes"
        )


def _check_needs(
    lesson: Lesson, before: list[str], lessons: list[str], definition: CourseDefinition, *, ids_known: bool
) -> Iterator[tuple[int, str]]:
    for need in lesson.needs:
        if need in before:
            continue
        if need in lessons:
            fault = "must come before this one"
        elif not ids_known:
            continue
        elif to_local_id(need) not in _list_builtin_lessons(lesson):
            fault = f"does not exist{_suggest_id(need, before)}"
        elif definition.extends:
            fault = "is hidden by `hide`"
        else:
            fault = f"is a built-in one: add `extends: {BUILTIN}` to {FILE_NAME}"
        yield find_key_line(lesson.path, "needs"), f"`needs`: lesson `{need}` {fault}"


def _suggest_id(name: str, ids: Collection[str]) -> str:
    """Return the end of a message about an unknown id, which suggests a similar one of `ids`.

    The suggestion is spelled as in the lesson files, without the prefix that pghalab adds to an id.
    """
    return suggest(to_local_id(name), map(to_local_id, ids))


def _list_builtin_lessons(lesson: Lesson) -> list[str]:
    """Return the ids of the built-in lessons, unless the lesson is one of them."""
    if lesson.path.parent == LESSONS_FOLDER:
        return []
    return [builtin.id for builtin in read_titles(LESSONS_FOLDER).lessons]


def _check_order(lesson: Lesson, order: dict[str, int], *, ids_known: bool) -> Iterator[tuple[int, str]]:
    step_ids = [step.id for step in lesson.steps]
    for step in lesson.steps:
        for need in step.needs:
            if order.get(need, len(order)) >= order[step.id] and (need in order or ids_known):
                fault = "must come before this one" if need in order else f"does not exist{_suggest_id(need, step_ids)}"
                yield step.line, f"`needs`: step `{need}` {fault}"


def _check_aliases(lesson: Lesson, ids: Container[str], taken: dict[str, str]) -> Iterator[tuple[int, str]]:
    """Check that aliases, the ids that a step had in earlier releases, are unique.

    `taken` maps the aliases of earlier lessons to their steps, and is updated.
    """
    for step in lesson.steps:
        for alias in step.aliases:
            if alias in ids:
                yield step.line, f"`aliases`: `{alias}` is the id of a step"
            elif alias in taken:
                yield step.line, f"`aliases`: `{alias}` is already an alias of step `{taken[alias]}`"
            taken.setdefault(alias, step.id)


def _check_notes(lesson: Lesson) -> Iterator[tuple[int, str]]:
    """Check that the presenter's notes cover the lesson's first step, enough other steps, and a common question."""
    if "notes" in lesson.unread_step_keys:
        return
    noted = [step for step in lesson.steps if step.notes]
    first = lesson.steps[0]
    if not first.notes:
        yield first.line, f"step `{first.id}` needs `notes`, because it opens the lesson"
    if len(lesson.steps) >= LONG_LESSON and len(noted) < NOTED_STEPS:
        yield (
            1,
            f"a lesson with {LONG_LESSON} or more steps needs `notes` in at least {NOTED_STEPS}; found {len(noted)}",
        )
    if noted and not any(line.startswith(ASKED) for step in noted for line in step.notes.splitlines()):
        yield (
            noted[0].line,
            f"the lesson's `notes` need a paragraph that starts with `{ASKED.strip()}` and answers a common question",
        )


def _find_missing_goals(lesson: Lesson) -> Iterator[tuple[int, str]]:
    """Report steps without a `goal`, the author's label for their checks. The learner would see generated labels."""
    for step in lesson.steps:
        if step.checks and not step.has_goals and "checks" not in step.unread_keys:
            yield step.line_of("checks"), f"step `{step.id}` needs a `goal`: a sentence that is true when it is done"


def _check_output(step: Step) -> Iterator[str]:
    """Check a step's expected output, `expect`, and the keys that depend on it: `silent`, `mark` and `match`.

    These problems do not keep the lesson from running.
    """
    if "expect" in step.unread_keys:
        return
    if step.kind.target.command and not step.expect and not step.silent:
        yield f"step `{step.id}` needs `expect` (`pghalab lint --record` writes it) or `silent: true`"
    if step.expect and step.silent:
        yield f"step `{step.id}` has both `expect` and `silent`"
    for text in step.mark:
        if text not in step.expect:
            yield f"step `{step.id}`: `mark`: the expected output does not contain `{text}`"
    if step.match != NONE and not step.expect:
        yield f"step `{step.id}` has `match` but no `expect`"
    else:
        yield from (f"step `{step.id}`: {message}" for message in find_unused_rules(step.expect, step.match))


def find_unused_rules(expected: str, rules: MatchRules) -> list[str]:
    """Return a message for each `match` rule that applies to no line, column or value of the expected output.

    Such a rule controls how a part of the actual output is compared with the expected output.
    """
    lines = expected.split("\n")
    columns = {column for line in parse_lines(lines) for column in line.columns}
    return [words for rule in rules.all if (words := _explain_unused(rule, lines, columns))]


def _explain_unused(rule: MatchRule, lines: list[str], columns: set[str]) -> str:
    if rule.column:
        return "" if rule.column in columns else f"`match`: no table has the column `{rule.column}`"
    if rule.kind == "free":
        # It can allow a line that only some runs print.
        return ""
    covered = [line for line in lines if rule.text in line]
    if not covered:
        return f"`match`: no line contains `{rule.text}`"
    types = {kind for line in covered for kind, _ in mask_values(line, rule.types, LabNames()).values}
    missing = sorted(rule.types - types)
    where = f" in lines with `{rule.text}`" if rule.text else ""
    return f"`match`: no value{where} has the type `{missing[0]}`" if missing else ""


def _check_course_diagnoses(definition: CourseDefinition) -> Iterator[tuple[int, str]]:
    """Check the course's own diagnoses, its detectors for mistakes: each needs an unused name and valid checks."""
    for name, spec in definition.diagnoses.items():
        if name in MISTAKES:
            yield spec.line, f"`diagnoses`: pghalab has a diagnosis `{name}` already; choose another name"
        for check in to_checks(spec):
            for message in _check_spec(check, list_lesson_nodes(definition.nodes)):
                yield spec.line, f"the diagnosis `{name}`: {message}"


def _check_step(step: Step, nodes: Sequence[str], values: Sequence[str]) -> Iterator[tuple[int, str]]:
    """Yield a step's problems. `values` are the names that it and the earlier steps of its lesson capture (`keeps`)."""
    for message in step.kind.find_problems(step):
        yield step.line, message
    for node in step.kind.starts_patroni_on:
        if node not in nodes:
            yield step.line, f"`starts`: unknown node `{node}`"
    if step.kind.timeout > MAX_COMMAND_SECONDS:
        yield step.line, f"`timeout` must be at most {MAX_COMMAND_SECONDS:g} s; found {step.kind.timeout:g}"
    target = step.kind.target
    if target.node and target.node not in (*nodes, EVERY_NODE) and find_placeholders(target.node) <= {"auth_method"}:
        names = (*nodes, EVERY_NODE, *(f"{{{{{name}}}}}" for name in (*MEMBER_PLACEHOLDERS, *values)))
        yield step.line_of("node"), f"unknown node `{target.node}`{suggest_node(target.node, names)}"
    if isinstance(step.kind, LabStep) and step.kind.shell not in ("", *nodes):
        yield step.line_of("shell"), f"unknown node `{step.kind.shell}`{suggest_node(step.kind.shell, nodes)}"
    if bool(step.correction) != bool(step.errata):
        yield step.line, "`correction` and `errata` must be used together"
    if bool(step.guard) != bool(step.guard_reason):
        yield step.line, "`guard` and `guard_reason` must be used together"
    for key, word, similar in find_misspelt_placeholders(step, (*PLACEHOLDERS, *values)):
        yield step.line_of(key), f"unknown placeholder `{{{{{word}}}}}`; did you mean `{{{{{similar}}}}}`?"
    for spec in step.guard:
        if not spec.otherwise:
            yield spec.line, f"the guard `{spec.name}` needs `otherwise`: what the user can do if it fails"
    for condition in step.only_if:
        if step.unread_keys & {"kind", "command"}:
            break
        if not isinstance(step.kind, CommandStep):
            yield condition.check.line, f"`only_if` is not allowed in a step of kind {step.kind.name}"
        elif condition.words not in target.command:
            yield condition.check.line, f"`only_if`: no command of the step contains `{condition.words}`"
    for spec in (*step.checks, *step.guard, *(condition.check for condition in step.only_if)):
        for message in _check_spec(spec, nodes, values):
            yield spec.line, message


def find_misspelt_placeholders(step: Step, placeholders: Sequence[str]) -> Iterator[tuple[str, str, str]]:
    """Yield the key, the name and the known name of each placeholder that is spelled almost like a known one."""
    target = step.kind.target
    texts = {
        "title": step.title,
        "node": target.node,
        "command": target.command,
        "expect": step.expect,
        "notes": step.notes,
        "hints": "\n".join(step.hints),
        "prose": step.prose + step.after,
    }
    for key, text in texts.items():
        for word in sorted(find_placeholders(text) - set(placeholders)):
            if similar := get_close_matches(word, placeholders):
                yield key, word, similar[0]


def _check_spec(spec: CheckSpec, nodes: Sequence[str], values: Sequence[str] = ()) -> Iterator[str]:
    kind = CHECKS.get(spec.name)
    if kind is None:
        yield f"unknown check `{spec.name}`{suggest(spec.name, sorted(CHECKS))}"
        return
    for message in find_param_errors(spec.params, kind, (*nodes, *(f"{{{{{name}}}}}" for name in values))):
        yield f"check `{spec.name}`: {message}"
    if spec.within > MAX_CHECK_SECONDS:
        yield f"check `{spec.name}`: `within` must be at most {MAX_CHECK_SECONDS:g} s; found {spec.within:g}"
    for word in sorted(find_placeholders(spec.goal) - {"auth_method", *values}):
        if word in MEMBER_PLACEHOLDERS:
            yield f"`goal` must not contain `{{{{{word}}}}}`, which changes while the step runs; use a kept value"
        else:
            yield f"`goal`: unknown placeholder `{{{{{word}}}}}`{suggest(word, values)}"
    placeholders = (*_IN_CHECKS, *values)
    # A wrong placeholder for a node is reported as an unknown node.
    node_params = {name for name, param in kind.params.items() if param.nodes}
    others = {name: value for name, value in spec.params.items() if name not in node_params}
    for word in sorted(find_placeholders(repr(others)) - set(placeholders)):
        yield f"check `{spec.name}`: unknown placeholder `{{{{{word}}}}}`; known are {', '.join(placeholders)}"
    lacks_words = "matches" in kind.params and "matches" in spec.params and "words" not in spec.params
    lacks_pattern = spec.name == "output" and "words" in spec.params and "matches" not in spec.params
    if lacks_words or lacks_pattern:
        yield f"check `{spec.name}`: `matches` and `words` must be used together; `words` describes the pattern"
    pattern = spec.params.get("matches")
    if isinstance(pattern, str):
        try:
            check_pattern(pattern)
        except PatternError as error:
            yield f"check `{spec.name}`: `matches` cannot be used: {error}"
