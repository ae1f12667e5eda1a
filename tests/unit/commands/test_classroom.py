"""`pghalab class` without an engine: its arguments, its errors and what it prints."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from pghalab import cli
from pghalab.classroom import handouts, server_process
from pghalab.classroom.address import (
    SELF_SIGNED_NOTE,
    UNENCRYPTED_NOTE,
    board_address,
    describe_connection,
    join_address,
    load_certificate,
    read_certificate_url,
)
from pghalab.classroom.board import Board, BoardRow
from pghalab.classroom.labs import engine_labs
from pghalab.classroom.labs.capacity import Capacity, Resource
from pghalab.classroom.labs.isolation import require_isolation
from pghalab.classroom.labs.lesson_snapshots import find_earlier_snapshot
from pghalab.classroom.models import Classroom, Participant, SwarmMachine
from pghalab.classroom.store import class_file, class_folder, load_classroom, save_classroom
from pghalab.commands import classroom as verb
from pghalab.lab.docker.client import Engine
from pghalab.lab.types import LabError
from pghalab.presenter.audience.address import open_socket
from tests.support.course.shipped import shipped_course

CLASSROOM = Classroom((Participant(1, "class-a1", "code", "Ada"),), "etcd-start", 8080, "127.0.0.1", "join", "board")
BOARD = Board("http://127.0.0.1:8080/join/", 1, (BoardRow(1, "Ada", "class-a1", waiting=2),), ready=2)


@pytest.fixture(autouse=True)
def state(own_state):
    """Use an own state folder."""


def run(*words):
    return cli.main(["class", *words])


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ((), "There is no class."),
        (("--json",), "There is no class."),
        (("start",), "The number is missing."),
        (("start", "0"), "A class cannot have 0 labs."),
        (("start", "500"), "A class cannot have 500 labs."),
        (("prepare",), "The lesson is missing."),
        (("prepare", "15", "nowhere"), "no lesson and no step `nowhere`"),
        (("plan", "--start", "25:00"), "`25:00` is not a time."),
        (("plan", "--route", "nowhere"), "Routes: build, evening"),
        (("plan", "--route", "evening", "--lesson", "8"), "Lesson 8 is not on the route `evening`."),
        (("start", "3", "--route", "evening"), "--route needs `plan`."),
        (("start", "3", "--start", "9:00"), "--start needs `plan`."),
        (("start", "3", "--lesson", "nowhere"), "no lesson and no step `nowhere`"),
        (("start", "3", "--listen", "nowhere"), "'nowhere' is not an address"),
        (("start", "3", "--cert", "a.pem"), "`--cert` and `--key` belong together."),
        (("start", "3", "--cert", "a.pem", "--key", "b.pem"), "a.pem is missing"),
        (("start", "3", "--public-url", "example.com"), "'example.com' is not a URL."),
        (("start", "3", "--http", "--cert", "a.pem"), "`--http` does not use the certificate"),
        (("start", "3", "--swarm"), "cannot be encrypted.\nIf you trust the network, add `--http`."),
        (("--http",), "--http needs `start`."),
        (("--lesson", "8"), "--lesson needs `start`."),
        (("watch", "3"), "The class has no participant 3."),
    ],
)
def test_errors(words, message, capsys):
    assert run(*words) == 1
    assert message in capsys.readouterr().err
    assert load_classroom() is None


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("start", "many"), "`many` is not a number."),
        (("add", "3", "4"), "`pghalab class add` has one number only"),
    ],
)
def test_wrong_usage_has_its_exit_status(words, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        run(*words)
    assert message in capsys.readouterr().err


def test_second_class_is_refused(capsys):
    save_classroom(CLASSROOM)
    assert run("start", "3") == 1
    assert "There is a class already." in capsys.readouterr().err


@pytest.mark.parametrize("name", ["class.json", "status.json", "answers.json", "results.json"])
def test_newer_file_is_refused_and_stays_as_it_is(name, capsys):
    save_classroom(CLASSROOM)
    path = class_folder() / name
    path.write_text('{"version": 2}')
    for words in (("start", "1"), (), ("serve",), ("stop", "--yes", "--force")):
        assert run(*words) == 1
        assert (
            f"{path}: its version is 2, but this pghalab reads version 1.\nUpdate pghalab." in capsys.readouterr().err
        )
    assert path.read_text() == '{"version": 2}'


def test_stop_continues_after_a_damaged_file(monkeypatch, capsys):
    monkeypatch.setattr(verb, "list_other_labs", AsyncMock(return_value=[]))
    save_classroom(CLASSROOM)
    class_file().write_text("[]")
    assert run("stop", "--yes") == 0
    assert "is damaged" in capsys.readouterr().err


@pytest.fixture
def engine_info(monkeypatch):
    """The information of an engine for four labs, on which a class starts without its server."""
    fields = {}

    async def info():
        return fields

    async def server():
        return BOARD

    async def follow(count):
        return 0

    async def group():
        return "b"

    monkeypatch.setattr(verb, "choose_group", group)
    monkeypatch.setattr(verb, "require_isolation", partial(require_isolation, platform="linux"))
    fits_four = Capacity((Resource("memory", 4 * 2**30, 2**30), Resource("processors", 8, 0.2)))
    monkeypatch.setattr(Engine, "connect", lambda: SimpleNamespace(info=info, close=lambda: None))
    monkeypatch.setattr(verb, "measure_capacity", lambda info: fits_four)
    monkeypatch.setattr(verb, "ensure_server", server)
    monkeypatch.setattr(verb, "_follow_start", follow)
    monkeypatch.setattr(verb, "_set_up_instructor_lab", follow)
    return fields


@pytest.mark.parametrize(
    ("fields", "name"),
    [
        ({"BuildahVersion": "1.43.2", "Rootless": False}, "Podman"),
        ({"SecurityOptions": ["name=rootless"]}, "A rootless engine"),
        ({"OperatingSystem": "Docker Desktop"}, "An engine in a virtual machine"),
    ],
)
def test_class_that_is_not_cut_off_starts_only_with_its_option(engine_info, fields, name, capsys):
    engine_info.update(fields)
    assert run("start", "1", "--listen", "127.0.0.1", "--force") == 1
    printed = capsys.readouterr()
    assert f"{name} cannot cut off the labs" in printed.err and "add `--allow-no-isolation`" in printed.err
    assert not printed.out and not class_folder().exists()
    assert run("start", "1", "--listen", "127.0.0.1", "--allow-no-isolation") == 0


def test_only_docker_engine_on_linux_cuts_off_the_labs():
    require_isolation({"OperatingSystem": "Ubuntu 24.04"}, "linux")
    with pytest.raises(LabError, match="virtual machine"):
        require_isolation({"OperatingSystem": "Ubuntu 24.04"}, "darwin")


@pytest.mark.parametrize(
    ("options", "address", "note"),
    [
        ((), "https://192.0.2.1:", SELF_SIGNED_NOTE),
        (("--http",), "http://192.0.2.1:", UNENCRYPTED_NOTE),
        (("--public-url", "https://class.example.com"), "https://class.example.com/", ""),
    ],
)
def test_address_is_printed_with_its_note(engine_info, options, address, note, capsys, monkeypatch):
    monkeypatch.setattr(verb, "open_socket", lambda host, port: open_socket("127.0.0.1", port))
    assert run("start", "1", "--listen", "192.0.2.1", *options) == 0
    saved = load_classroom()
    assert join_address(saved).startswith(address)
    assert bool(saved.cert) == (not options), "a proxy reaches the server over HTTP"
    printed = capsys.readouterr().out.partition(join_address(saved))[2].partition("Your board")[0]
    assert printed.split() == note.split()


def test_own_certificate_is_used_without_a_note(engine_info, tmp_path):
    key = ec.generate_private_key(ec.SECP256R1())
    path = tmp_path / "class.pem"
    path.write_bytes(certificate(key) + private_key(key))
    assert run("start", "1", "--listen", "127.0.0.1", "--cert", str(path), "--key", str(path)) == 0
    saved = load_classroom()
    assert saved.cert == str(path) and describe_connection(saved) == ""
    assert join_address(saved).startswith("https://class.example.com:")


def test_more_labs_than_fit_are_refused_unless_forced(engine_info, capsys):
    assert run("start", "5", "--listen", "127.0.0.1") == 1
    printed = capsys.readouterr()
    assert "4 labs fit on this machine" in printed.out and "memory: 4.0 GiB for 4 labs" in printed.out
    assert "5 labs do not fit." in printed.err and load_classroom() is None
    assert run("start", "5", "--force", "--lesson", "8", "--listen", "127.0.0.1") == 0
    saved = load_classroom()
    assert [each.lab for each in saved.participants] == [f"class-b{number}" for number in range(1, 6)]
    assert len({each.code for each in saved.participants} | {saved.join_code, saved.board_code}) == 7
    assert saved.lesson == "etcd-start"
    printed = capsys.readouterr().out
    assert join_address(saved) in printed and board_address(saved) in printed and "not encrypted" not in printed


def test_terminal_does_not_get_the_address_of_the_board(engine_info, capsys, monkeypatch):
    monkeypatch.setattr(verb, "is_terminal", lambda: True)
    assert run("start", "1", "--listen", "127.0.0.1") == 0
    saved = load_classroom()
    remote = SwarmMachine("id-two", "two", "127.0.0.2", (Participant(2, "class-b2", "code"),))
    save_classroom(replace(saved, machines=(remote,)))
    assert run("watch", "2") == 1
    printed = "".join(capsys.readouterr())
    assert f"█\nParticipants open\n  {join_address(saved)}\n" in printed, "below the QR code, which fills a screen"
    assert "participant 2 is on two" in printed
    assert saved.board_code not in printed


def test_script_gets_both_addresses(engine_info, capsys):
    assert run("start", "1", "--listen", "127.0.0.1") == 0
    saved = load_classroom()
    printed = capsys.readouterr().out
    assert f"Participants open\n  {join_address(saved)}\n" in printed
    assert f"Your board\n  {board_address(saved)}\n" in printed
    assert printed.count("http") == 2


def test_plan_has_the_lessons_with_breaks(capsys):
    assert run("plan", "--start", "9:00", "--lesson", "15") == 0
    printed = capsys.readouterr().out
    assert re.search(r"9:00 +\d+ +15  Failover: the leader dies", printed) and "Break" in printed
    assert "Welcome" not in printed and "See a failover" not in printed


def test_plan_of_a_running_class_begins_at_its_lesson(capsys):
    save_classroom(replace(CLASSROOM, lesson="failover"))
    assert run("plan", "--start", "9.30") == 0
    assert re.match(r" *9:30 +\d+ +15 ", capsys.readouterr().out.splitlines()[1])


def test_plan_has_the_course_of_the_running_class(capsys, tmp_path):
    assert cli.main(["course", "new", str(tmp_path / "mine")]) == 0
    save_classroom(replace(CLASSROOM, course=str(tmp_path / "mine")))
    capsys.readouterr()
    assert run("plan") == 0
    assert "End forgotten transactions" in capsys.readouterr().out, "the lesson of a new course"


def test_plan_of_a_route_has_only_its_lessons(capsys):
    assert run("plan", "--route", "evening") == 0
    printed = capsys.readouterr().out
    assert "See a failover" in printed.splitlines()[1] and "Switchover" in printed and "Welcome" not in printed


def test_plan_takes_the_selection_of_demo_also_during_a_class(capsys):
    save_classroom(replace(CLASSROOM, lesson="failover"))
    assert run("plan", "18", "7-9") == 0
    assert re.findall(r"\d:\d\d +\d+ +(\d+) ", capsys.readouterr().out) == ["7", "8", "9", "18"]
    assert run("plan", "7-9", "--lesson", "15") != 0
    assert "Lesson 15 is not in the selection" in capsys.readouterr().err


def test_plan_begins_with_the_first_failure(capsys):
    assert run("plan") == 0
    rows = capsys.readouterr().out.splitlines()
    assert "See a failover" in rows[1] and "Welcome" in rows[2]


def test_board_is_printed_without_a_terminal(capsys, monkeypatch):
    async def server():
        return BOARD

    save_classroom(CLASSROOM)
    monkeypatch.setattr(verb, "ensure_server", server)
    assert run() == 0
    printed = capsys.readouterr().out
    assert "participants: 1, free places: 1" in printed and "needs help" in printed
    assert run("--json") == 0
    assert json.loads(capsys.readouterr().out)["rows"][0]["name"] == "Ada"


@pytest.mark.parametrize(("answer", "deletes"), [("y\n", True), ("n\n", False)])
def test_stop_deletes_only_with_consent(answer, deletes, type_answer, capsys, monkeypatch):
    monkeypatch.setattr(verb, "list_class_labs", AsyncMock(return_value=[]))
    save_classroom(replace(CLASSROOM, participants=()))
    type_answer(answer)
    assert run("stop") == (0 if deletes else 1)
    assert "End the class?" in capsys.readouterr().err
    assert (load_classroom() is None) == deletes


def test_stop_deletes_labs_that_were_created_meanwhile(capsys, monkeypatch):
    found = [["class-a1"], ["class-a1", "class-lesson-etcd-start"]]
    removed = []

    async def list_labs(classroom):
        return found.pop(0)

    async def remove(self, lab, report):
        removed.append(lab)

    def read(lab):
        raise LabError("The journal is damaged.")

    save_classroom(CLASSROOM)
    monkeypatch.setattr(verb, "list_class_labs", list_labs)
    monkeypatch.setattr(engine_labs.EngineLabs, "remove", remove)
    monkeypatch.setattr(handouts, "_read_journal", read)
    assert run("stop", "--yes", "--force") == 0
    assert sorted(removed) == ["class-a1", "class-lesson-etcd-start"] and load_classroom() is None
    assert "The handout of Ada was not saved. The journal is damaged." in capsys.readouterr().err


def test_addresses_name_the_proxy_and_the_encryption():
    assert join_address(CLASSROOM) == "http://127.0.0.1:8080/join/" and not describe_connection(CLASSROOM)
    assert describe_connection(replace(CLASSROOM, listen="192.0.2.1")) == UNENCRYPTED_NOTE
    secure = replace(CLASSROOM, listen="192.0.2.1", cert="cert.pem")
    assert board_address(secure) == "https://192.0.2.1:8080/board/" and not describe_connection(secure)
    proxied = replace(CLASSROOM, public_url="https://class.example.com")
    assert join_address(proxied) == "https://class.example.com/join/" and not describe_connection(proxied)
    assert describe_connection(replace(CLASSROOM, public_url="http://class.example.com")) == UNENCRYPTED_NOTE


def certificate(key, *, names=("*.example.com", "class.example.com"), days=30):
    """A certificate in PEM that ends after some days."""
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "A class")])
    now = datetime.now(UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
    builder = builder.not_valid_before(now - timedelta(days=90)).not_valid_after(now + timedelta(days=days))
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(each) for each in names]), critical=False)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def private_key(key, how=None):
    how = how or serialization.NoEncryption()
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, how)


def test_unusable_certificate_is_explained(tmp_path):
    key, other = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    own = certificate(key)
    secret = serialization.BestAvailableEncryption(b"secret")
    for cert, content, message in (
        (b"nothing", private_key(key), "is not a PEM file"),
        (own, private_key(other), "do not fit"),
        (certificate(other) + own, private_key(key), "own certificate must come first"),
        (own, private_key(key, secret), "has a passphrase"),
        (certificate(key, days=-1), private_key(key), "has expired"),
    ):
        (tmp_path / "cert").write_bytes(cert)
        (tmp_path / "key").write_bytes(content)
        with pytest.raises(LabError, match=message):
            load_certificate(str(tmp_path / "cert"), str(tmp_path / "key"))


def test_address_has_the_name_in_the_certificate(tmp_path):
    key = ec.generate_private_key(ec.SECP256R1())
    path = tmp_path / "cert"
    path.write_bytes(certificate(key))
    assert read_certificate_url(str(path), 8443) == "https://class.example.com:8443/"
    path.write_bytes(certificate(key, names=("*.example.com",)))
    assert read_certificate_url(str(path), 8443) == read_certificate_url("", 8443) == ""


def test_only_one_server_holds_the_class():
    with server_process.lock_server(), pytest.raises(server_process.ServerAlreadyRunning), server_process.lock_server():
        pass
    with server_process.lock_server():
        pass


async def test_server_of_another_terminal_is_awaited(monkeypatch):
    monkeypatch.setattr(server_process, "COMMAND", ("false",))
    with pytest.raises(LabError, match="did not start"):
        await server_process.ensure_server()
    monkeypatch.setattr(server_process, "START_SECONDS", 0.5)
    with server_process.lock_server(), pytest.raises(LabError, match="does not answer"):
        await server_process.ensure_server()


def test_preparation_begins_with_the_nearest_earlier_lesson():
    course = shipped_course()
    ids = [lesson.id for lesson in course.lessons]
    prepared = {ids[index]: index for index in (2, 5, 9)}
    assert find_earlier_snapshot(course, ids[8], prepared) == 5
    assert find_earlier_snapshot(course, ids[2], prepared) is None
