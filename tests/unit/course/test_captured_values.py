"""Setup steps, captured values, failures that span several steps, and lessons that gain steps."""

import pytest

from pghalab.course.captured_values import fill_params, find_values
from pghalab.course.handout.journal_handout import to_handout
from pghalab.course.journal.export import select_entries
from pghalab.course.journal.runbook import to_markdown
from pghalab.course.parsing.course_folder import parse_course
from pghalab.course.parsing.lint import lint
from pghalab.course.progress.course_progress import lesson_state
from pghalab.course.progress.progress import Progress
from pghalab.course.running.reporting import SilentReporter, run_step, run_steps
from tests.support.course.preparation import prepare
from tests.support.fake_lab.backend import runner_on
from tests.support.fake_lab.setup_step_lesson import LESSON, play_on
from tests.support.fake_lab.sources import FakeSources
from tests.support.virtual_time import on_virtual_clock


def load(folder, text=LESSON):
    (folder / "lessons").mkdir(exist_ok=True)
    (folder / "lessons/course.yaml").write_text("id: builtin\ntitle: Staged\n")
    (folder / "lessons/01-staged.md").write_text(text)
    return parse_course(folder / "lessons")


@pytest.fixture
def open_runner(tmp_path, lab):
    play_on(lab)
    return lambda: runner_on(lab, FakeSources(), tmp_path / "state", load(tmp_path))


async def run(runner, step):
    return await run_step(runner, runner.course.step(step), SilentReporter())


async def test_later_step_runs_with_the_value_also_after_a_restart(open_runner, lab):
    assert (await run(open_runner(), "choose")).ok
    assert (await run(open_runner(), "start")).ok
    assert "start etcd on pgha2" in lab.nodes["pgha2"].ran


async def test_unknown_value_names_its_step(open_runner):
    report = await run(open_runner(), "start")
    assert (
        not report.ok and "the old member is not known yet: the step “Choose a victim” provides it" in report.run.reason
    )


async def test_goto_runs_a_step_that_only_prints_if_it_keeps_a_value(open_runner):
    runner = open_runner()
    assert (await prepare(runner, "solve"))[:2] == (True, ["choose", "start"])
    assert runner.values == {"old_member": "pgha2"}


async def test_goto_leaves_out_no_output_that_only_the_failure_gives(tmp_path, lab):
    play_on(lab)
    look = "id: look\nkind: command\nnode: pgha1\ncommand: choose\nchecks:\n  - output: {contains: [it is]}"
    course = load(tmp_path, LESSON.replace("## Look\n", f"## Look\n\n```yaml step\n{look}\n```\n"))
    runner = runner_on(lab, FakeSources(), tmp_path / "state", course)
    assert (await prepare(runner, "solve"))[1] == ["choose", "start", "look"]


async def test_snapshot_brings_its_values_back(open_runner, lab):
    runner = open_runner()
    await run(runner, "choose")
    saved = runner.tracker.get_position()
    runner.tracker.reset(["choose"])
    assert runner.values == {}
    play_on(lab, "pgha3")
    await run(runner, "choose")
    runner.tracker.reset_to(saved)
    assert runner.values == {"old_member": "pgha2"}


@pytest.mark.parametrize("text", ["$(reboot)", "a; b", "-rf", "[x](y)", "`x`", "a'b", "x" * 81])
def test_value_of_a_node_cannot_become_a_command_or_markup(tmp_path, text):
    assert find_values(load(tmp_path).step("choose"), f"it is {text}") == {}


def test_value_is_one_word_of_a_command():
    filled = fill_params({"command": "date -d {{at}}", "contains": ["{{at}}"]}, {"at": "2026-01-02 03:04"})
    assert filled == {"command": "date -d '2026-01-02 03:04'", "contains": ["2026-01-02 03:04"]}


async def test_failed_check_has_the_words_of_its_lesson(open_runner, lab):
    runner = open_runner()
    await run(runner, "choose")
    lab.nodes["pgha2"].script = None
    assert (await run(runner, "start")).run.reason == "pgha2 has no etcd."


async def test_preparation_keeps_a_failure_that_the_lesson_needs(open_runner, monkeypatch):
    runner = open_runner()
    await prepare(runner, "solve")
    monkeypatch.setattr(runner, "start_services", None)
    assert await prepare(runner, "solve") == (True, [], [])


async def test_lesson_starts_again_if_its_failure_is_gone(open_runner, lab):
    runner = open_runner()
    await prepare(runner, "solve")
    lab.nodes["pgha2"].processes.clear()
    play_on(lab, "pgha3")
    ready, ran, lines = await prepare(runner, "solve")
    assert (ready, ran) == (True, ["clean", "choose", "start"]) and "starts again" in lines[0]
    assert runner.values == {"old_member": "pgha3"}


@pytest.mark.parametrize(
    ("left_at", "repeated"), [("solve", ["choose", "start"]), ("clean", [])], ids=["in its failure", "after it"]
)
async def test_lesson_that_is_left_in_its_failure_starts_again(open_runner, tmp_path, left_at, repeated):
    await prepare(open_runner(), left_at)
    (tmp_path / "lessons/02-other.md").write_text("---\nid: other\ntitle: Other\nminutes: 1\n---\n## Read\n")
    runner = open_runner()
    assert (await prepare(runner, "other"))[:2] == (True, ["clean"])
    assert (await prepare(runner, "solve"))[:2] == (True, repeated)


async def test_interrupted_run_continues_after_its_failure_is_gone(open_runner, lab):
    await prepare(open_runner(), "solve")
    lab.nodes["pgha2"].processes.clear()
    runner = open_runner()
    await run_steps(runner, runner.course.steps, SilentReporter(), [])
    assert lab.nodes["pgha2"].ran.count("start etcd on pgha2") == 2
    assert all(runner.statuses[step].done for step in ("choose", "start", "solve", "clean"))


async def test_setup_step_is_in_neither_runbook_nor_handout(open_runner):
    runner = open_runner()
    await prepare(runner, "choose")
    for step in ("choose", "start"):
        await run(runner, step)
    export = select_entries("pgha", runner.names, runner.course, runner.journal, "")
    runbook = "".join(to_markdown(export))
    handout = "".join(to_handout(export))
    for text in (runbook, handout):
        assert "start etcd on pgha2" in text and "choose a victim" not in text
    assert "it is pgha2" in handout and "The victim is pgha2." in handout


@pytest.mark.parametrize(("done", "label"), [(("start", "clean"), "done, 1 new"), (("start",), "4 of 6 done")])
def test_lesson_stays_finished_when_it_gains_steps(open_runner, tmp_path, done, label):
    old = Progress.load(tmp_path / "state/progress.json")
    for step in ("staged-begin", "staged-look", "staged-the-end", *done):
        old.mark_done(step)
    old.save()
    runner = open_runner()
    skipped = {step.id for step in runner.course.steps if runner.progress.record(step.id).skipped}
    assert lesson_state(runner.course.lessons[0], runner.statuses.states, skipped)[1] == label


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("'it is (.+)'", "'it is .+'", "needs one group"),
        ("'it is (.+)'", "'it was (.+)'", "finds no value"),
        ("old_member: ", "leader: ", "the name `leader` is in use"),
        ("etcd on {{old_member}}", "etcd on {{old_membre}}", "did you mean `{{old_member}}`"),
        ("needed_until: solve", "needed_until: choose", "no later step `choose`"),
        ("end: clean\n", "", "needs `end`"),
    ],
)
def test_lint_finds_mistakes(tmp_path, old, new, message):
    assert message not in str(lint(load(tmp_path)))
    assert any(message in problem.message for problem in lint(load(tmp_path, LESSON.replace(old, new))))


async def test_failure_that_cannot_be_checked_is_kept_and_reported(open_runner, lab):
    runner = open_runner()
    await prepare(runner, "solve")
    lab.nodes["pgha2"].link = "down"
    lab.nodes["pgha2"].link_reason = "it does not answer"
    _, ran, (*_, line) = await prepare(runner, "solve")
    assert not ran and line.startswith("Cannot tell whether the lesson can continue") and "cannot be checked" in line


@on_virtual_clock
async def test_lesson_starts_again_if_its_effect_is_gone_once_the_node_is_restarted(tmp_path, lab):
    play_on(lab)
    text = LESSON.replace("drill: true\n", "").replace("end: clean", "end: clean\nbegins_with: nodes")
    runner = runner_on(lab, FakeSources(), tmp_path / "state", load(tmp_path, text))
    await prepare(runner, "solve")
    node = lab.nodes["pgha2"]
    node.link = "down"
    node.link_reason = "it does not answer"
    node.processes = {}
    assert (await prepare(runner, "solve"))[:2] == (True, ["clean", "choose", "start"])
