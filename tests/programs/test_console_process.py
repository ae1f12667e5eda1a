"""A console in a child process, which outlives its browsers."""

import asyncio
import sys

import pytest

from pghalab.classroom.consoles.console_process import ConsoleProcess, build_environment
from tests.support.host.processes import is_alive
from tests.support.paths import ROOT
from tests.support.web.console_view import ConsoleView

APP = (sys.executable, str(ROOT / "tests/support/fake_lab/browser_app.py"))


@pytest.fixture
async def console():
    made = ConsoleProcess("class-a1", APP)
    yield made
    await made.close("The test is over.")


async def open_in(console, view):
    console.attach(view, read_only=False)
    await console.open()
    await view.until_shown(f"{view.size[0]}x{view.size[1]} typed")


async def test_new_browser_continues_where_the_last_one_was(console):
    first = ConsoleView((80, 24))
    second = ConsoleView((80, 24))
    await open_in(console, first)
    console.type(first, "aä")
    await first.until_shown("typed <aä>")
    console.detach(first)
    assert console.running and not console.attended

    console.attach(second, read_only=False)
    await second.until(lambda: second.rows == first.rows)
    assert second.modes == first.modes and second.modes.mouse and second.modes.paste and second.modes.alternate
    console.detach(second)

    larger = ConsoleView((100, 30))
    console.attach(larger, read_only=False)
    await larger.until_shown("100x30 typed <aä>")


async def test_second_tab_takes_over_and_watchers_only_see(console):
    first = ConsoleView((80, 24))
    second = ConsoleView((90, 20))
    watcher = ConsoleView((90, 20))
    await open_in(console, first)
    console.attach(watcher, read_only=True)
    assert ("size", (80, 24)) in watcher.messages
    console.attach(second, read_only=False)
    assert first.messages[-1] == ("moved", None)
    assert watcher.messages[-1] == ("size", (90, 20))
    for view in (first, watcher):
        console.type(view, "no")
    console.type(second, "yc")
    for view in (second, watcher):
        await view.until_shown("90x20 typed <yc>")
    await second.until(lambda: ("copy", "copied text, ä") in second.messages)
    assert all(kind != "copy" for kind, _ in watcher.messages), "the clipboard of those who watch stays theirs"


async def test_participant_sees_after_a_reload_that_the_instructor_may_type(console):
    first = ConsoleView()
    again = ConsoleView()
    watcher = ConsoleView()
    console.attach(first, read_only=False)
    console.attach(watcher, read_only=True)
    console.ask_to_type(watcher)
    console.answer(first, True)
    console.detach(first)
    console.attach(again, read_only=False)
    assert ("shared", True) in again.messages
    console.answer(again, False)
    assert watcher.messages[-1] == ("shared", False)


async def test_participant_is_asked_until_they_answer(console):
    watcher, *views = (ConsoleView() for _ in range(4))
    console.attach(watcher, read_only=True)
    console.ask_to_type(watcher)
    asked = []
    for view in views:
        console.attach(view, read_only=False)
        asked.append(("asked", None) in view.messages)
        if view is views[1]:
            console.answer(view, False)
        console.detach(view)
    assert asked == [True, True, False]


async def test_escape_and_the_next_key_stay_apart(console):
    view = ConsoleView()
    await open_in(console, view)
    for key in ("\x1b", "r"):
        console.type(view, key)
    await view.until_shown("typed <escaper>")


async def test_output_is_read_without_a_browser(console):
    view = ConsoleView((200, 60))
    await open_in(console, view)
    # Each key repaints; a pipe holds 64 KiB.
    console.type(view, "k" * 2000)
    console.detach(view)
    back = ConsoleView((200, 60))
    console.attach(back, read_only=False)
    console.type(back, "z")
    await back.until_shown("z>")


async def test_files_are_delivered_to_the_browser(console):
    view = ConsoleView()
    await open_in(console, view)
    console.type(view, "d")
    await view.until(lambda: any(kind == "deliver_file_start" for kind, _ in view.messages))
    key = dict(view.messages)["deliver_file_start"]
    assert (await console.downloads.get_download_metadata(key)).file_name == "long.txt"
    assert b"".join([part async for part in console.downloads.download(key)]) == b"x" * 200_000


async def test_closed_console_shows_the_reason_and_opens_again(console):
    view = ConsoleView()
    await open_in(console, view)
    console.type(view, "a")
    await view.until_shown("typed <a>")
    await console.close("Your lab is being reset.")
    assert not console.running and view.messages[-1] == ("closed", "Your lab is being reset.")
    late = ConsoleView()
    console.attach(late, read_only=False)
    assert late.messages == [("closed", "Your lab is being reset.")]
    await console.reopen()
    await late.until_shown("80x24 typed <>")


async def test_browser_does_not_open_a_console_that_is_being_closed(console):
    await open_in(console, ConsoleView())
    await asyncio.gather(console.close("Your lab is being reset."), console.open())
    assert not console.running and console.reason


async def test_console_that_ends_by_itself_is_reported_and_opens_again(console):
    view = ConsoleView()
    await open_in(console, view)
    console.type(view, "e")
    await view.until(lambda: ("ended", None) in view.messages)
    await console.open()
    await view.until_shown("80x24 typed <>")


async def test_console_ends_with_its_server():
    program = (
        "import asyncio, os, sys\n"
        "from pghalab.classroom.consoles.console_process import ConsoleProcess\n"
        "async def main():\n"
        f"    console = ConsoleProcess('class-a1', {APP!r})\n"
        "    await console.open()\n"
        "    while not console.modes: await asyncio.sleep(0.01)\n"
        "    print(console._process.pid, flush=True)\n"
        "    await asyncio.sleep(60)\n"
        "asyncio.run(main())\n"
    )
    server = await asyncio.create_subprocess_exec(sys.executable, "-c", program, stdout=asyncio.subprocess.PIPE)
    pid = int(await server.stdout.readline())
    server.kill()
    await server.wait()
    async with asyncio.timeout(30):
        while is_alive(pid):
            await asyncio.sleep(0.05)


def test_console_gets_little_of_the_servers_environment():
    known = {"HOME": "/root", "AWS_SECRET_ACCESS_KEY": "x", "PGHALAB_PASSWORD": "x", "SSH_AUTH_SOCK": "x"}
    made = build_environment(known, (100, 30))
    assert made["HOME"] == "/root" and made["COLUMNS"] == "100" and "x" not in made.values()
