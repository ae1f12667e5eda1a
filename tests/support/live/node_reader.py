"""A reader who follows a lesson on a lab."""

from pghalab.course.running.run_options import RunOptions
from tests.support.live.cluster import wait_on_node
from tests.support.live.lesson_text import read_block

PATRONI_FILE = "/pgha/config/patroni.yaml"


class Reader:
    """Follows a lesson on a lab. Nodes and commands have the names of the lessons."""

    def __init__(self, runner):
        self.runner = runner

    def read(self, step, word):
        return read_block(self.runner.course.step(step), word)

    def read_commands(self, *steps):
        return [self.runner.course.step(step).kind.target.command for step in steps]

    def read_recipe(self, name):
        """Return the command of each step of a recipe."""
        return self.read_commands(*self.runner.course.definition.recipes[name])

    async def attempt(self, step):
        """Run a step, and return its last event."""
        events = [event async for event in self.runner.run(step, RunOptions(again=True))]
        return events[-1]

    async def take(self, *steps):
        for step in steps:
            ended = await self.attempt(step)
            assert ended.outcome == "done", ended

    async def run(self, name, commands, stdin=None):
        """Run commands that all have to succeed, and return their output."""
        adapt = self.runner.names.adapt_command
        commands = adapt(commands)
        stdin = stdin and adapt(stdin)
        done = await self._find_node(name).run(f"set -e\n{commands}", user="postgres", stdin=stdin, timeout=180)
        assert done.exit_status == 0, f"{name}: {commands}\n{done.stdout}{done.stderr}"
        return done.stdout.strip()

    async def wait(self, name, condition):
        # A timeout does not name its condition.
        print(f"{name}: waiting for {condition}")
        await wait_on_node(self._find_node(name), self.runner.names.adapt_command(condition), 180)

    def _find_node(self, name):
        return self.runner.lab.nodes[self.runner.names.adapt_text(name)]
