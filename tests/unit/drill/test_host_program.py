"""Run real programs on this machine."""

from __future__ import annotations

import asyncio
import json
from dataclasses import replace

import pytest

from pghalab.drill import process_tree
from pghalab.drill.host_program import RECORD_NAME, HostProgram, end_leftover
from pghalab.drill.models import ConnectionTarget, Socket
from pghalab.drill.output_file import OutputFile
from pghalab.drill.program_spec import ProgramSpec
from pghalab.lab.host import environment, paths
from pghalab.lab.host.process import started
from pghalab.lab.types import LabError

pytestmark = pytest.mark.linux_only("programs that a drill runs on the host")
TARGET = ConnectionTarget(("127.0.0.1",), 5432, "shop", "app", "Xk29fjq81LmZ")


@pytest.fixture
async def start(tmp_path, monkeypatch):
    """Return a function that starts a shell script and waits for its first output."""
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(process_tree, "STOP_SECONDS", 0.1)
    programs = []

    async def start_script(script, target=TARGET):
        program = HostProgram(
            ProgramSpec(command=("bash", "-c", script)), "drill", "127.0.0.1", OutputFile(tmp_path / "output")
        )
        programs.append(program)
        await program.start(target, "test")
        await poll(program.read_output)
        return program

    yield start_script
    for program in programs:
        await program.stop()


async def poll(fetch):
    async with asyncio.timeout(30):
        while not (value := await fetch()):
            await asyncio.sleep(0.01)
    return value


async def list_running(program):
    """Return the running processes among those whose IDs the program has printed."""
    return [pid for pid in (await program.read_output())[0].split() if started(int(pid)) not in ("", "gone")]


async def test_ended_program_has_its_status_and_output(start, monkeypatch):
    monkeypatch.setattr(environment, "_removed", {"PGAPPNAME": "mine", "PGSERVICE": "production"})
    program = await start('cat; echo "$PGAPPNAME$PGSERVICE {password}" >&2; exit 3')
    assert await poll(program.fetch_exit_status) == 3
    await program.stop()
    assert await program.read_output() == ["mine (removed)"]


async def test_restart_continues_the_output(start, tmp_path):
    program = await start("echo {password}; exit 3")
    await poll(program.fetch_exit_status)
    await program.restart()
    await poll(program.fetch_exit_status)
    await program.stop()
    assert (
        tmp_path / "output"
    ).read_text() == "--- pghalab: test ---\n(removed)\n--- pghalab: restart ---\n(removed)\n"


async def test_description_has_the_loaded_libraries(start):
    assert "/libc" in await (await start("echo ready; read -t 300 <> <(:)")).describe()


async def test_program_gets_sigterm_first(start, monkeypatch):
    monkeypatch.setattr(process_tree, "STOP_SECONDS", 30)
    program = await start("echo $$; exec sleep 300")
    assert await program.fetch_exit_status() is None
    await program.stop()
    assert await program.fetch_exit_status() == 143


async def test_stop_ends_daemons_and_children_that_ignore_sigterm(start):
    daemon = "$(setsid sleep 300 >/dev/null & echo $!)"
    program = await start(f"trap '' TERM; env -i sleep 300 & echo $! {daemon}; exit 1")
    await poll(program.fetch_exit_status)
    assert len(await list_running(program)) == 2
    await program.stop()
    assert await list_running(program) == []
    assert not (paths.lab_folder("drill") / RECORD_NAME).exists()


async def test_sockets_are_those_of_the_program_and_its_children(start):
    accepted = []
    async with await asyncio.start_server(lambda _, writer: accepted.append(writer), "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        _, own = await asyncio.open_connection("127.0.0.1", port)
        script = "(exec 3<>/dev/tcp/{host}/{port}; echo connected; sleep 300) & wait"
        sockets = await (await start(script, replace(TARGET, port=port))).list_sockets()
        for writer in (own, *accepted):
            writer.close()
    assert sockets == [
        Socket("127.0.0.1", connecting=False, unsent=0, keepalive=None, local_port=sockets[0].local_port)
    ]


async def test_leftover_is_ended(start):
    program = await start("sleep 300 & echo $$ $!; wait")
    await end_leftover("drill")
    assert await list_running(program) == []


@pytest.mark.parametrize("change", [{"started": 1, "marker": "other"}, {"machine": "before the reboot"}, {"pid": "x"}])
async def test_other_process_with_the_recorded_id_is_left_alone(start, change):
    program = await start("echo $$; exec sleep 300")
    record = paths.lab_folder("drill") / RECORD_NAME
    record.write_text(json.dumps(json.loads(record.read_text()) | change))
    await end_leftover("drill")
    assert await program.fetch_exit_status() is None
    assert not record.exists()


async def test_start_error_names_no_arguments(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    spec = ProgramSpec(command=(str(tmp_path), "{password}"))
    with pytest.raises(LabError, match="Cannot start") as raised:
        await HostProgram(spec, "drill", "", OutputFile(tmp_path / "output")).start(TARGET, "test")
    assert TARGET.password not in str(raised.value)
