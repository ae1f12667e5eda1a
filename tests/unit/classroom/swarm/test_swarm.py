"""A class on more than one machine, without Docker: two servers, and a swarm in memory."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import aiohttp
import pytest

from pghalab import cli
from pghalab.classroom.address import join_address
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.handouts import handouts_folder
from pghalab.classroom.models import Classroom, SwarmMachine, create_participant
from pghalab.classroom.service import ClassService
from pghalab.classroom.state import ClassState
from pghalab.classroom.store import load_classroom, save_classroom
from pghalab.classroom.swarm import global_service, machine_client, machines, swarm_service
from pghalab.classroom.swarm.global_service import SwarmNode
from pghalab.classroom.swarm.swarm_service import SwarmService
from pghalab.classroom.web_server import ClassServer
from pghalab.codec import to_json
from pghalab.commands import classroom as verb
from pghalab.course.journal import Journal
from pghalab.course.journal.journal import Answered
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.lab_lock import LOCK_LABEL
from pghalab.lab.types import LabError
from pghalab.presenter.audience.address import open_socket
from tests.support.course.shipped import shipped_course
from tests.support.fake_lab.class_labs import FakeLabs
from tests.support.waiting import until

pytestmark = pytest.mark.usefixtures("own_state")
OWN = "127.0.0.1"
OTHER = "127.0.0.2"
JOIN = "jjjjjjjj"
BOARD = "bbbbbbbb"
MACHINE = "mmmmmmmm"


@asynccontextmanager
async def serving(classroom, create):
    """Serve a class on one machine, with labs in memory."""
    consoles = ParticipantConsoles()
    service = create(classroom, shipped_course(), FakeLabs(), consoles, join_address(classroom))
    web = ClassServer(service, consoles)
    await service.open()
    await web.start(open_socket(classroom.listen, classroom.port))
    task = asyncio.create_task(service.run())
    try:
        yield service
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        await web.stop()


@pytest.fixture
def plan(monkeypatch):
    """The class of the first machine, and that of the other one with two more places."""
    monkeypatch.setattr(machine_client, "RETRY_SECONDS", 0.05)
    monkeypatch.setattr(ClassState, "save", lambda self: None)

    async def find_problem(engine, machine, port):
        return LabError(f"{machine.name} is down.")

    monkeypatch.setattr(swarm_service, "find_problem", find_problem)
    monkeypatch.setattr(swarm_service.Engine, "connect", lambda: SimpleNamespace(close=lambda: None))
    with open_socket(OWN, 0) as free:
        port = free.getsockname()[1]
    places = tuple(map(create_participant, (1, 2, 3)))
    other = SwarmMachine("id-two", "two", OTHER, places[1:])
    first = Classroom(places[:1], "etcd-start", port, OWN, JOIN, BOARD, machines=(other,), machine_code=MACHINE)
    return first, replace(first, participants=places[1:], machines=(), listen=OTHER)


@pytest.fixture
async def browser():
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as made:
        yield made


@pytest.mark.linux_only("the address 127.0.0.2")
async def test_first_machine_sends_participants_to_the_emptiest(plan, browser):
    first, second = plan
    base = f"http://{OWN}:{first.port}"
    async with serving(second, ClassService) as other, serving(first, SwarmService) as own:
        await until(lambda: own.build_board().ready == 3)
        await browser.get(f"{base}/{JOIN}/")
        joined = {}
        for name in ("Ada", "Ben", "Ada"):
            async with browser.post(f"{base}/{JOIN}/join", json={"name": name}) as answer:
                joined[name] = (await answer.json())["code"]
            await until(lambda: len(own.build_board().rows) == len(joined))
        assert [each.name for each in other.classroom.participants] == ["Ada", ""], "the same form takes one place"
        assert own.classroom.participants[0].name == "Ben"
        async with browser.get(f"{base}/{joined['Ada']}/") as page:
            assert str(page.url) == f"http://{OTHER}:{first.port}/{joined['Ada']}/" and page.status == 200
        async with browser.get(f"{base}/{joined['Ben']}/") as page:
            assert page.url.host == OWN
        async with browser.get(f"{base}/{BOARD}/watch?number=2") as page:
            assert str(page.url) == f"http://{OTHER}:{first.port}/board/watch?number=2" and page.status == 200

        assert {row.name: row.lab for row in own.build_board().rows} == {"Ada": "class-a2", "Ben": "class-a1"}
        assert (await own.run_command(BoardCommand("address", (2,)))).startswith(f"{base}/{joined['Ada']}/\n")
        answer = await own.run_command(BoardCommand("notice", text="Lunch"))
        assert answer == "The message was sent to 1 participant.\nThe message was sent to 1 participant."
        assert await own.run_command(BoardCommand("pause", (2,))) == "Pausing Ada."
        await until(lambda: next(row for row in own.build_board().rows if row.name == "Ada").paused)


@pytest.mark.linux_only("the address 127.0.0.2")
async def test_machine_without_connection_stays_on_the_board(plan):
    first, second = plan
    async with serving(first, SwarmService) as own:
        async with serving(second, ClassService):
            await until(lambda: own.build_board().ready == 3)
            assert (await own.join("Ada")).lab == "class-a2"
            await until(lambda: own.build_board().rows)
        await until(lambda: own.build_board().problem)
        board = own.build_board()
        assert board.problem == "two is down."
        assert [(row.name, row.activity) for row in board.rows] == [("Ada", "no connection to two")]
        assert board.free == 1
        assert (await own.join("Ada")).name == "Ada (2)"
        with pytest.raises(LabError, match="two does not answer"):
            await own.run_command(BoardCommand("pause", (2,)))


@pytest.mark.linux_only("the address 127.0.0.2")
async def test_machine_pages_need_their_own_code(plan, browser):
    _, second = plan
    async with serving(second, ClassService):
        await browser.get(f"http://{OTHER}:{second.port}/{BOARD}/")
        for code, expected in ((MACHINE, 200), ("board", 400), (JOIN, 404)):
            url = f"http://{OTHER}:{second.port}/{code}/order"
            async with browser.post(url, json={"action": "add", "text": "1"}) as answer:
                assert answer.status == expected


@pytest.fixture
def removed_labs(monkeypatch):
    """The labs that `class stop` has removed on the first machine, whose Swarm has no task left."""
    removed = []

    async def remove_labs(labs):
        removed.extend(labs)
        return []

    monkeypatch.setattr(verb, "remove_labs", remove_labs)
    monkeypatch.setattr(global_service, "read_tasks", AsyncMock(return_value={}))
    monkeypatch.setattr(global_service, "remove_service", AsyncMock())
    return removed


async def stop_class(*options):
    """Run `class stop` in a thread, so that the other machine can answer, and return its exit status."""
    return await asyncio.to_thread(cli.main, ["class", "stop", "--yes", *options])


@pytest.mark.linux_only("the address 127.0.0.2")
@pytest.mark.parametrize(
    ("failure", "message"),
    [
        (LabError("The journal is damaged."), "The machine two answers with HTTP 503: The journal is damaged."),
        (KeyError("step"), "The machine two answers with HTTP 500"),
    ],
)
async def test_labs_remain_until_a_remote_handout_is_saved(plan, removed_labs, failure, message, monkeypatch, capsys):
    first, second = plan
    async with serving(second, ClassService) as other:
        await until(lambda: other.build_board().ready == 2)
        await other.join("Ada")
        # Both machines have the same state folder here.
        save_classroom(first)
        with monkeypatch.context() as broken:
            broken.setattr(other, "build_handout", AsyncMock(side_effect=failure))
            assert await stop_class() == 1
        assert f"The handout of Ada was not saved. {message}" in capsys.readouterr().err
        assert not other.ended.is_set() and not removed_labs and load_classroom() == first

        Journal(lab_folder("class-a2") / "journal").append(Answered("quorum-five", 0, False))
        assert await stop_class() == 0, "the unused lab class-a3 has no handout to lose"
        assert other.ended.is_set() and "class-a1" in removed_labs
    folder = handouts_folder(first)
    assert sorted(path.name for path in folder.iterdir()) == ["02 Ada.html", "results.csv", "results.html"]
    assert "Ada: The lab was on another machine, two." in (folder / "results.html").read_text()


@pytest.mark.linux_only("the address 127.0.0.2")
async def test_class_with_a_silent_machine_ends_only_by_force(plan, removed_labs, capsys):
    first, _ = plan
    save_classroom(first)
    assert await stop_class() == 1
    assert "Cannot fetch the handouts of two. The machine two does not answer." in capsys.readouterr().err
    assert not removed_labs and load_classroom() == first
    assert await stop_class("--force") == 0
    assert removed_labs == ["class-a1"] and load_classroom() is None
    assert "All participants on two" in (handouts_folder(first) / "results.csv").read_text()


@pytest.mark.linux_only("the address 127.0.0.2")
async def test_results_omit_a_participant_who_was_removed_on_another_machine(plan, tmp_path):
    first, second = plan
    async with serving(second.without_participant(3), ClassService):
        errors, omitted = await machines.fetch_handouts(first, tmp_path)
    assert (errors, omitted) == (0, {"Participant 3": "The lab was removed early from two."})


def test_places_go_to_the_machines_with_the_most_room():
    places = tuple(map(create_participant, range(1, 7)))
    shares = global_service.distribute_places(places, (1, 5, 2))
    assert [len(share) for share in shares] == [1, 4, 1] and {*places} == {*shares[0], *shares[1], *shares[2]}


class FakeSwarm:
    """The engine of a manager, with one other machine."""

    def __init__(self, **info):
        self.swarm = {"LocalNodeState": "active", "ControlAvailable": True, "NodeID": "id-one", **info}
        self.states = {"one": "ready", "two": "ready"}
        self.found = {"services": [], "secrets": []}
        self.manager = None
        self.created = []
        self.removed = []
        self.api = self

    def info(self):
        return {"Name": "one", "Swarm": self.swarm}

    def nodes(self):
        return [
            {
                "ID": f"id-{name}",
                "Spec": {"Availability": "active"},
                "Status": {"State": state, "Addr": "192.0.2.2"},
                "ManagerStatus": self.manager,
                "Description": {"Hostname": name, "Resources": {"MemoryBytes": 2**34, "NanoCPUs": 4 * 10**9}},
            }
            for name, state in self.states.items()
        ]

    def inspect_node(self, node):
        return next(each for each in self.nodes() if each["ID"] == node)

    def tasks(self, filters):
        labels = {global_service.IMAGES_LABEL: "pghalab-class pghalab-pg17"}
        spec = {"ContainerSpec": {"Labels": labels}}
        old = {"NodeID": "id-two", "CreatedAt": "2026-01-01", "Status": {"State": "failed"}, "Spec": spec}
        return [{**old, "CreatedAt": "2026-01-02", "Status": self.task}, old]

    def services(self, filters):
        return self.found["services"]

    def secrets(self, filters):
        return self.found["secrets"]

    def create_secret(self, name, data, labels):
        self.created.append(data)
        return {"ID": "id-secret"}

    def create_service(self, template, **options):
        self.created.append((template, options))

    def remove_service(self, service):
        self.removed.append(service)

    remove_secret = remove_volume = remove_service


class FakeEngine(SimpleNamespace):
    async def info(self):
        return self.api.info()

    async def query(self, doing, function, *arguments):
        return function(*arguments)

    call = remove = query


async def test_swarm_that_cannot_run_a_class_is_explained():
    for known, message, fix in (
        ({"LocalNodeState": "inactive"}, "not in a swarm", "docker swarm init"),
        ({"ControlAvailable": False}, "not a manager", "docker node promote one"),
    ):
        with pytest.raises(LabError, match=message) as raised:
            await global_service.find_other_nodes(FakeEngine(api=FakeSwarm(**known)))
        assert fix in raised.value.fix
    known = FakeSwarm()
    assert await global_service.find_other_nodes(FakeEngine(api=known)) == [
        SwarmNode("id-two", "two", "192.0.2.2", {"MemTotal": 2**34, "NCPU": 4})
    ]
    known.manager = {"Addr": "192.0.2.3:2377"}
    assert [each.address for each in await global_service.find_other_nodes(FakeEngine(api=known))] == ["192.0.2.3"]
    known.states["two"] = "down"
    with pytest.raises(LabError, match="two is down") as raised:
        await global_service.find_other_nodes(FakeEngine(api=known))
    assert "docker node update --availability drain id-two" in raised.value.fix
    del known.states["two"]
    with pytest.raises(LabError, match="no other machine"):
        await global_service.find_other_nodes(FakeEngine(api=known))


async def test_server_that_does_not_answer_is_explained(plan):
    (machine,) = plan[0].machines
    known = FakeSwarm()
    missing = "No such image: sha256:12"
    for state, error, message in (
        ("rejected", missing, "Copy them: docker save pghalab-class pghalab-pg17 | ssh two docker load"),
        ("failed", "task: non-zero exit (1)", "docker service logs pghalab-class"),
        ("preparing", "", "is starting"),
        ("running", "", f"open port 8080 of {OTHER}"),
    ):
        known.task = {"State": state, "Err": error}
        assert message in str(await global_service.find_problem(FakeEngine(api=known), machine, 8080))

    def removed(filters):
        raise LabError("service not found", kind="not-found")

    known.tasks = removed
    assert "The service pghalab-class was removed" in str(
        await global_service.find_problem(FakeEngine(api=known), machine, 8080)
    )
    known.states["two"] = "down"
    assert "The machine two is down." in str(await global_service.find_problem(FakeEngine(api=known), machine, 8080))


async def test_service_has_the_codes_in_a_secret_only(plan):
    classroom, _ = plan
    known = FakeSwarm()
    known.found["services"] = [
        {"ID": "id-last", "Spec": {"Name": global_service.SERVICE, "Labels": global_service.LABELS}}
    ]
    await global_service.create_service(FakeEngine(api=known), classroom, "sha256:12", "pghalab-pg17")
    assert known.removed == ["id-last"]
    secret, (template, options) = known.created
    assert MACHINE in secret.decode() and MACHINE not in str((template, options))
    assert template["ContainerSpec"]["Image"] == "sha256:12"
    assert template["Placement"]["Constraints"] == ["node.id!=id-one"]
    known.found["services"] = [{"ID": "id-foreign", "Spec": {"Name": global_service.SERVICE}}]
    with pytest.raises(LabError, match="did not create"):
        await global_service.remove_service(FakeEngine(api=known))
    assert known.removed == ["id-last"]


async def test_locks_of_a_killed_server_are_removed():
    known = FakeSwarm()
    names = ("class-a2/driver", "class-lesson-welcome/change", "pgha/driver")
    found = [{"Name": name, "Labels": {LOCK_LABEL: name}} for name in names]
    known.volumes = lambda filters: {"Volumes": found}
    await global_service.remove_stale_locks(FakeEngine(api=known))
    assert known.removed == ["class-a2/driver", "class-lesson-welcome/change"]


async def test_machine_deletes_labs_of_an_earlier_class_and_at_the_end(plan, monkeypatch, tmp_path):
    first, _ = plan
    secret = tmp_path / "secret"
    secret.write_text(json.dumps(to_json(first)))
    monkeypatch.setattr(global_service, "SECRET_FILE", secret)
    known = FakeSwarm(NodeID="id-two")
    known.volumes = lambda filters: {"Volumes": None}
    monkeypatch.setattr(machines.Engine, "connect", lambda: FakeEngine(api=known, close=lambda: None))
    removed = []
    served = []
    ends = iter((False, False, True))
    # A lab that cannot be removed at once is removed later.
    results = iter(([], ["class-a2"], []))

    async def list_labs(classroom):
        return [each.lab for each in classroom.participants] if classroom else ["class-a9"]

    async def remove(labs):
        removed.append(labs)
        return next(results)

    async def serve(classroom, course, labs):
        served.append(classroom)
        return next(ends)

    monkeypatch.setattr(machines, "list_class_labs", list_labs)
    monkeypatch.setattr(machines, "remove_labs", remove)
    monkeypatch.setattr(machines, "serve_class", serve)
    monkeypatch.setattr(machines, "RETRY_SECONDS", 0)
    save_classroom(replace(first, join_code="earlier"))
    assert await machines.serve_machine() == 1, "the Swarm starts a stopped server again"
    assert removed == [["class-a9"]]
    assert [each.number for each in served[0].participants] == [2, 3] and served[0].listen == OTHER
    assert await machines.serve_machine() == 1 and len(removed) == 1
    assert await machines.serve_machine() == 0
    assert removed[1:] == [["class-a2", "class-a3"]] * 2 and load_classroom() is None
    known.swarm["NodeID"] = "id-three"
    assert await machines.serve_machine() == 0 and len(served) == 3


def test_lab_on_another_machine_is_watched_in_the_browser(plan, capsys):
    save_classroom(plan[0])
    assert cli.main(["class", "watch", "3"]) == 1
    assert f"http://{OTHER}:{plan[0].port}/{BOARD}/watch?number=3" in capsys.readouterr().err


def test_options_for_one_machine_are_refused(capsys):
    assert cli.main(["class", "start", "3", "--swarm", "--public-url", "https://example.com"]) == 1
    assert "--public-url does not work with `--swarm`" in capsys.readouterr().err
