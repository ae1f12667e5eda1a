"""The page of lesson 41's test."""

from pghalab.course.parsing.discovery import LESSONS_FOLDER
from pghalab.image.node_programs.acceptance.result import Finding, Outcome, Requirement, format_result
from pghalab.lab.types import CommandResult, Output
from tests.support.fake_lab.files import put_file
from tests.support.ui.console import Console, at_step, painted, until

EVENTS = "".join(f"{second:3} s  Something happens.\n" for second in range(10))


async def test_results_stay_in_view_and_hints_leave(folder):
    console = Console(folder, lessons=LESSONS_FOLDER)
    for node in console.lab.nodes.values():
        put_file(node, "/pgha/.swap", "in place: own")

    def print_result(outcome):
        findings = dict.fromkeys(Requirement, Finding(Outcome.PASSED, "measured"))
        text = f"{EVENTS}{format_result(findings | {Requirement.NEXT_LEADER: Finding(outcome, 'measured')})}\n"
        status = int(outcome is not Outcome.PASSED)
        console.lab.nodes["pgha4"].script = lambda *_: [Output("stdout", text), CommandResult("exited", status, 0.1)]

    def shows_results():
        return all(requirement.value in painted(console) for requirement in Requirement)

    async with console.app.run_test(size=(80, 24)) as pilot:
        screen = await at_step(console, pilot, "alone-test")
        session = console.app.session
        console.runner.tracker.mark_done("alone-begin")
        assert session.get_shell_location(screen.step) == ("pgha1", "postgres")
        print_result(Outcome.FAILED)
        await pilot.press("h", "r")
        await until(pilot, lambda: "Not every requirement" in painted(console) and shows_results())

        print_result(Outcome.PASSED)
        await pilot.press("r")
        await until(pilot, lambda: session.state.is_done("alone-test") and shows_results())
        assert not screen.step_view.query_one(".hints").display
        await pilot.press("h")
        await until(pilot, lambda: "Hint 2 of 3" in painted(console))
