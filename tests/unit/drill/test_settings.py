"""The user's settings: the forms of their file, the chosen values, and Patroni's corrections."""

from __future__ import annotations

import io
import json
import random
import time
from pathlib import Path

import pytest
import yaml

from pghalab.drill import settings_file
from pghalab.drill.models import SettingsResult
from pghalab.drill.report import _format_settings
from pghalab.drill.setting_names import is_mistake
from pghalab.drill.settings import PatroniSettings, describe_settings, find_effective, read_user_settings
from pghalab.lab.types import LabError

SHOWN = """\
loop_wait: 5
postgresql:
  parameters:
    archive_command: cp %p /srv/hunter2
    synchronous_commit: remote_apply
  use_pg_rewind: true
slots:
  hunter: {type: physical}
synchronous_mode: quorum
ttl: 25
"""
JSON = json.dumps(yaml.safe_load(SHOWN.replace("/srv", "/😀")))
WHOLE = """\
scope: hunter
ttl: 99
bootstrap:
  dcs:
    ttl: 40
    postgresql: {use_slots: false, parameters: {synchronous_commit: local}}
  users: {hunter: {password: hunter2}}
postgresql:
  use_slots: true
  use_pg_rewind: true
  authentication: {superuser: {password: hunter2}}
  parameters: {synchronous_commit: off, "hunter 2": x}
"""
LOG = """\
WARNING: loop_wait=0 can't be smaller than 1, adjusting...
WARNING: ttl=10 can't be smaller than 20, adjusting...
WARNING: Violated the rule "loop_wait + 2*retry_timeout <= ttl", where ttl=20. \
Adjusting loop_wait from 1 to 1 and retry_timeout from 10 to 9
"""


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def read(content: str | bytes) -> PatroniSettings:
    Path("s.yaml").write_bytes(content.encode() if isinstance(content, str) else content)
    return read_user_settings("s.yaml")


def test_known_settings_are_applied_and_others_named() -> None:
    user = read(SHOWN)
    assert user.applied == (
        "ttl: 25",
        "loop_wait: 5",
        "synchronous_mode: quorum",
        "use_pg_rewind: true",
        "synchronous_commit: remote_apply",
    )
    assert user.ignored == ("postgresql.parameters.archive_command", "slots")
    assert (user.patch["ttl"], user.patch["retry_timeout"], user.patch["synchronous_mode"]) == (25, 10, "quorum")
    assert "hunter" not in repr(user)


FORMS: dict[str, str | bytes] = {
    "windows": SHOWN.replace("\n", "\r\n"),
    "bom": SHOWN.encode("utf-8-sig"),
    "prompts": f"postgres@db1:~$ patronictl show-config\n{SHOWN}\n[root@db1 ~]# \n",
    "powershell": f"PS C:\\> ssh db1 patronictl show-config\n{SHOWN}PS C:\\>".replace("\n", "\r\n"),
    "zsh": f"\n➜  ~ sudo patronictl -c /etc/patroni.yml show-config shop\n{SHOWN}\n➜  ~ ",
    "comments like prompts": "ttl: 25 # from show-config\n" + SHOWN.replace("\nttl: 25", " # 100%"),
    "json": JSON,
    "json with tabs": json.dumps(json.loads(JSON), indent="\t"),
    "strings": SHOWN.replace("25", '"25"')
    .replace("true", "'On'")
    .replace("quorum", "QUORUM")
    .replace("archive", "Archive"),
    "merges": SHOWN.replace("ttl: 25", "<<: [&a {ttl: 25, loop_wait: 1}, {ttl: 50}, *a]"),
    "markers": f"---\n{SHOWN}retry_timeout: null\n---\n",
}


@pytest.mark.parametrize("form", FORMS)
def test_form_of_the_file_does_not_matter(form: str) -> None:
    assert read(FORMS[form]) == read(SHOWN)


def test_dash_reads_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(SHOWN.encode())))
    assert read_user_settings("-") == read(SHOWN)


def test_whole_file_has_the_precedence_of_patroni() -> None:
    user = read(WHOLE)
    assert user.applied == ("ttl: 40", "use_pg_rewind: true", "use_slots: false", "synchronous_commit: off")
    assert user.ignored == (
        "bootstrap.users",
        "other keys of postgresql.parameters",
        "postgresql.authentication",
        "scope",
    )
    assert "reads bootstrap.dcs only once" in user.notes[0]
    assert "ignores ttl and postgresql.use_slots" in user.notes[1]


def test_differences_from_the_file_are_reported() -> None:
    user = read("pause: true\nsynchronous_node_count: 3\nmaster_start_timeout: 0\n")
    assert "pause" not in user.patch
    assert (user.patch["synchronous_node_count"], user.patch["primary_start_timeout"]) == (2, 0)
    assert user.patch["postgresql"]["use_pg_rewind"] is False
    for words in ("paused", "only 2 replicas", "use_pg_rewind: false"):
        assert words in " ".join(user.notes)


def test_key_in_another_case_is_ignored_as_by_patroni() -> None:
    user = read("ttl: 25\nSynchronous_Mode: true\npostgresql: {parameters: {Synchronous_Commit: off}}\n")
    assert user.applied == ("ttl: 25", "synchronous_commit: off")
    assert "Patroni ignores Synchronous_Mode" in user.notes[0]
    assert user.ignored == ("Synchronous_Mode",)
    with pytest.raises(LabError, match="lower case"):
        read("TTL: 25\n")


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("synchronus_mode_strict: true", "Did you mean synchronous_mode_strict?"),
        ("synchronous-mode: true", "Did you mean synchronous_mode?"),
        ("postgresql: {paramters: {work_mem: 1MB}}", "Did you mean parameters?"),
        ("postgresql: {parameters: {synchronous_comit: off}}", "Did you mean synchronous_commit?"),
        ("postgresql: {parameters: {synchronous_mode: true}}", "It belongs at the top level"),
        ("postgresql: {failsave_mode: true}", "Did you mean failsafe_mode? It belongs at the top level"),
        ("use_pg_rewind: true", "It belongs under postgresql in"),
        ("synchronous_commit: off", "It belongs under postgresql.parameters in"),
    ],
)
def test_mistake_is_not_listed_as_a_limit_of_the_lab(line: str, advice: str) -> None:
    user = read(f"ttl: 25\n{line}\n")
    assert user.applied == ("ttl: 25",)
    assert len(user.ignored) == 1, "scripts read this list in the JSON"
    printed = " ".join(_format_settings(SettingsResult(user.applied, (), user.ignored, user.notes)))
    assert "reproduced" not in printed
    assert f"has no effect, in the drill or on your cluster. {advice}" in user.notes[0]


def test_valid_setting_with_a_similar_name_is_not_a_mistake() -> None:
    user = read(
        "bootstrap: {dcs: {member_slots_ttl: 1h}, pg_hba: []}\n"
        "postgresql: {pg_rewind: [], parameters: {cache.ttl: 1, log_connections: on, wal_keep_segments: 8}}\n"
    )
    assert len(user.ignored) == 6
    assert not any(map(is_mistake, user.ignored))


def test_settings_that_no_failure_depends_on_are_named() -> None:
    user = read("ttl: 25\nfailsafe_mode: true\nprimary_start_timeout: 0\n")
    assert describe_settings(user, "", ["crash"]).untested == ("failsafe_mode: true", "primary_start_timeout: 0")


def test_new_name_overrides_old_name() -> None:
    user = read("primary_stop_timeout: 5\nmaster_stop_timeout: 9\n")
    assert (user.applied, user.ignored) == (("primary_stop_timeout: 5",), ())


BOMB = "a0: &a0 {x: 1}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [{f'*a{n}, ' * 9}]}}\n" for n in range(12))
ERRORS: dict[str, str | bytes] = {
    "s.yaml, line 2: ttl must be a whole number from 0 to 600": "loop_wait: 1\nttl: hunter2",
    "line 1: ttl must be": "ttl: 601",
    "without a unit": "maximum_lag_on_failover: 1MB",
    "leading zero": "ttl: 030",
    "must be true, false or quorum": "synchronous_mode: [hunter2]",
    "line 2: this is not valid YAML or JSON: found undefined alias": "ttl: 30\npassword: *hunter2",
    "line 2: this is not valid": 'ttl: 30\npassword: "hunter2\na: 1\n',
    "not valid YAML": "ttl=20\nloop_wait: 5\n",
    "s.yaml: it is not UTF-8": f"# für uns\n{SHOWN}".encode("latin-1"),
    "s.yaml, line 1: this is not valid YAML or JSON: found character": f"```yaml\n{SHOWN}```\n",
    "line 12: this is not valid YAML or JSON: could not find expected ':'": f"$ patronictl show-config\n{SHOWN}ttl=9\n",
    "characters are not allowed": f"\x1b[1m{SHOWN}",
    "s.yaml, line 2: this line is indented with a tab": "postgresql:\n\tuse_slots: true",
    "postgresql must have": "ttl: 30\npostgresql: hunter2",
    "several YAML documents": "ttl: 30\n---\nttl: 40",
    "no setting of Patroni": "services: {db: hunter2}",
    "no setting": "",
    "no bootstrap.dcs": "scope: a\npostgresql: {use_pg_rewind: true}",
    "larger than 1 MB": "#" * 1_000_001,
    "including those of aliases": BOMB,
    "more than 20000 values": "- a\n" * 200_000,
    "nested deeper|nesting depth": "[" * 500_000,
    "deeper than 20": "ttl: &a {b: *a}",
}


@pytest.mark.parametrize("message", ERRORS)
def test_unusable_file_is_refused_quickly_and_not_quoted(message: str) -> None:
    start = time.process_time()
    with pytest.raises(LabError, match=message) as caught:
        read(ERRORS[message])
    assert "hunter" not in str(caught.value)
    assert time.process_time() - start < 5


def test_parser_without_libyaml_does_not_quote_a_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(settings_file, "_LOADER", yaml.BaseLoader)
    with pytest.raises(LabError, match="found undefined alias") as caught:
        read("ttl: 30\npassword: *hunter2")
    assert "hunter" not in str(caught.value)


def test_missing_file_is_named() -> None:
    with pytest.raises(LabError, match="absent: it cannot be read"):
        read_user_settings("absent")


def test_damaged_file_gives_settings_or_an_error_without_its_password() -> None:
    chance = random.Random(1)
    refused = 0
    for _ in range(500):
        text = chance.choice([SHOWN, WHOLE, JSON])
        for _ in range(chance.randint(1, 3)):
            at = chance.randrange(len(text))
            text = text[:at] + chance.choice([*"\n\t\0 :{}[]&*!?|'\"#", "<<: ", ""]) + text[at + chance.randrange(3) :]
        try:
            shown = repr(read(text))
        except LabError as error:
            shown = str(error)
            refused = refused + 1
        assert "hunter2" not in shown, text
    assert 0 < refused < 500


def test_corrections_come_from_the_log_once() -> None:
    user = read("ttl: 10\nloop_wait: 0")
    assert describe_settings(user, "", ()).changed == ()
    assert describe_settings(user, LOG * 3, ()).changed == (
        "Patroni changed loop_wait from 0 to 1, because that is its minimum.",
        "Patroni changed ttl from 10 to 20, because that is its minimum.",
        "Patroni changed retry_timeout from 10 to 9, because it requires loop_wait + 2*retry_timeout <= ttl.",
    )
    effective = find_effective(user.patch, LOG * 3)
    assert (effective["ttl"], effective["loop_wait"], effective["retry_timeout"]) == (20, 1, 9)


def test_effective_settings_have_defaults_and_skip_corrections_of_other_values() -> None:
    config = {"ttl": "40", "retry_timeout": 5, "synchronous_mode": "on", "master_start_timeout": 0}
    assert find_effective(config, LOG) == {
        "ttl": 40,
        "loop_wait": 10,
        "retry_timeout": 5,
        "synchronous_mode": True,
        "synchronous_mode_strict": False,
        "failsafe_mode": False,
        "maximum_lag_on_failover": 1048576,
        "primary_start_timeout": 0,
        "synchronous_commit": "on",
    }
