"""The card of a step: its command, and its output."""

import pytest
from textual.app import App
from textual.geometry import Offset
from textual.selection import Selection

from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import StepCardSpec
from pghalab.session.live_run import LiveRun
from pghalab.session.steps.step_command import StepCommand
from pghalab.widgets.lesson.output import OutputView
from pghalab.widgets.lesson.step_card import StepCard
from tests.support.ui.console import until

PSQL = StepCommand("postgres@pgha1", "psql")


class CardApp(App):
    def __init__(self, command):
        super().__init__()
        self.card = StepCard(StepCardSpec("command", editable=True, copyable=True))
        self.command = command

    def compose(self):
        yield self.card

    def on_mount(self):
        self.card.show_command(self.command)


@pytest.mark.parametrize(
    ("command", "lines"),
    [
        (PSQL, ["postgres@pgha1 $ psql"]),
        (
            StepCommand("postgres@<old_leader>", "ping <replica>", "<replica> is unknown: none streams"),
            ["postgres on the old leader $ ping a replica", "A replica is unknown: none streams."],
        ),
        (
            StepCommand("root on every node", "for i in 1 2; do\n  echo 'a long text in quotes'\ndone\n"),
            ["root on every node # for i in 1 2; do", "  echo 'a long text in quotes'", "done"],
        ),
        (
            StepCommand("root@pgha1", "etcdctl --endpoints=pgha1:2379 endpoint status"),
            ["root@pgha1 # etcdctl --endpoints=pgha1:2379", "↪ endpoint status"],
        ),
        (
            StepCommand("root@pgha1", "etcdctl --endpoints pgha1:2379,pgha2:2379,pgha3:2379,pgha5:2379 member list\nw"),
            [
                "root@pgha1 # etcdctl --endpoints pgha1:2379,",
                "↪ pgha2:2379,pgha3:2379,pgha5:2379 member",
                "↪ list",
                "w",
            ],
        ),
    ],
)
async def test_card_shows_the_command_unchanged(command, lines):
    app = CardApp(command)
    async with app.run_test(size=(48, 20)) as pilot:
        await pilot.pause()
        line = app.query_one(".command")
        assert [line.render_line(row).text.rstrip() for row in range(line.size.height)] == lines
        line.text_select_all()
        assert command.unknown or app.screen.get_selected_text().endswith(command.text.rstrip("\n"))


async def test_command_is_wrapped_again_and_selected_without_its_marks():
    app = CardApp(StepCommand("root@pgha1", "etcdctl --endpoints=pgha1:2379 endpoint status"))
    async with app.run_test(size=(80, 20)) as pilot:
        line = app.query_one(".command")
        await until(pilot, lambda: line.size.height == 1)
        await pilot.resize_terminal(48, 20)
        await until(pilot, lambda: line.size.height == 2 and line.render_line(1).text.startswith("↪ endpoint"))
        selection = Selection(Offset(21, 0), Offset(10, 1))
        assert line.get_selection(selection)[0] == "--endpoints=pgha1:2379 endpoint"


async def test_card_can_be_emptied_while_its_output_is_laid_out():
    """The user leaves a step that is still printing."""
    app = CardApp(PSQL)
    run = LiveRun("one")
    async with app.run_test() as pilot:
        run.buffer.feed("two\n")
        app.card.show(run, may_run=True, busy=True, status=StepStatus())
        assert app.query_one(OutputView).text == "two"
        await app.card.remove_children()
        await pilot.pause()
