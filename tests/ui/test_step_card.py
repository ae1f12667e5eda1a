"""The card of a step: its command, and its output."""

import pytest
from textual.app import App

from pghalab.course.progress.step_status import StepStatus
from pghalab.course.steps import StepCardSpec
from pghalab.session.live_run import LiveRun
from pghalab.session.step_command import StepCommand
from pghalab.widgets.output import OutputView
from pghalab.widgets.step_card import StepCard

PSQL = StepCommand("postgres@pgha1", "psql")


class CardApp(App):
    def __init__(self, command):
        super().__init__()
        self.card, self.command = StepCard(StepCardSpec("command", editable=True, copyable=True)), command

    def compose(self):
        yield self.card

    def on_mount(self):
        self.card.show_command(self.command)


@pytest.mark.parametrize(
    ("command", "lines"),
    [
        (PSQL, ["postgres@pgha1 $ psql"]),
        (
            StepCommand("root on every node", "for i in 1 2; do\n  echo 'a long text in quotes'\ndone\n"),
            ["root on every node # for i in 1 2; do", "  echo 'a long text in quotes'", "done"],
        ),
        (
            StepCommand("root@pgha1", "etcdctl --endpoints=pgha1:2379 endpoint status"),
            ["root@pgha1 # etcdctl --endpoints=pgha1:2379", "endpoint status"],
        ),
    ],
)
async def test_card_shows_the_command_unchanged(command, lines):
    app = CardApp(command)
    async with app.run_test(size=(48, 20)) as pilot:
        await pilot.pause()
        line = app.query_one(".command")
        assert [line.render_line(row).text.rstrip() for row in range(line.size.height)] == lines


async def test_card_can_be_emptied_while_its_output_is_laid_out():
    """The user leaves a step that is still printing."""
    app, run = CardApp(PSQL), LiveRun("one")
    async with app.run_test() as pilot:
        run.buffer.feed("two\n")
        app.card.show(run, may_run=True, busy=True, status=StepStatus())
        assert app.query_one(OutputView).text == "two"
        await app.card.remove_children()
        await pilot.pause()
