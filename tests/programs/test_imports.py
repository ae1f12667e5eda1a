"""Large libraries are imported late, because the first screen and `--help` wait for them."""

import subprocess
import sys

from pghalab.command_table import COMMANDS

HEAVY = {
    "textual",
    "docker",
    "asyncssh",
    "yaml",
    "psycopg",
    "rich",
    "grpc",
    "google.protobuf",
    "etcd3",
    "urllib3",
    "platformdirs",
    "pyghostty",
    "aiohttp",
}


def loaded(code):
    result = subprocess.run(
        [sys.executable, "-c", f"{code}\nimport sys; print(*sys.modules, file=sys.stderr)"],
        capture_output=True,
        text=True,
        check=True,
    )
    return set(result.stderr.splitlines()[-1].split())


def test_help_imports_no_command_and_no_large_library():
    modules = loaded("import pghalab.cli; pghalab.cli.create_main_parser().format_help()")
    assert HEAVY & modules == set()
    assert not modules & {command.module for command in COMMANDS.values()}


def test_commands_import_only_the_libraries_that_they_need():
    needs = {"notes", "shell", "keys", "night", "drill", "serve", "class"}
    modules = [command.module for name, command in COMMANDS.items() if name not in needs]
    assert HEAVY & loaded(f"import {', '.join(modules)}") == set()
    assert HEAVY & loaded("import pghalab.commands.classroom") == {"aiohttp"}


def test_ask_imports_no_models_of_the_cluster():
    assert "pghalab.cluster.models" not in loaded("import pghalab.commands.ask")


def test_lint_imports_neither_the_journal_nor_lab_access():
    assert not {"pghalab.course.journal", "pghalab.lab.docker", "pghalab.lab.ssh"} & loaded(
        "import pghalab.commands.lint"
    )


def test_models_import_no_large_library():
    modules = (
        "lab.types",
        "lab.settings",
        "lab.host.paths",
        "course.models",
        "course.events",
        "course.progress.progress",
        "cluster.models",
    )
    assert HEAVY & loaded(f"import {', '.join(f'pghalab.{module}' for module in modules)}") == set()


def test_first_screen_imports_only_textual():
    assert HEAVY & loaded("import pghalab.commands.console, pghalab.app") == {"textual", "rich", "platformdirs"}


def test_first_screen_imports_neither_the_panes_nor_the_map():
    assert not {"pghalab.widgets.live_pane", "pghalab.cluster.map.drawing"} & loaded("import pghalab.app")


def test_first_screen_imports_neither_the_session_nor_the_loader():
    late = {"pghalab.session.session", "pghalab.course.reading.loader", "pghalab.course.events"}
    assert not late & loaded("import pghalab.app; pghalab.app.PghalabApp()")


def test_presenter_notes_import_no_lab_access():
    modules = loaded("import pghalab.commands.notes")
    assert HEAVY & modules == {"textual", "rich", "platformdirs"}
    assert not [name for name in modules if name.startswith(("pghalab.lab.docker", "pghalab.lab.ssh"))]


def test_yaml_is_imported_only_to_read_lessons():
    assert (
        HEAVY
        & loaded("import pghalab.course.running.runner, pghalab.course.reading.lint, pghalab.course.running.reporting")
        == set()
    )
    reading = loaded("import pghalab.course.reading.loader as load; load.load_course()")
    assert HEAVY & reading == {"yaml"}
