"""The actions of the console, and the keys that a user assigns to them."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

import pghalab
from pghalab.actions import ACTIONS, KEY_CONTEXTS, contexts_overlap
from pghalab.cli import main
from pghalab.keymap import NO_KEY, format_key, keys_of, load, normalize_key, parse
from pghalab.lab.host import user_settings
from pghalab.lab.host.paths import user_settings_file
from pghalab.lab.host.user_settings import MAX_LINES, InvalidSetting
from tests.support.paths import DATA

VITAL = (
    "app.help", "home.continue", "home.lab", "home.doctor", "home.shell", "home.live", "home.stop",
    "lesson.stop", "lesson.run", "lesson.next", "lesson.previous", "lesson.hint", "lesson.shell", "lesson.type",
    "lesson.zoom", "lesson.home", "lesson.edit", "lesson.copy", "lesson.log", "lesson.look", "shell.leave",
    "live.back", "log.back", "wide.back", "lab.back", "lab.stop", "doctor.back", "confirm.yes", "confirm.no",
    "edit.run", "settings.create", "lesson.present", "demo.next", "demo.back", "demo.black", "demo.out", "demo.pause",
    "demo.again", "demo.mend", "demo.skip", "demo.jump", "demo.shell", "demo.take", "demo.cluster",
)  # fmt: skip


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))


def keymap(*lines: str) -> str:
    return "\n".join(["[keymap]", *lines])


def read(text: str) -> tuple[dict[str, tuple[str, ...]], list[str]]:
    settings = user_settings.read(text)
    return parse(settings), settings.problems()


def test_important_actions_have_two_keys() -> None:
    assert [name for name in VITAL if len(keys_of(name, {})) < 2] == []
    leave = {action.action for action in KEY_CONTEXTS["app"].actions if action.name.startswith("quit")}
    assert leave == {"quit"}


def test_action_ids_are_unique_and_keys_have_textual_names() -> None:
    assert len(ACTIONS) == sum(len(place.actions) for place in KEY_CONTEXTS.values())
    for name in ACTIONS:
        assert [normalize_key(key) for key in keys_of(name, {})] == list(keys_of(name, {})), name


def test_keys_of_a_screen_are_unique() -> None:
    for place in KEY_CONTEXTS.values():
        keys = [key for action in place.actions for key in action.keys.split(",")]
        assert len(set(keys)) == len(keys), place.title


def test_key_that_goes_on_in_the_shell_yields_to_the_keymap() -> None:
    assert read(keymap('shell.leave = "ctrl+o"')) == ({"shell.leave": ("ctrl+o",), "typing.go-on": (NO_KEY,)}, [])


def test_new_key_yields_to_the_keymap(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(ACTIONS, "lesson.notes", ACTIONS["lesson.notes"]._replace(keys="N,ctrl+n", added=("ctrl+n",)))
    monkeypatch.setitem(ACTIONS, "lesson.skip", ACTIONS["lesson.skip"]._replace(keys="ctrl+k", added=("ctrl+k",)))
    found, wrong = read(keymap('lesson.run = "ctrl+n, ctrl+k"'))
    assert not wrong
    assert found == {"lesson.run": ("ctrl+n", "ctrl+k"), "lesson.notes": ("N",), "lesson.skip": (NO_KEY,)}


def test_keys_added_after_the_first_release_are_marked() -> None:
    first = dict(line.split() for line in (DATA / "first-release-keys.txt").read_text().splitlines())
    for name, action in ACTIONS.items():
        new = set(action.keys.split(",")) - set(first.get(name, "").split(","))
        assert set(action.added) == new, f"{name}: `added` names the keys that it did not have in the first release"


def test_texts_name_only_known_actions() -> None:
    for path in Path(pghalab.__file__).parent.rglob("*.py"):
        source = path.read_text()
        unknown = {
            name for name in re.findall(r"\{([a-z-]+\.[a-z-]+)\}", source) if name.partition(".")[0] in KEY_CONTEXTS
        }
        if unknown := unknown - set(ACTIONS):
            # In an f-string, the same form is an expression.
            texts = [node.value for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Constant)]
            assert not [text for text in texts for name in unknown if f"{{{name}}}" in str(text)], path
        assert not re.search(r"\bBinding\(", source) or path.match("widgets/keys.py"), path


@pytest.mark.parametrize(
    ("written", "key", "name"),
    [
        ("r", "r", "r"),
        ("R", "R", "R"),
        ("shift+r", "R", "R"),
        ("?", "question_mark", "?"),
        ("question_mark", "question_mark", "?"),
        ("+", "plus", "+"),
        ("-", "minus", "-"),
        ("/", "slash", "/"),
        ("_", "underscore", "_"),
        ("ctrl++", "ctrl+plus", "Ctrl-+"),
        ("Ctrl+R", "ctrl+r", "Ctrl+R"),
        ("ctrl+]", "ctrl+right_square_bracket", "Ctrl-]"),
        ("shift+ctrl+c", "ctrl+shift+c", "Ctrl+Shift+C"),
        ("F9", "f9", "F9"),
        ("PgUp", "pageup", "PgUp"),
        ("Esc", "escape", "Escape"),
        ("space", "space", "space"),
        ("ö", "ö", "ö"),
        ("alt+left", "alt+left", "Alt+←"),
    ],
)
def test_spellings_of_a_key(written: str, key: str, name: str) -> None:
    assert normalize_key(written) == key
    assert normalize_key(key) == key
    assert format_key(key) == name


@pytest.mark.parametrize(
    "written", ["", " ", "f25", "f0", "strg+r", "ctrl+", "ctrl", "rr", "ctrl+ctrl+r", "\x1b", "\u202e", "a\nb", "++"]
)
def test_invalid_keys_are_refused(written: str) -> None:
    with pytest.raises(InvalidSetting):
        normalize_key(written)


def test_invalid_line_is_reported_and_the_others_apply() -> None:
    found, wrong = read(
        keymap(
            "# what I am used to",
            'lesson.run = "f10, R"',
            'lesson.fly = "f13"',
            '"lesson.hint" = "rr"',
            "lesson.next = f14",
            'lesson.stop = ["x"]',
            'lesson.previous = "K"  # back',
        )
    )
    assert found == {"lesson.run": ("f10", "R"), "lesson.previous": ("K",)}
    assert [line.partition(":")[0] for line in wrong[:3]] == ["line 4", "line 5", "line 6"]
    assert "no action 'lesson.fly'" in wrong[0] and "pghalab keys" in wrong[0]
    assert "`rr` is not a key" in wrong[1]
    assert "of the form" in wrong[2]
    assert "one pair of quotation marks" in wrong[3]
    assert len(wrong) == 4


@pytest.mark.parametrize(
    ("lines", "holds", "message"),
    [
        (['lesson.run = "n"'], [], "lesson.run keeps its keys: n is the key of lesson.next"),
        (['lesson.run = "?"'], [], "? is the key of app.help"),
        (['lesson.run = "j"'], [], "j is the key of scroll.down"),
        (['scroll.down = "n"'], [], "n is the key of"),
        (['lesson.run = "n"', 'lesson.next = "r"'], ["lesson.next", "lesson.run"], ""),
        (['lesson.run = "f10"', 'lesson.next = "f10"'], ["lesson.run"], "lesson.next keeps its keys"),
        # Without the invalid line, the action has its default key.
        (['lesson.run = "n"', 'lesson.next = "h"'], [], "n is the key of lesson.next"),
        (['home.continue = "f10"', 'lesson.run = "f10"'], ["home.continue", "lesson.run"], ""),
        (['confirm.yes = "r"'], ["confirm.yes"], ""),
        (['app.quit = "Q, ctrl+q"'], [], "Q would no longer type"),
        (['app.lab = "l"'], [], "l is the key of"),
    ],
)
def test_conflicting_keys_are_refused(lines: list[str], holds: list[str], message: str) -> None:
    found, wrong = read(keymap(*lines))
    assert sorted(found) == holds
    assert message in " ".join(wrong)
    assert bool(wrong) == bool(message)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('lesson.run = "up"', "↑ is not free"),
        ('lesson.run = "ctrl+p"', "it opens the palette"),
        ('lesson.run = "ctrl+["', "terminals send it as Escape"),
        ('shell.leave = "x"', "x would no longer type"),
        ('lesson.next-shell = "m"', "m would no longer type"),
        ('edit.run = "space"', "space would no longer type"),
    ],
)
def test_reserved_keys_are_refused(line: str, message: str) -> None:
    found, wrong = read(keymap(line))
    assert found == {} and message in wrong[0]


def test_screens_without_overlap_share_keys() -> None:
    assert (
        not contexts_overlap("home", "lesson")
        and contexts_overlap("quorum", "lesson")
        and contexts_overlap("question", "app")
    )
    assert not contexts_overlap("confirm", "app")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("run = 1", "such as [keymap]"),
        ("[keys]\nlesson.run = 'x'", "unknown section"),
        (keymap('lesson.run = "f10"', 'lesson.run = "f10"'), "line 2 already sets lesson.run"),
        (keymap('lesson.run = "f9, f10, f11, f12, f13, f14"'), "5 keys at most"),
        (keymap("a = " + "[" * 50_000), "not of the form"),
        ("[keymap]\n" + "\n" * MAX_LINES + 'lesson.run = "f9"', "only the first"),
        (keymap("\x1b[2Jevil\u202e = 1"), "not of the form"),
    ],
)
def test_valid_lines_of_an_invalid_file_apply(text: str, message: str) -> None:
    found, wrong = read(text)
    assert message in " ".join(wrong)
    assert set(found) <= {"lesson.run"}
    assert all(line.isprintable() and len(line) < 300 for line in wrong)


def test_settings_file_is_optional(tmp_path: Path) -> None:
    assert load() == ({}, [])
    user_settings_file().parent.mkdir(parents=True)
    user_settings_file().write_text(keymap('lesson.run = "f10"', 'x.y = "f9"'))
    found, wrong = load()
    assert found == {"lesson.run": ("f10",)}
    assert wrong[0].startswith(f"{user_settings_file()}, line 3: ")


@pytest.mark.parametrize("content", [b"\xe9", b"\0" * 100, b"x" * 200_000])
def test_unreadable_file_changes_nothing(content: bytes) -> None:
    user_settings_file().parent.mkdir(parents=True)
    user_settings_file().write_bytes(content)
    found, wrong = load()
    assert found == {} and "Cannot use" in wrong[0]


def test_keys_command_lists_keys_and_invalid_lines(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["keys"]) == 0
    listed = capsys.readouterr().out
    assert f"{'  lesson.run':<26} r  F5" in listed
    assert "Ctrl-] always leaves `pghalab shell` and the full-screen shell" in listed
    user_settings_file().parent.mkdir(parents=True)
    user_settings_file().write_text(keymap('lesson.run = "f10"', 'lesson.next = "f10"'))
    assert main(["keys"]) == 1
    printed = capsys.readouterr()
    assert "* lesson.run " in printed.out and "  F10 " in printed.out
    assert "line 3: lesson.next keeps its keys: F10 is the key of lesson.run." in printed.err


def test_no_break_space_is_named_outside_of_texts_and_comments():
    settings = user_settings.read('[keymap]\nlesson.run =\u00a0"R"\n[demo]\ntitle = "a\u00a0b" # c\u00a0d\n')
    (problem,) = settings.problems()
    assert problem.startswith("line 2: ") and "no-break space" in problem
