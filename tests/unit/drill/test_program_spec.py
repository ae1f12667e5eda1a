"""The variables and placeholders of the user's program."""

from __future__ import annotations

import pytest

from pghalab.drill.models import ConnectionTarget
from pghalab.drill.program_spec import ProgramSpec, split_command

TARGET = ConnectionTarget(("10.0.0.1", "10.0.0.2"), 5432, "shop", "app", "p@ss/{user}")
URL = "postgresql://app:p%40ss%2F%7Buser%7D@10.0.0.1:5432,10.0.0.2:5432/shop"
CONNECTION = {
    "PGHOST": "10.0.0.1,10.0.0.2",
    "PGPORT": "5432",
    "PGDATABASE": "shop",
    "PGUSER": "app",
    "PGPASSWORD": "p@ss/{user}",
    "DATABASE_URL": URL,
}


def test_container_gets_only_the_connection():
    assert ProgramSpec("shop").build_environment(TARGET, {"HOME": "/home/me"}) == CONNECTION


def test_host_program_inherits_nothing_that_selects_another_server():
    kept = {"HOME": "/home/me", "PGCONNECT_TIMEOUT": "2", "PGTARGETSESSIONATTRS": "read-write"}
    other = dict.fromkeys(("PGHOSTADDR", "PGSERVICE", "PGSSLMODE", "PGHOST", "DATABASE_URL"), "production")
    assert ProgramSpec(command=("app",)).build_environment(TARGET, kept | other) == kept | CONNECTION


def test_env_sets_and_copies_variables():
    spec = ProgramSpec("shop", env=("DB={url}?a=b", "PGHOST={host}", "TOKEN", "UNSET", "DATABASE_URL", "EMPTY="))
    variables = spec.build_environment(TARGET, {"TOKEN": "{port}", "DATABASE_URL": "production"})
    assert variables == CONNECTION | {"DB": f"{URL}?a=b", "PGHOST": "10.0.0.1", "TOKEN": "{port}", "EMPTY": ""}


def test_placeholders_are_replaced_once_and_other_braces_stay():
    spec = ProgramSpec(command=("{jdbc_url}", "{password}", '{"port": {port}} {other} {} {'))
    assert spec.build_command(TARGET) == [
        "jdbc:postgresql://10.0.0.1:5432,10.0.0.2:5432/shop",
        "p@ss/{user}",
        '{"port": 5432} {other} {} {',
    ]


def test_repr_has_no_arguments_or_variables():
    assert "secret" not in repr(ProgramSpec("shop", ("secret",), ("A=secret",)))


@pytest.mark.parametrize(
    ("text", "words"),
    [("migrate --to '{url}?a=1'", ("migrate", "--to", "{url}?a=1")), ("a && b", ("sh", "-c", "a && b")), ("", ())],
)
def test_only_a_command_that_needs_a_shell_gets_one(text, words):
    assert split_command(text) == words
