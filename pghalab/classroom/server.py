"""The server process of a class: it runs the labs and consoles, the board and the web pages."""

from __future__ import annotations

import asyncio
import signal
from contextlib import suppress

from pghalab.classroom.address import (
    board_address,
    generate_certificate,
    is_self_signed,
    join_address,
    load_certificate,
)
from pghalab.classroom.audience import ClassAudience
from pghalab.classroom.board_server import BoardCommand, BoardServer
from pghalab.classroom.consoles.console_pool import ParticipantConsoles
from pghalab.classroom.labs.engine_labs import EngineLabs
from pghalab.classroom.models import Classroom
from pghalab.classroom.service import HANDOUT_SECONDS, ClassService
from pghalab.classroom.store import certificate_file, class_folder
from pghalab.classroom.swarm.swarm_service import SwarmService
from pghalab.classroom.web_server import ClassServer
from pghalab.course.models import Course
from pghalab.lab.host.paths import lab_folder
from pghalab.presenter.audience.address import open_socket
from pghalab.presenter.audience.secret_code_server import hide_in_log

CLOSE_SECONDS = HANDOUT_SECONDS + 80.0
"""The timeout for closing the consoles at shutdown. After it, the server exits anyway."""


async def serve_class(
    classroom: Classroom, course: Course, labs: EngineLabs, consoles: ParticipantConsoles | None = None
) -> bool:
    """Serve the class until it is ended or the process gets SIGINT, SIGTERM or SIGHUP; raises LabError, OSError.

    Return True if the class was ended, and False if a signal only stopped this process.
    """
    for code in classroom.codes:
        hide_in_log(code)
    # Browsers remember the certificate that their user has accepted, and would warn again about another one.
    if is_self_signed(classroom) and not certificate_file().exists():
        generate_certificate(certificate_file(), classroom.listen)
    context = load_certificate(classroom.cert, classroom.key)
    listening = open_socket(classroom.listen, classroom.port)
    loop = asyncio.get_running_loop()
    stopped = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        loop.add_signal_handler(number, stopped.set)
    consoles = consoles or ParticipantConsoles()
    service_class = SwarmService if classroom.machines else ClassService
    service = service_class(classroom, course, labs, consoles, join_address(classroom), board_address(classroom))
    web = ClassServer(service, consoles)
    audience = ClassAudience(
        lab_folder(classroom.instructor_lab),
        service.list_statuses,
        lambda step: service.run_command(BoardCommand("question", text=step)),
    )
    await service.open()
    await web.start(listening, context)
    tasks = [
        asyncio.ensure_future(coroutine)
        for coroutine in (
            service.run(),
            BoardServer(service.build_board, service.run_command).serve(class_folder()),
            audience.run(),
            service.ended.wait(),
            stopped.wait(),
        )
    ]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        # First, or a change of a lab could open its console again.
        for task in tasks:
            task.cancel()
        with suppress(TimeoutError):
            await asyncio.wait_for(service.close(), CLOSE_SECONDS)
        await asyncio.gather(*tasks, return_exceptions=True)
        await web.stop()
    return service.ended.is_set()
