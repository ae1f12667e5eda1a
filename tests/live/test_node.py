"""Commands and shells on real nodes: the image's sshd, sudo, end-run, ssh between nodes, and PostgreSQL."""

import asyncio
import shlex
import time

import pytest

from pghalab.lab.ssh.connection import ConnectionTimeouts
from pghalab.lab.types import CommandResult, Output
from tests.support.waiting import until


async def running(node, pattern):
    """The processes of a node whose command line is `pattern`."""
    return (await node.run(f"pgrep -xf '{pattern}' || true")).stdout.split()


async def wait_for_process(node, pattern, *, runs=True):
    async with asyncio.timeout(30):
        while bool(await running(node, pattern)) != runs:
            await asyncio.sleep(0.1)


@pytest.mark.nodes(2)
async def test_commands_and_shells_run_and_end_on_nodes(lab, engine):
    await lab.up()
    await _use_environment_of_the_user(lab)
    await _set_up_etcd_with_aliases(lab)
    await _end_cancelled_commands(lab)
    await _leave_background_processes(lab)
    await _cancel_queries(lab)
    await _open_shells(lab)
    await _notice_paused_node(lab, engine)


async def _use_environment_of_the_user(lab):
    node = next(iter(lab.nodes.values()))
    nodelist = lab.settings.nodelist
    root = await node.run('whoami; hostname; echo $NODELIST; [ -n "$PGHALAB_RUN" ] && echo marked')
    assert (root.stdout.splitlines(), root.stderr) == (["root", node.name, nodelist, "marked"], "")
    postgres = await node.run("whoami; echo $NODELIST; echo $PGDATA; cd && pwd", user="postgres")
    assert postgres.stdout.splitlines() == ["postgres", nodelist, "/pgdata/17/data", "/var/lib/postgresql"]
    assert postgres.stderr == ""
    assert (await node.run("""printf '%s|' "it's" '$x'; exit 3""", user="postgres")).exit_status == 3
    assert "persourcepenalties no" in (await node.run("sshd -T")).stdout.lower(), "consoles would be locked out"


async def _set_up_etcd_with_aliases(lab):
    node = next(iter(lab.nodes.values()))
    done = await node.run("/etcdSetup.sh -y -e && cat /pgha/config/etcd.yaml /pgha/config/patroniVars", user="postgres")
    assert done.exit_status == 0, done.stdout + done.stderr
    assert "name: etcd1" in done.stdout
    assert 'initial-cluster: "etcd1=http://etcd1:2380,etcd2=http://etcd2:2380"' in done.stdout
    assert 'ENDPOINTS="etcd1:2379,etcd2:2379"' in done.stdout


async def _end_cancelled_commands(lab):
    one, other = lab.nodes.values()
    here = "setsid sleep 47110 & (trap '' TERM; sleep 47111; sleep 47111) &"
    there = f'ssh {other.name} "setsid sleep 47113 & sleep 47114"'
    for user, command, processes in (
        ("root", f"{here} wait", [(one, 47110), (one, 47111)]),
        ("postgres", f"{here} {there}", [(one, 47110), (one, 47111), (other, 47113), (other, 47114)]),
    ):
        task = asyncio.create_task(read_all(one.stream(command, user=user)))
        for node, number in processes:
            await wait_for_process(node, f"sleep {number}")
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert [await running(node, f"sleep {number}") for node, number in processes] == [[]] * len(processes)


async def read_all(stream):
    return [piece async for piece in stream]


async def _leave_background_processes(lab):
    node = next(iter(lab.nodes.values()))
    background = await node.run("nohup sleep 47116 > /tmp/log 2>&1 & echo $!", user="postgres")
    # This process keeps the output open, but the command ends.
    holding = await node.run("sleep 47117 & echo $!", user="postgres")
    events = [event async for event in node.stream("echo on; sleep 47118", user="postgres", timeout=1)]
    assert events[0] == Output("stdout", "on\n") and events[-1].how == "timeout"
    assert await running(node, "sleep 47118") == []
    assert await running(node, "sleep 47116") == background.stdout.split()
    assert await running(node, "sleep 47117") == holding.stdout.split()


async def _cancel_queries(lab):
    first, second = lab.nodes.values()
    await first.run(
        "echo 'host all all all trust' >> $PGDATA/pg_hba.conf; /usr/pgsql-17/bin/pg_ctl -w -l /tmp/log start "
        "-o '-c listen_addresses=*'",
        user="postgres",
        timeout=60,
    )
    count = "select count(*) from pg_stat_activity where query like 'select pg_sleep%' and state = 'active'"

    async def active():
        return (await first.run(f'psql -Atc "{count}"', user="postgres")).stdout.strip()

    query = "psql -c 'select 1' -c 'select pg_sleep(600)'"
    for node, command in (
        (second, f"ssh {first.name} {shlex.quote(query)}"),
        (second, f"{query} -h {first.name} -U postgres postgres"),
    ):
        events = node.stream(command, user="postgres")
        assert isinstance(await anext(events), Output)
        async with asyncio.timeout(30):
            while await active() != "1":
                await asyncio.sleep(0.1)
        await events.aclose()
        assert await active() == "0", command


async def _open_shells(lab):
    node = next(iter(lab.nodes.values()))
    shell = await node.shell("postgres", (101, 37))
    shown = bytearray()
    listening = asyncio.create_task(shell.listen(lambda data: shown.extend(data)))
    shell.write(b"stty size; echo $((6*7))$(whoami)$TERM[$NODELIST]$PWD; sleep 47121\n")
    await wait_for_process(node, "sleep 47121")
    # Lesson 7 teaches that only root's login sets NODELIST.
    await until(lambda: b"42postgresxterm-256color[]/var/lib/postgresql" in shown)
    assert b"37 101" in shown
    await shell.close()
    await listening
    await wait_for_process(node, "sleep 47121", runs=False)

    shell = await node.shell("root", (200, 24))
    shown = bytearray()
    shell.write(b"""sudo -E -u postgres /bin/bash -lc 'echo "$(whoami)[$NODELIST]$PGDATA"'; exit 6\n""")
    await shell.listen(lambda data: shown.extend(data))
    assert f"postgres[{lab.settings.nodelist}]/pgdata/17/data".encode() in shown
    assert await shell.wait() == 6
    await shell.close()


async def _notice_paused_node(lab, engine):
    node = next(iter(lab.nodes.values()))
    events = node.stream("echo on; sleep 47119", user="postgres")
    assert await anext(events) == Output("stdout", "on\n")
    tunnel = await node.tunnel(22)
    engine.pause_container(node.name)
    began = time.monotonic()
    try:
        last = [event async for event in events][-1]
        noticed = time.monotonic() - began
        await until(lambda: node.link == "down")
    finally:
        engine.api.unpause(node.name)
    assert isinstance(last, CommandResult) and last.how == "lost"
    assert noticed <= 6 + ConnectionTimeouts().keepalive
    await until(lambda: node.link == "up")
    reader, writer = await asyncio.open_unix_connection(tunnel.socket)
    assert (await reader.readline()).startswith(b"SSH-2.0-OpenSSH")
    writer.close()
    await wait_for_process(node, "sleep 47119", runs=False)
