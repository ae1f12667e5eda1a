"""The lock of a lab: the file lock in the state folder, the volume lock on the engine, and the lock for changes."""

import asyncio
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

from pghalab.lab import doctor, lab_lock
from pghalab.lab.deploy import lifecycle
from pghalab.lab.docker.client import Engine
from pghalab.lab.host import process
from pghalab.lab.host.paths import state_dir
from pghalab.lab.host.process import ProcessIdentity, this_process
from pghalab.lab.lab_lock import COURSE, LabLock, fetch_controller
from pghalab.lab.settings import default_settings
from pghalab.lab.types import LabError
from tests.support.fake_lab.engine import FakeDocker
from tests.support.paths import ROOT
from tests.support.reported import collect_text
from tests.support.waiting import until

HOLD = """
import sys
from pghalab.lab.lab_lock import LabLock
print(LabLock("pgha").acquire(), flush=True)
sys.stdin.read()
"""


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))


@pytest.fixture
def docker(monkeypatch):
    made = FakeDocker()
    monkeypatch.setattr(Engine, "connect", classmethod(lambda cls: made.engine()))
    return made


@pytest.fixture
def use_folder(tmp_path, monkeypatch):
    """Continue as a program with another state folder, such as that of another user."""
    return lambda name: monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / name))


@pytest.fixture
def lock_as(docker):
    """Create the volume lock of another process."""

    def lock(identity, right="driver", lab="pgha"):
        labels = {lab_lock.LOCK_LABEL: f"{lab}/{right}", lab_lock.HOLDER_LABEL: identity.to_json()}
        docker.create_volume(f"pghalab.{lab}.{right}.{len(docker.vols)}", labels=labels)

    return lock


def ended_process():
    child = subprocess.Popen([sys.executable, "-c", ""])
    child.wait()
    return ProcessIdentity(child.pid, "", 1.0, "has it open", "1", process.machine(), "")


def remote_process():
    return ProcessIdentity(77, "", 1.0, "creates its nodes", "1", "another boot 7", "far")


def test_ended_process_is_not_alive_even_if_its_id_is_reused():
    here = this_process("looks")
    assert here.is_alive and here.is_this_process
    assert not ProcessIdentity(here.pid, "", 1.0, started="another", machine=here.machine).is_alive
    assert not ended_process().is_alive
    assert remote_process().is_alive and "far" in str(remote_process())


@pytest.mark.linux_only("/proc")
def test_zombie_is_not_alive():
    with subprocess.Popen([sys.executable, "-c", ""]) as child:
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        assert not ProcessIdentity(child.pid, "", 1.0, machine=process.machine()).is_alive


# The file lock


def test_controlling_process_is_named_until_it_is_killed():
    other = subprocess.Popen([sys.executable, "-c", HOLD], stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=ROOT)
    try:
        assert other.stdout.readline() == b"None\n"
        lock = LabLock("pgha")
        assert lock.acquire().pid == lock.holder().pid == other.pid
        assert LabLock("demo").acquire() is None
    finally:
        other.kill()
        other.communicate()
    assert lock.holder() is None
    assert lock.acquire() is None


def test_holder_does_not_lock_or_write(tmp_path):
    reader = LabLock("pgha")
    lock = LabLock("pgha")
    assert reader.holder() is None
    assert not (tmp_path / "state").exists()
    assert lock.acquire() is None and lock.acquire() is None
    assert (state_dir("pgha") / "driver.lock").stat().st_mode & 0o777 == 0o600
    assert reader.holder() == lock.holder()
    lock.release()
    assert reader.holder() is None


def test_lock_can_be_taken_while_others_read_its_holder():
    reader = lab_lock._FileLock("pgha")
    stop = threading.Event()

    def read():
        while not stop.is_set():
            reader.holder()

    thread = threading.Thread(target=read)
    thread.start()
    try:
        for _ in range(300):
            lock = lab_lock._FileLock("pgha")
            assert lock.acquire("x") is None
            lock.release()
    finally:
        stop.set()
        thread.join()


@pytest.mark.parametrize("content", ["", "{", "[" * 9_000, '{"pid": 1e400}', '{"pid": 1, "tty": 2, "since": 3}'])
def test_holder_with_unreadable_identity_still_holds_the_lock(content):
    lock = LabLock("pgha")
    assert lock.acquire() is None
    (state_dir("pgha") / "driver.lock").write_text(content)
    assert isinstance(LabLock("pgha").holder(), ProcessIdentity)
    lock.release()


def test_pipe_in_place_of_the_lock_file_is_an_error():
    os.mkfifo(state_dir("pgha") / "driver.lock")
    for ask in (LabLock("pgha").holder, LabLock("pgha").acquire):
        with pytest.raises(LabError, match="not a regular file"):
            ask()


def test_child_process_does_not_inherit_the_lock():
    lock = LabLock("pgha")
    assert lock.acquire() is None
    child = subprocess.Popen(["cat"], stdin=subprocess.PIPE, close_fds=False)
    try:
        lock.release()
        assert LabLock("pgha").acquire() is None
    finally:
        child.communicate()


# The volume lock


def test_program_with_another_state_folder_sees_who_controls_the_lab(docker, use_folder):
    use_folder("one")
    first = LabLock("pgha", doing="has it open")
    assert first.acquire() is None
    use_folder("two")
    second = LabLock("pgha")
    assert second.holder().is_this_process and second.holder().doing == "has it open"
    assert second.acquire().pid == os.getpid()
    with pytest.raises(LabError, match=f"process {os.getpid()}") as caught, LabLock("pgha"):
        pass
    assert caught.value.what.startswith("Another console controls the lab")
    first.release()
    assert docker.vols == {}
    assert second.holder() is None and second.acquire() is None


def test_control_is_taken_on_an_engine_that_starts_later(docker, use_folder, monkeypatch):
    use_folder("one")
    early = LabLock("pgha")
    with monkeypatch.context() as patched:
        patched.setattr(docker, "engine", lambda: (_ for _ in ()).throw(LabError("No engine.", kind="no-engine")))
        assert early.acquire_on_engine() is None
    use_folder("two")
    other = LabLock("pgha")
    assert other.acquire_on_engine() is True
    use_folder("one")
    assert early.acquire_on_engine() is False and early.holder() is not None
    other.release()
    assert early.acquire_on_engine() is True


def test_lock_of_an_ended_process_is_ignored_and_removed(docker, lock_as):
    lock_as(ended_process())
    lock = LabLock("pgha")
    assert len(docker.vols) == 1 and lock.holder() is None
    assert lock.acquire() is None
    assert len(docker.vols) == 1 and lock.holder().is_this_process


async def test_removing_the_data_removes_the_locks_of_ended_processes_only(docker, lock_as):
    ended = ended_process()
    lock_as(ended)
    lock_as(ended, "change")
    lock_as(ended, lab="b")
    lock_as(remote_process())
    output = []
    await lifecycle.down(docker.engine(), default_settings("pgha"), collect_text(output), volumes=False)
    assert len(docker.vols) == 4
    await lifecycle.down(docker.engine(), default_settings("pgha"), collect_text(output), volumes=True)
    assert sorted(name.rpartition(".")[0] for name in docker.vols) == ["pghalab.b.driver", "pghalab.pgha.driver"]


def test_one_of_many_simultaneous_processes_gets_the_lock(docker):
    locks = [lab_lock._VolumeLock("pgha", "driver") for _ in range(8)]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda lock: lock.acquire(docker, "x"), locks))
    assert sum(lock.held for lock in locks) <= 1
    for lock in locks:
        lock.release()
    lab_lock.remove_released_locks(docker)
    assert docker.vols == {}


@pytest.mark.parametrize("fails", ["release", "acquire"])
def test_volume_that_a_silent_engine_kept_does_not_lock_the_lab(docker, fails, monkeypatch):
    lock = lab_lock._VolumeLock("pgha", "change")
    if fails == "release":
        assert lock.acquire(docker, "x") is None
        lock.release()
        docker.gone = True
        with pytest.raises(OSError):
            lab_lock.remove_released_locks(docker)
    else:
        create = docker.create_volume

        def create_and_fail(*args, **kwargs):
            create(*args, **kwargs)
            raise OSError

        with monkeypatch.context() as patched, pytest.raises(OSError):
            patched.setattr(docker, "create_volume", create_and_fail)
            lock.acquire(docker, "x")
    docker.gone = False
    assert len(docker.vols) == 1
    assert lab_lock._VolumeLock("pgha", "change").acquire(docker, "y") is None
    assert len(docker.vols) == 1


# Restarts

EARLIER_BOOT = "0b5d1c6e-52f4-4a7c-9d0e-3f1a2b4c5d6e"
THIS_BOOT = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
UNLOCK = "docker volume rm $(docker volume ls -q -f label=pghalab.right=pgha/driver)"
LOCK_IN_ANOTHER_NAMESPACE = """
import json, sys
from pghalab.lab import lab_lock
from pghalab.lab.host import process
class Api:
    def volumes(self, filters): return {"Volumes": []}
    def create_volume(self, name, labels): print(json.dumps([name, labels]), flush=True)
process.machine = lambda: "pid:[1]"
lock = lab_lock._VolumeLock("pgha", sys.argv[1])
lock.acquire(Api(), "has it open")
sys.stdin.read()
"""


@contextlib.contextmanager
def holder_in_another_namespace(docker, right):
    """Run a process with this state folder that holds a volume lock, and kill it at the end."""
    command = [sys.executable, "-c", LOCK_IN_ANOTHER_NAMESPACE, right]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=ROOT) as holder:
        name, labels = json.loads(holder.stdout.readline())
        docker.create_volume(name, labels=labels)
        yield
        holder.kill()


async def change_lab(docker):
    with LabLock("pgha") as lock:
        async with lock.change(docker.engine(), "starts its nodes"):
            pass


@pytest.mark.parametrize("machine", ["{} pid:[4026531836]", "macbook.local {}"])
async def test_reboot_ends_the_locks_of_every_user_and_release(docker, lock_as, monkeypatch, machine):
    monkeypatch.setattr(process, "machine", lambda: machine.format(THIS_BOOT))
    before = replace(this_process("has it open"), machine=machine.format(EARLIER_BOOT))
    assert replace(before, host="far").is_alive
    lock_as(before)
    lock_as(before, "change")
    await change_lab(docker)
    assert docker.vols == {}


def test_other_wsl_distribution_with_this_host_name_keeps_its_lock(docker, lock_as, monkeypatch):
    monkeypatch.setattr(process, "machine", lambda: f"{THIS_BOOT} pid:[1]")
    lock_as(replace(this_process("has it open"), machine=f"{THIS_BOOT} pid:[2]"))
    assert LabLock("pgha").acquire().doing == "has it open"


@pytest.mark.parametrize("right", ["driver", "change"])
async def test_lock_from_another_namespace_ends_with_its_holder(docker, right, tmp_path):
    with holder_in_another_namespace(docker, right), pytest.raises(LabError, match="Another"):
        await change_lab(docker)
    await change_lab(docker)
    assert docker.vols == {}
    assert list((tmp_path / "state/locks").iterdir()) == []


def test_copy_of_the_state_folder_does_not_end_a_lock(docker, use_folder, tmp_path):
    with holder_in_another_namespace(docker, "driver"):
        shutil.copytree(tmp_path / "state", tmp_path / "copy")
        use_folder("copy")
        assert LabLock("pgha").acquire().doing == "has it open"


def test_lock_works_without_its_marker(docker, tmp_path):
    state_dir("pgha")
    (tmp_path / "state/locks").touch()
    with LabLock("pgha"):
        assert len(docker.vols) == 1
    assert docker.vols == {}


async def test_lock_that_cannot_be_checked_is_reported_with_its_fix(docker, lock_as):
    lock_as(replace(remote_process(), doing=lab_lock.NIGHT))
    with pytest.raises(LabError, match=re.escape(UNLOCK)):
        await change_lab(docker)
    with pytest.raises(LabError, match=re.escape(UNLOCK)):
        lab_lock.refuse_during_night("pgha")
    finding = await doctor.check_lab_lock(docker.engine(), "pgha")
    assert not finding.ok
    assert finding.command == UNLOCK
    output = []
    await lifecycle.down(docker.engine(), default_settings("pgha"), collect_text(output), volumes=True)
    assert UNLOCK in output[-1]


def test_removal_is_not_suggested_for_a_running_console(docker, monkeypatch):
    with LabLock("pgha"):
        monkeypatch.setattr(process, "machine", lambda: "pid:[1]")
        with pytest.raises(LabError) as caught, LabLock("pgha"):
            pass
    assert "volume rm" not in caught.value.fix


# Changes


async def test_change_waits_for_another_and_reports_it(docker):
    engine = docker.engine()
    inside = asyncio.Event()
    order = []
    output = []
    lock = LabLock("pgha")

    async def first():
        async with lock.change(engine, "creates its nodes"):
            inside.set()
            await until(lambda: output)
            order.append("first")

    task = asyncio.create_task(first())
    await inside.wait()
    # The same console changes the lab twice at once if it repairs the lab while the user starts a command.
    async with lock.change(engine, "removes it", collect_text(output)):
        order.append("second")
    await task
    assert order == ["first", "second"] and docker.vols == {}
    assert len(output) == 1 and "waiting for process" in output[0] and "creates its nodes" in output[0]


async def test_change_within_a_change_does_not_wait(docker):
    engine = docker.engine()
    lock = LabLock("pgha")

    async def inner():
        async with lock.change(engine, "stops its nodes"):
            assert len(docker.vols) == 1

    async with lock.change(engine, COURSE):
        await inner()
        await asyncio.create_task(inner())
        with pytest.raises(LabError) as caught:
            async with LabLock("pgha").change(engine, "removes it", force=True):
                pass
    assert caught.value.what.startswith("Another process is changing the lab")
    assert COURSE in caught.value.what and f"kill {os.getpid()}" in caught.value.fix
    assert docker.vols == {}


async def test_change_of_a_lab_that_another_console_controls_needs_force(docker, lock_as):
    engine = docker.engine()
    other = subprocess.Popen(["sleep", "60"])
    try:
        lock_as(ProcessIdentity(other.pid, "/dev/pts/9", 1.0, "x", process.started(other.pid), process.machine(), ""))
        assert (await fetch_controller(engine, "pgha")).pid == other.pid
        with pytest.raises(LabError, match=f"process {other.pid} on /dev/pts/9") as caught:
            async with LabLock("pgha").change(engine, "stops its nodes"):
                pass
        assert caught.value.what.startswith("Another console controls the lab")
        async with LabLock("pgha").change(engine, "stops its nodes", force=True):
            pass
    finally:
        other.kill()
        other.wait()
    async with LabLock("pgha").change(engine, "stops its nodes"):
        pass


async def test_change_does_not_wait_for_another_machine(docker, lock_as):
    lock_as(remote_process(), "change")
    output = []
    with pytest.raises(LabError, match=r"far.*creates its nodes") as caught:
        async with LabLock("pgha").change(docker.engine(), "stops its nodes", collect_text(output)):
            pass
    assert caught.value.what.startswith("Another process is changing the lab") and output == []
    assert "docker volume rm $(docker volume ls -q -f label=pghalab.right=pgha/change)" in caught.value.fix


async def test_cancelled_wait_leaves_no_lock(docker):
    engine = docker.engine()
    async with LabLock("pgha").change(engine, "creates its nodes"):
        waiting = asyncio.Event()
        task = asyncio.create_task(LabLock("pgha").change(engine, "x", lambda _: waiting.set()).__aenter__())
        await waiting.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        assert len(docker.vols) == 1


ON_A_FULL_DISK = """
import resource
from pghalab.lab.lab_lock import LabLock
lock = LabLock("pgha")
limits = resource.getrlimit(resource.RLIMIT_FSIZE)
resource.setrlimit(resource.RLIMIT_FSIZE, (0, limits[1]))
try:
    lock.acquire()
except OSError:
    resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    print(LabLock("pgha").acquire())
"""


def test_lock_that_cannot_be_written_stays_free():
    done = subprocess.run([sys.executable, "-c", ON_A_FULL_DISK], capture_output=True, text=True, cwd=ROOT)
    assert (done.stdout, done.stderr) == ("None\n", "")


def fail_with(error):
    def fail(*arguments, **options):
        raise error

    return fail


@pytest.mark.parametrize("failing", ["connect", "list"])
def test_error_of_the_engine_is_not_a_free_lock(docker, lock_as, failing):
    lock_as(remote_process())
    lock = LabLock("pgha")
    with pytest.MonkeyPatch.context() as patch:
        if failing == "connect":
            patch.setattr(Engine, "connect", fail_with(LabError("Too late.", kind="engine-timeout")))
        else:
            patch.setattr(docker, "volumes", fail_with(TimeoutError()))
        for ask in (lock.acquire, lock.holder):
            with pytest.raises(LabError, match="Cannot check whether another console controls the lab"):
                ask()
        assert lock.may_be_held()
        assert lock.acquire_on_engine() is False
    assert lock.holder().pid == remote_process().pid


def test_error_of_the_engine_does_not_prevent_a_release(docker):
    with pytest.MonkeyPatch.context() as patch, LabLock("pgha"):
        patch.setattr(docker, "remove_volume", fail_with(TimeoutError()))
    assert LabLock("pgha").holder() is None
