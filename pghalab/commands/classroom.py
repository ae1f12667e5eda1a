"""`pghalab class`: every participant has a lab and a console in the browser, and the instructor has a board.

A background server runs the class.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
import textwrap
import time
from collections.abc import Mapping
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any

from pghalab.classroom.address import (
    board_address,
    describe_connection,
    join_address,
    list_addresses,
    load_certificate,
    machine_address,
    read_certificate_url,
    require_public_url,
)
from pghalab.classroom.board import Board, describe_incomplete_steps
from pghalab.classroom.board_server import BoardClient, BoardCommand
from pghalab.classroom.handouts import handouts_folder, save_handouts
from pghalab.classroom.labs.capacity import Capacity, measure_capacity
from pghalab.classroom.labs.clones import create_instructor_lab
from pghalab.classroom.labs.engine_labs import EngineLabs, choose_group, list_class_labs, list_other_labs
from pghalab.classroom.labs.isolation import require_isolation
from pghalab.classroom.labs.lesson_snapshots import prepare_lesson
from pghalab.classroom.models import MAX_PARTICIPANTS, Classroom, create_participant
from pghalab.classroom.server import serve_class
from pghalab.classroom.server_process import end_server, ensure_server, lock_server, send_command
from pghalab.classroom.store import (
    DamagedClass,
    certificate_file,
    class_folder,
    copy_course,
    delete_classroom,
    load_classroom,
    save_classroom,
)
from pghalab.classroom.swarm.machines import (
    end_machines,
    fetch_handouts,
    remove_labs,
    serve_machine,
    share_places,
    start_machines,
)
from pghalab.codec import to_json
from pghalab.commands.class_lessons import prepare_lessons, print_plan
from pghalab.commands.console import console, forget_exported_size
from pghalab.commands.course_loading import open_course
from pghalab.commands.lab_context import may_delete
from pghalab.commands.parser import CommandParser
from pghalab.course.definition import BUILTIN
from pghalab.course.parsing.discovery import find_chosen_course, use_course
from pghalab.course.parsing.loader import load_course
from pghalab.course.step_lookup import find_lesson
from pghalab.lab.background import run_in_background
from pghalab.lab.docker.client import Engine
from pghalab.lab.types import LabError
from pghalab.out import (
    ProgressBar,
    can_draw,
    has_terminal,
    is_plain_terminal,
    is_terminal,
    say,
    say_black_on_white,
    say_error,
    say_json,
    say_table,
    supports_utf8,
)
from pghalab.presenter.audience.address import new_code, open_socket
from pghalab.qr_code import draw_qr_code
from pghalab.session.connection import connect
from pghalab.suggested_commands import complete_commands

NOTE_COLUMNS = 79
_OPTIONS = ("lesson", "listen", "port", "cert", "key", "public_url", "http", "swarm", "allow_no_isolation")
"""The options of `class start`."""
_PLAN_OPTIONS = ("start", "route", "no_optional")
"""The options that only `class plan` has."""


def add_arguments(parser: CommandParser) -> None:
    parser.describe(
        "Without an action, it shows the board: who needs help, who is stuck, and keys to move all labs to a lesson. "
        "Press `b` there for the secret address of the board as a web page. "
        "The server runs in the background. You can prepare lessons before the class or during it. Anyone on the "
        "network who has the address can take a free place. Without `--cert` or a proxy, the class uses HTTPS with a "
        "self-signed certificate, about which browsers warn once.",
        example="pghalab class start 15 --lesson 8",
    )
    # Only `plan` and `prepare` have lessons instead of a number, which argparse cannot check.
    parser.set_defaults(refuse=parser.error)
    parser.add_actions(
        {
            "plan [LESSON...]": "print a day's timetable with breaks",
            "prepare LESSON...": "prepare lessons, so that labs move there within seconds",
            "start COUNT": "create the labs, and print the address for participants",
            "add COUNT": "create more labs",
            "watch PARTICIPANT": "open a participant's console read-only",
            "stop": "end the class and delete its labs",
        },
        default="show the board",
        hidden=("serve", "serve-machine"),
    )
    parser.add_argument(
        "number",
        nargs="?",
        metavar="COUNT|PARTICIPANT|LESSON",
        help="how many labs, a participant's number on the board, or a lesson",
    )
    parser.add_argument("lessons", nargs="*", metavar="LESSON", help="more lessons to plan or prepare")
    parser.add_argument("--lesson", metavar="LESSON", help="lesson to begin with (default: the first)")
    parser.add_argument("--start", metavar="TIME", help="start time for `plan` (default: 9:00)")
    parser.add_argument("--route", metavar="NAME", help="route whose lessons `plan` prints (default: all lessons)")
    parser.add_argument("--no-optional", action="store_true", help="plan without optional steps")
    parser.add_argument(
        "--listen", metavar="ADDRESS", help="address to listen on (default: all, or 127.0.0.1 behind a proxy)"
    )
    parser.add_argument("--port", type=int, metavar="NUMBER", help="port (default: any free port)")
    parser.add_argument("--cert", metavar="FILE", help="certificate for HTTPS (default: a self-signed one)")
    parser.add_argument("--key", metavar="FILE", help="private key of the certificate")
    parser.add_argument("--public-url", metavar="URL", help="address of a proxy that participants use")
    parser.add_argument("--http", action="store_true", help="do not encrypt, for a trusted network or iPads")
    parser.add_argument("--swarm", action="store_true", help="use all machines of Docker's Swarm; needs --http")
    parser.add_argument(
        "--allow-no-isolation", action="store_true", help="start even if the labs can reach your network"
    )
    parser.add_argument("--json", action="store_true", help="print the board as JSON")
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.add_argument("--force", action="store_true", help="continue despite low disk space or missing handouts")


def run(arguments: argparse.Namespace) -> int:
    """Start, show or stop the class."""
    _check_arguments(arguments)
    match arguments.action:
        case "start":
            return asyncio.run(_start(arguments))
        case "add":
            return asyncio.run(_add(arguments))
        case "stop":
            return asyncio.run(_stop(arguments))
        case "prepare":
            return asyncio.run(prepare_lessons((arguments.number, *arguments.lessons)))
        case "plan":
            return print_plan(
                [] if arguments.number is None else [arguments.number, *arguments.lessons],
                route=arguments.route or "",
                first=arguments.lesson or "",
                start=arguments.start,
                has_optional=not arguments.no_optional,
            )
        case "serve":
            return asyncio.run(_serve())
        case "serve-machine":
            return asyncio.run(serve_machine())
        case "watch":
            return _watch(arguments.number)
        case _:
            return _show(arguments)


def _check_arguments(arguments: argparse.Namespace) -> None:
    """Convert the argument `number` to an int, unless it names a lesson, as for `prepare`; raises LabError.

    Arguments that do not belong to the subcommand, such as `start` or `plan`, are refused.
    """
    action = arguments.action
    number = arguments.number
    if action in ("start", "add", "watch", "prepare") and number is None:
        missing = "lesson" if action == "prepare" else "number"
        example = "15 18" if action == "prepare" else "1"
        raise LabError(f"The {missing} is missing.", fix=f"For example: pghalab class {action} {example}")
    takes_lessons = action in ("plan", "prepare")
    if not takes_lessons and number is not None:
        if not number.isdecimal():
            arguments.refuse(f"`{number}` is not a number. For example: pghalab class start 15")
        arguments.number = int(number)
    if not takes_lessons and arguments.lessons:
        arguments.refuse(f"`pghalab class {action}` has one number only")
    if action == "plan" and number is not None and arguments.route:
        arguments.refuse(f"Name the route among the lessons: pghalab class plan {arguments.route} {number}")
    options = [option for option in (*_OPTIONS, *_PLAN_OPTIONS) if getattr(arguments, option)]
    allowed = {"start": _OPTIONS, "plan": ("lesson", *_PLAN_OPTIONS)}.get(action, ())
    if option := next((option for option in options if option not in allowed), None):
        name = option.replace("_", "-")
        needed = "start" if option in _OPTIONS else "plan"
        example = "pghalab class plan --start 9:00" if needed == "plan" else "pghalab class start 15"
        raise LabError(f"--{name} needs `{needed}`.", fix=f"For example: {example}")


# Start


async def _start(arguments: argparse.Namespace) -> int:
    if load_classroom() is not None:
        raise LabError("There is a class already.", fix="Show it: pghalab class\nEnd it: pghalab class stop")
    classroom = _plan_classroom(arguments)
    info = await _fetch_engine_info()
    if not arguments.allow_no_isolation:
        require_isolation(info)
    if not arguments.swarm:
        print_capacity(measure_capacity(info), arguments.number, arguments.force)
    classroom = classroom.with_group(await choose_group())
    if arguments.swarm:
        classroom = await share_places(classroom, force=arguments.force)
        # First, so that `pghalab class stop` ends the other machines after an interruption.
        save_classroom(classroom)
        try:
            await start_machines(classroom)
        except LabError:
            delete_classroom()
            raise
    else:
        save_classroom(copy_course(classroom))
    await ensure_server()
    _print_addresses(classroom)
    status = await _follow_start(arguments.number)
    if not status:
        await _set_up_instructor_lab(classroom)
    return status


async def _set_up_instructor_lab(classroom: Classroom) -> None:
    """Create the instructor's lab from the snapshot of the class's starting lesson, unless that lab has data."""
    lab = classroom.instructor_lab
    try:
        snapshot = await prepare_lesson(classroom.lesson, lambda _: None, classroom.group)
        if await create_instructor_lab(lab, snapshot, lambda _: None):
            fix = complete_commands(f"pghalab demo {classroom.lesson}")
            say(f"Your own lab {lab} is ready, too. To present in it: {fix}")
    except LabError as error:
        say_error(f"Your own lab {lab} was not created. {error}")


def _plan_classroom(arguments: argparse.Namespace) -> Classroom:
    """Return the class that the arguments describe; raises LabError."""
    if not 1 <= arguments.number <= MAX_PARTICIPANTS:
        raise LabError(f"A class cannot have {arguments.number} labs.", fix=f"Choose 1 to {MAX_PARTICIPANTS}.")
    if arguments.swarm and (arguments.cert or arguments.public_url):
        option = "--cert" if arguments.cert else "--public-url"
        raise LabError(
            f"{option} does not work with `--swarm`: it is for one machine.",
            fix=f"Omit it: pghalab class start {arguments.number} --swarm --http",
        )
    if arguments.swarm and not arguments.http:
        raise LabError(
            "A class on several machines cannot be encrypted.", fix="If you trust the network, add `--http`."
        )
    if arguments.http and arguments.cert:
        raise LabError("`--http` does not use the certificate of `--cert`.", fix="Omit one of them.")
    course = open_course()
    lesson = find_lesson(course, arguments.lesson) if arguments.lesson else course.lessons[0]
    # The server runs in another folder.
    cert, key = (str(Path(path).expanduser().absolute()) if path else "" for path in (arguments.cert, arguments.key))
    load_certificate(cert, key)
    public_url = require_public_url(arguments.public_url or "")
    listen = arguments.listen or ("127.0.0.1" if public_url else "0.0.0.0")
    with open_socket(listen, arguments.port or 0) as listening:
        port = listening.getsockname()[1]
    public_url = public_url or read_certificate_url(cert, port)
    if not (cert or public_url or arguments.http):
        # The server generates this file.
        cert = key = str(certificate_file())
    folder = find_chosen_course()
    return Classroom(
        participants=tuple(map(create_participant, range(1, arguments.number + 1))),
        lesson=lesson.id,
        port=port,
        listen=listen,
        join_code=new_code(),
        board_code=new_code(),
        public_url=public_url,
        started=time.time(),
        cert=cert,
        key=key,
        course=str(folder.absolute()) if folder else BUILTIN,
        instructor_lab=arguments.lab,
    )


async def _add(arguments: argparse.Namespace) -> int:
    """Create more labs for the class."""
    if load_classroom() is None:
        raise LabError("There is no class.", fix="Start one: pghalab class start 15", kind="not-found")
    info = await _fetch_engine_info()
    print_capacity(measure_capacity(info), arguments.number, arguments.force)
    board = await ensure_server()
    say(await send_command(BoardCommand("add", text=str(arguments.number))))
    return await _follow_start(len(board.rows) + board.free + arguments.number)


async def _fetch_engine_info() -> Mapping[str, Any]:
    with closing(await asyncio.to_thread(Engine.connect)) as engine:
        return await engine.info()


def print_capacity(capacity: Capacity, count: int, force: bool) -> None:
    """Print how many labs fit, with the resources that limit them; raises LabError if there are too few."""
    say(f"{capacity.labs} labs fit on this machine:")
    for resource in capacity.resources:
        say(f"  {resource}")
    if count > capacity.labs and not force:
        fewer = f"Start {capacity.labs}, or add" if capacity.labs else "Add"
        raise LabError(f"{count} labs do not fit.", fix=f"{fewer} `--force` to try it anyway.")


def _print_addresses(classroom: Classroom) -> None:
    """Print the participants' URL. The board's secret URL is printed only to a pipe: a terminal may be projected."""
    address = join_address(classroom)
    if supports_utf8():
        if can_draw():
            say_black_on_white(draw_qr_code(address))
        else:
            say("\n".join(draw_qr_code(address, light_on_dark=True)))
    # Above the QR code, the URL and its note would scroll off a small terminal.
    say(f"Participants open\n  {address}")
    if note := describe_connection(classroom):
        say(textwrap.fill(note, NOTE_COLUMNS))
    if not is_terminal():
        say(f"Your board\n  {board_address(classroom)}")
        say("Do not project the address of the board: it controls the class.")
    if others := list_addresses(classroom)[1:]:
        say("In other networks of this machine, the address begins with")
        say("\n".join(f"  {url}" for url in others))
    say()


async def _follow_start(count: int) -> int:
    """Show the progress until all labs are ready or have failed. The server continues without this command."""
    boards: asyncio.Queue[Board | None] = asyncio.Queue()
    async with run_in_background(BoardClient(class_folder(), boards.put_nowait).run()):
        printed = ""
        with ProgressBar() as bar:
            while (board := await boards.get()) is not None:
                bar.set_progress(board.ready, count, board.activity or "labs are ready")
                if not can_draw() and board.activity not in ("", printed):
                    printed = board.activity
                    say(printed)
                if board.ready >= count or (board.problem and not board.activity):
                    break
    if board is None:
        say_error("The server of the class has ended. To start it again: pghalab class")
        return 1
    if board.ready < count:
        say_error(f"{board.ready} of {count} labs are ready. {board.problem}")
        return 1
    say(f"{count} lab{' is' if count == 1 else 's are'} ready. To see the board: pghalab class")
    return 0


async def _serve() -> int:
    """Run the class's server in this process until the class ends."""
    with lock_server():
        if (classroom := load_classroom()) is None:
            raise LabError("There is no class.", fix="Start one: pghalab class start 15", kind="not-found")
        # Not the course of the terminal from which the server is started again.
        with use_course(classroom.course):
            await serve_class(classroom, load_course(), EngineLabs(classroom.group))
    return 0


# The board


def _show(arguments: argparse.Namespace) -> int:
    """Show the board in the terminal, or print it."""
    if (classroom := load_classroom()) is None:
        raise LabError("There is no class.", fix="Start one: pghalab class start 15", kind="not-found")
    board = asyncio.run(ensure_server())
    if arguments.json:
        say_json(to_json(board), indent=2)
        return 0
    if not has_terminal() or is_plain_terminal() or not supports_utf8():
        _print_board(board)
        return 0
    forget_exported_size()
    # Only the board needs Textual, and the server would keep it in memory.
    from pghalab.classroom.screens.board import BoardApp

    with use_course(classroom.course):
        app = BoardApp(class_folder(), load_course(), _watch_lab)
        app.run()
    return app.return_code or 0


def _print_board(board: Board) -> None:
    """Print a line for each participant."""
    say(f"participants: {len(board.rows)}, free places: {board.free}, address: {board.address}")
    if board.rows:
        rows = []
        for row in board.rows:
            if row.waiting is not None:
                remark = "needs help"
            elif row.late:
                remark = "late"
            else:
                remark = row.activity
            undone = str(row.undone or "")
            rows.append(
                (str(row.number), row.name, row.lesson, row.place, str(row.minutes), row.health, undone, remark)
            )
        say_table([("N", "NAME", "LESSON", "STEP", "MIN", "CLUSTER", "UNDONE", ""), *rows])
    for row in board.rows:
        if row.undone:
            say(f"{row.name}, {describe_incomplete_steps(row)}")
    for line in filter(None, (board.address_note, board.forecast, board.activity, board.problem)):
        say(line)


async def _watch_lab(number: int) -> None:
    """Run `pghalab class watch` for a participant as a child process of the board, and wait until it ends."""
    process = await asyncio.create_subprocess_exec(sys.executable, "-m", "pghalab", "class", "watch", str(number))
    if await process.wait():
        # The board would cover the error.
        say("Press Enter to return to the board. ", end="")
        await asyncio.to_thread(sys.stdin.readline)


def _watch(number: int) -> int:
    """Open a participant's console read-only."""
    classroom = load_classroom()
    if classroom is not None and (machine := classroom.find_machine(number=number)):
        if is_terminal():
            # The address contains the board's code, and a terminal may be on a projector.
            fix = "Watch it on the board's web page. For its address, press `b` on the board."
        else:
            page = machine_address(classroom, machine, classroom.board_code)
            fix = f"Watch it in a browser: {page}watch?number={number}"
        raise LabError(f"The lab of participant {number} is on {machine.name}.", fix=fix)
    participants = classroom.participants if classroom else ()
    participant = next((participant for participant in participants if participant.number == number), None)
    if classroom is None or participant is None:
        raise LabError(
            f"The class has no participant {number}.", fix="Their numbers: pghalab class --json", kind="not-found"
        )
    name = participant.name or participant.lab
    with use_course(classroom.course):
        return console(participant.lab, connect=partial(connect, read_only_reason=f"This is the lab of {name}."))


# Stop


async def _stop(arguments: argparse.Namespace) -> int:
    """End the class, save each participant's handout (their lessons, commands and answers), and remove its labs."""
    try:
        classroom = load_classroom()
    except DamagedClass as error:
        say_error(error)
        classroom = None
    labs = await list_class_labs(classroom)
    if classroom is None and not labs:
        say("There is no class.")
        if others := await list_other_labs():
            say(f"These labs belong to a class with another state folder: {', '.join(others)}")
        return 0
    question = "End the class? The handouts are saved first, then all labs of the class are deleted."
    if classroom is None:
        question = f"There is no class. Delete what remains of it, or was prepared: {', '.join(labs)}?"
    if not await may_delete(arguments, question):
        return 1
    await end_server()
    if classroom is not None:
        await _save_work(classroom, force=arguments.force)
        if classroom.machines:
            await end_machines(classroom)
    # The server may have created more meanwhile.
    labs = await list_class_labs(classroom)
    if failed := await remove_labs(labs):
        say_error(f"These labs remain: {', '.join(failed)}. Try again: pghalab class stop")
        return 1
    delete_classroom()
    say("The class has ended, and its labs are deleted." if classroom is not None else "The labs are deleted.")
    return 0


async def _save_work(classroom: Classroom, *, force: bool) -> None:
    """Save the handouts of all machines and the results; raises LabError if any is missing, unless forced."""
    folder = handouts_folder(classroom)
    errors, remote = await fetch_handouts(classroom, folder)
    errors += save_handouts(classroom, folder, remote, say_error)
    if folder.exists():
        say(f"The handouts of the participants, and results.html with one page about the class, are in {folder}")
    if errors and not force:
        raise LabError(
            "The labs remain, because not everything was saved.",
            fix="Fix the errors above, and try again. To delete the labs anyway: pghalab class stop --force\n"
            "To continue the class: pghalab class",
        )
