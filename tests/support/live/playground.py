"""A playground on a real cluster, and witnesses that ask its servers without pghalab's own readers."""

import asyncio
import re
from contextlib import asynccontextmanager

from pghalab.play.nodes import get_client, list_servers, run_command
from pghalab.play.playground import Playground
from tests.support.live.course_lab import PGHALAB
from tests.support.waiting import until

MAX_SETTLING_SECONDS = 300
LOG_FOLDER = "/var/log/patroni"
"""pg_rewind would replace logs in the data directory with those of the leader."""


@asynccontextmanager
async def open_playground(lab):
    """Yield a healthy playground whose repairs have to succeed without the snapshot."""

    async def restore():
        raise AssertionError(playground.actions[-1].text)

    playground = Playground(lab, restore)
    for server in list_servers(lab):
        sql = f"""-c "alter system set log_directory = '{LOG_FOLDER}'" -c 'select pg_reload_conf()'"""
        await run_command(server, f"until psql {sql}; do sleep 1; done", user="postgres")
    async with asyncio.TaskGroup() as group:
        watching = group.create_task(playground.watch())
        try:
            await playground.open_shop()
            await until(lambda: playground.is_intact, MAX_SETTLING_SECONDS)
            yield playground
        except Exception:
            await print_evidence(playground)
            raise
        finally:
            watching.cancel()


def print_story(playground):
    for event in sorted([*playground.actions, *playground.cluster.events], key=lambda event: event.at):
        if event.at >= playground.story_since:
            print(f"{event.at - playground.story_since:5.0f} s {event.node} {event.text} {event.evidence}")


async def print_evidence(playground):
    print_story(playground)
    print(playground.experiment, playground.measuring_error, playground.pending_settings)
    for server in list_servers(playground.lab):
        command = (
            "grep -E '^[0-9]{4}-' /var/log/patroni/patroni.log | grep -v 'Lock owner' | tail -n 80 | cut -c 12-180"
        )
        print(server.name, (await server.run(command)).stdout, sep="\n")


async def list_promotions(lab):
    """Return the server that began each new timeline, from PostgreSQL's own logs, oldest first."""
    promotions = []
    for server in list_servers(lab):
        log = await run_command(server, f"sed -n '/selected new timeline ID/p' {LOG_FOLDER}/postgresql-*.log")
        promotions += [(line, server.name) for line in log.splitlines()]
    return [name for _, name in sorted(promotions)]


async def query(lab, server, sql):
    """Send a query from the shop's node."""
    command = f'timeout -s KILL 8 psql -AtXq -h {server} -c "{sql}"'
    return await get_client(lab).run(command, user="postgres")


async def list_writable(lab):
    """Return the servers that confirm a write."""
    names = [server.name for server in list_servers(lab)]
    sql = "insert into writes (writer, id) values ('witness', (random() * 1e15)::bigint)"
    answers = await asyncio.gather(*(query(lab, name, sql) for name in names))
    return [name for name, answer in zip(names, answers, strict=True) if answer.exit_status == 0]


async def list_confirmed(lab):
    """Return the numbers of the orders that the shop has noted."""
    notes = await run_command(get_client(lab), "cat ~postgres/writer/writer.rows")
    return {int(number) for number in re.findall(r"^(\d+) ", notes, re.MULTILINE)}


async def list_missing(lab, server):
    """Return the numbers of the confirmed orders that a server lacks."""
    confirmed = await list_confirmed(lab)
    stored = await query(lab, server, "select id from writes where writer = 'writer'")
    assert stored.exit_status == 0, stored.stderr
    return confirmed - set(map(int, stored.stdout.split()))


async def run_status(lab):
    """Return the exit status and the output of `pghalab status`."""
    process = await asyncio.create_subprocess_exec(
        *PGHALAB, "--lab", lab.name, "status", stdout=asyncio.subprocess.PIPE
    )
    output, _ = await process.communicate()
    return process.returncode, output.decode()
