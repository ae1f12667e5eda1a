"""The clipboard and terminal windows of the user's desktop."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from pghalab import cli
from pghalab.lab.host import desktop
from pghalab.lab.host.desktop import clipboard_tools, copy_text, open_window, terminal_emulators

LOCAL = {"WAYLAND_DISPLAY": "wayland-0", "DISPLAY": ":0"}


class Host:
    def __init__(self, folder):
        self.folder = folder
        self.file = folder / "state" / "copied.txt"
        self.sent = []

    def has(self, tool, script='cat >"$0.got"; echo "$@" >"$0.words"; echo "$LC_ALL" >"$0.locale"'):
        path = self.folder / tool
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)
        return path.with_name(f"{tool}.got")

    async def copy(self, text, what="the command"):
        return await copy_text(text, what, self.file, self.sent.append)


@pytest.fixture
def host(tmp_path, monkeypatch):
    for name in ("SSH_TTY", "SSH_CONNECTION", "TMUX", "WSL_DISTRO_NAME", "PGHALAB_COPY"):
        monkeypatch.delenv(name, raising=False)
    for name, value in LOCAL.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    # The clipboard tools of this machine must not be used.
    which = shutil.which
    monkeypatch.setattr(shutil, "which", lambda name: which(name, path=str(tmp_path)))
    return Host(tmp_path)


async def test_copied_text_is_cleaned(host):
    got = host.has("wl-copy")
    host.has("xclip")
    assert await host.copy("ls \x1b]0;evil\x07ä\n") == "Copied the command with wl-copy."
    assert got.read_text() == "ls ä\n"
    assert (host.folder / "wl-copy.locale").read_text() == "C.UTF-8\n"
    assert host.sent == [] and not host.file.exists() and not (host.folder / "xclip.got").exists()


@pytest.mark.parametrize(
    "broken",
    ["echo no display >&2; exit 1", "exec sleep 60", None],
    ids=["one that fails", "one that waits for ever", "one that is not there"],
)
async def test_next_clipboard_tool_is_tried_after_a_failure(host, broken, monkeypatch):
    monkeypatch.setattr(desktop, "TOOL_SECONDS", 0.3)
    if broken is not None:
        host.has("wl-copy", broken)
    got = host.has("xclip")
    assert await host.copy("text") == "Copied the command with xclip."
    assert got.read_text() == "text"
    assert (host.folder / "xclip.words").read_text() == "-selection clipboard\n"


async def test_background_process_of_a_clipboard_tool_is_not_awaited(host):
    host.has("wl-copy", 'cat >"$0.got"; sleep 3 &')
    assert "wl-copy" in await host.copy("text")


async def test_text_goes_to_terminal_and_file_without_a_tool(host):
    said = await host.copy("text", "")
    assert said == f"Copied to your terminal's clipboard (OSC 52). If it is not there, see {host.file}"
    assert host.sent == ["text"] and host.file.read_text() == "text"
    assert host.file.stat().st_mode & 0o777 == 0o600


async def test_long_text_goes_to_the_file_only(host):
    said = await host.copy("ä" * 40_000)
    assert said == f"Copied the command to {host.file}. It is too long for the terminal's clipboard."
    assert host.sent == [] and len(host.file.read_text()) == 40_000


async def test_text_goes_to_terminal_if_the_file_fails(host):
    host.file.parent.write_text("in the way")
    said = await host.copy("text")
    assert "your terminal's clipboard (OSC 52)" in said and str(host.file) not in said
    assert host.sent == ["text"]
    with pytest.raises(OSError, match="state"):
        await host.copy("x" * 80_000)


@pytest.mark.parametrize(("choice", "sent"), [("file", []), ("terminal", ["text"])])
async def test_copy_target_can_be_chosen(host, monkeypatch, choice, sent):
    host.has("wl-copy")
    monkeypatch.setenv("PGHALAB_COPY", choice)
    said = await host.copy("text")
    assert host.sent == sent and str(host.file) in said and not (host.folder / "wl-copy.got").exists()


@pytest.mark.parametrize(
    ("known", "platform", "names"),
    [
        (LOCAL, "linux", ["wl-copy", "xclip", "xsel"]),
        ({"DISPLAY": ":0"}, "linux", ["xclip", "xsel"]),
        ({}, "linux", []),
        ({**LOCAL, "SSH_TTY": "/dev/pts/1"}, "linux", []),
        ({**LOCAL, "SSH_CONNECTION": "1 2 3 4", "TMUX": "/tmp/tmux"}, "linux", ["tmux"]),
        ({}, "darwin", ["pbcopy"]),
        ({"WSL_DISTRO_NAME": "Debian"}, "linux", ["clip.exe"]),
    ],
)
def test_clipboard_tools_for_each_desktop(known, platform, names):
    assert [tool.words[0] for tool in clipboard_tools(known, platform)] == names


async def test_windows_clipboard_gets_utf_16(host, monkeypatch):
    for name in LOCAL:
        monkeypatch.delenv(name)
    monkeypatch.setenv("WSL_DISTRO_NAME", "Debian")
    got = host.has("clip.exe")
    assert "clip.exe" in await host.copy("ä")
    assert got.read_bytes() == b"\xe4\x00", "a byte order mark would be pasted too"


ARGV = ["pghalab", "--lab", "it's", "notes"]


@pytest.mark.parametrize(
    "known", [{}, {"SSH_TTY": "/dev/pts/1", "DISPLAY": ":0"}, {"SSH_CONNECTION": "x", "DISPLAY": ":1"}]
)
def test_no_terminal_window_without_a_display(known):
    assert terminal_emulators(known, "linux", ARGV) == []


@pytest.mark.parametrize("known", [{"DISPLAY": ":0"}, {"WAYLAND_DISPLAY": "wayland-0"}])
def test_chosen_terminal_comes_first(known):
    first, *others = terminal_emulators({**known, "TERMINAL": "mine"}, "linux", ARGV)
    assert first == ("mine", "-e", *ARGV)
    assert [words[0] for words in others] == [words[0] for words in terminal_emulators(known, "linux", ARGV)]
    assert all(words[-len(ARGV) :] == tuple(ARGV) for words in others)


def test_chosen_terminal_gets_its_own_options():
    known = {"DISPLAY": ":0", "TERMINAL": "/usr/bin/ptyxis"}
    assert terminal_emulators(known, "linux", ARGV)[0] == ("/usr/bin/ptyxis", "--new-window", "--", *ARGV)


def test_macos_terminal_command_is_quoted():
    [(program, _, script)] = terminal_emulators({}, "darwin", ['a "b"\\c', "$(x)"])
    assert program == "osascript"
    assert script == 'tell application "Terminal" to do script "' + "'a \\\"b\\\"\\\\c' '$(x)'" + '"'


def test_available_terminal_is_opened(tmp_path, monkeypatch):
    made = tmp_path / "xterm"
    made.write_text('#!/bin/sh\nprintf "%s\\n" "$@" > "$0.said.new" && mv "$0.said.new" "$0.said"\n')
    made.chmod(0o700)
    for name in ("SSH_TTY", "SSH_CONNECTION", "WAYLAND_DISPLAY", "TERMINAL", "TMUX"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("DISPLAY", ":0")
    monkeypatch.setattr("sys.platform", "linux")
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setattr("shutil.which", lambda name: str(made) if name == "xterm" else None)
    begun = []
    real = subprocess.Popen

    def popen(*args, **options):
        begun.append(real(*args, **options))
        return begun[-1]

    monkeypatch.setattr(subprocess, "Popen", popen)
    assert open_window(ARGV)
    assert begun[0].wait(10) == 0
    assert (tmp_path / "xterm.said").read_text().splitlines() == ["-e", *ARGV]


@pytest.fixture
def no_window(monkeypatch):
    """An environment in which no window can be opened."""
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "TMUX"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("sys.platform", "linux")


def test_demo_opens_its_notes_in_a_window(tmp_path, monkeypatch):
    begun = []
    monkeypatch.setattr("pghalab.commands.demo.console", lambda lab, begins, **options: begun.append(lab) or 0)
    monkeypatch.setattr("pghalab.commands.demo.open_window", lambda argv: not begun.append(argv))
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    assert cli.main(["--lab", "mine", "demo", "welcome", "--notes"]) == 0
    script = str(Path(sys.executable).with_name("pghalab"))
    assert begun == [["env", f"PGHALAB_STATE_DIR={tmp_path}", script, "--lab", "mine", "notes"], "mine"]


@pytest.mark.parametrize("installed", [True, False], ids=["script", "module"])
def test_printed_command_runs_in_any_folder(no_window, installed, tmp_path, monkeypatch, capsys):
    state = tmp_path / "a state"
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(state))
    if not installed:
        monkeypatch.setattr(Path, "exists", lambda path: False)
    assert cli.main(["--lab", "mine", "demo", "--notes"]) == 1
    monkeypatch.undo()
    (command,) = [line for line in capsys.readouterr().err.splitlines() if line.endswith(" notes")]
    # Without a terminal, the notes only print that they need one.
    done = subprocess.run(["sh", "-c", command], cwd="/", env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True)
    assert "needs a terminal" in done.stderr and f"'PGHALAB_STATE_DIR={state}'" in command and "--lab mine" in command


@pytest.mark.skipif(shutil.which("tmux") is None, reason="needs tmux")
def test_window_opens_in_tmux(no_window, tmp_path, socket_folder, monkeypatch):
    monkeypatch.setenv("TMUX_TMPDIR", str(socket_folder))
    # tmux would use the user's settings and login shell, which is nologin for many accounts that run tests.
    monkeypatch.setenv("SHELL", "/bin/sh")
    start = ["tmux", "-f", "/dev/null", "new-session", "-d", "-s", "talk", "-n", "presentation", "cat"]
    subprocess.run(start, check=True)
    try:
        place = ["tmux", "display-message", "-p", "-t", "talk", "#{socket_path},#{pid},0"]
        monkeypatch.setenv("TMUX", subprocess.run(place, check=True, capture_output=True, text=True).stdout.strip())
        written = tmp_path / "it's written"
        script = 'echo "$0" > "$1"; tmux wait-for -S written; exec cat'
        assert open_window(["sh", "-c", script, "two  words", str(written)])
        subprocess.run(["tmux", "wait-for", "written"], check=True, timeout=60)
        assert written.read_text() == "two  words\n"
        windows = ["tmux", "list-windows", "-t", "talk", "-F", "#{window_active} #{window_name}"]
        listed = subprocess.run(windows, check=True, capture_output=True, text=True).stdout.splitlines()
        assert listed == ["1 presentation", "0 it's written"], "the notes open in the background"
    finally:
        subprocess.run(["tmux", "kill-server"], check=True)
