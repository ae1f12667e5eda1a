"""The actions of the console, and the keys that a user assigns to them."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

import pghalab
from pghalab.actions import ACTIONS, KEY_CONTEXTS, contexts_overlap
from pghalab.cli import main
from pghalab.keymap import NO_KEY, format_key, keys_of, load, normalize_key
from pghalab.lab.host.paths import user_settings_file
from pghalab.lab.host.user_settings import InvalidSetting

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
    user_settings_file().parent.mkdir(parents=True, exist_ok=True)
    user_settings_file().write_text(text, encoding="utf-8")
    return load()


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


def test_default_key_yields_to_the_keymap(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(ACTIONS, "lesson.notes", ACTIONS["lesson.notes"]._replace(keys="N,ctrl+n"))
    monkeypatch.setitem(ACTIONS, "lesson.skip", ACTIONS["lesson.skip"]._replace(keys="ctrl+k"))
    found, wrong = read(keymap('lesson.run = "ctrl+n, ctrl+k"'))
    assert not wrong
    assert found == {"lesson.run": ("ctrl+n", "ctrl+k"), "lesson.notes": ("N",), "lesson.skip": (NO_KEY,)}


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
            'lesson.stop = ["x"]',
            'lesson.previous = "K"  # back',
        )
    )
    assert (found["lesson.run"], found["lesson.previous"]) == (("f10", "R"), ("K",))
    assert [line.partition(", ")[2] for line in wrong] == [
        "`lesson.fly`: there is no such action; `pghalab keys` lists them.",
        "`lesson.stop`: write all keys in one pair of quotation marks, separated by commas.",
        "`lesson.hint`: `rr` is not a key.",
    ]


@pytest.mark.parametrize(
    ("lines", "holds", "message"),
    [
        (['lesson.run = "n"', 'lesson.next = "r"'], ["lesson.next", "lesson.run"], ""),
        (['lesson.run = "f10"', 'lesson.next = "f10"'], ["lesson.run"], "F10 is the key of lesson.run"),
        (['home.continue = "f10"', 'lesson.run = "f10"'], ["home.continue", "lesson.run"], ""),
        (['confirm.yes = "r"'], ["confirm.yes"], ""),
        (['app.quit = "Q, ctrl+q"'], [], "Q would no longer type"),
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
        ("run = 1", "`run`: the sections are [keymap]"),
        ("[keys]\nlesson.run = 'x'", "`keys`: the sections are"),
        (keymap('lesson.run = "f10"', 'lesson.run = "f10"'), "Cannot overwrite a value (at "),
        (keymap('lesson.run = "f9, f10, f11, f12, f13, f14"'), "5 keys at most"),
        (keymap('lesson.run =\u00a0"R"'), "at line 2, column 13"),
        (keymap("a = " + "[" * 50_000), "None of its settings applies"),
        (keymap('"\\u001b[2Jevil\u202e" = 1'), "`evil`: there is no such action"),
    ],
)
def test_invalid_file_is_reported_with_its_name(text: str, message: str) -> None:
    found, wrong = read(text)
    assert message in " ".join(wrong)
    assert found == {} and str(user_settings_file()) in wrong[0]
    assert all(line.isprintable() and len(line) < 400 for line in wrong)


def test_settings_file_is_optional(tmp_path: Path) -> None:
    assert load() == ({}, [])
    user_settings_file().parent.mkdir(parents=True)
    user_settings_file().write_text(keymap('lesson.run = "f10"', 'x.y = "f9"'))
    found, wrong = load()
    assert found == {"lesson.run": ("f10",)}
    assert wrong[0].startswith(f"{user_settings_file()}, `x.y`: ")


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
    assert "`lesson.next`: F10 is the key of lesson.run." in printed.err
