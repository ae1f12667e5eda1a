"""Large libraries are imported late, because the first screen and `--help` wait for them."""

import subprocess
import sys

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


def test_command_line_imports_no_large_library():
    assert HEAVY & loaded("import pghalab.cli; pghalab.cli.parser()") == set()
    modules = loaded("import pghalab.cli; pghalab.cli.parser(['--help']).format_help()")
    assert {name for name in modules if name.startswith("pghalab.commands.")} == {"pghalab.commands.parser"}


def test_models_import_no_large_library():
    modules = (
        "lab.types", "lab.settings", "lab.host.paths", "course.models", "course.events", "course.progress.progress",
        "cluster.models",
    )  # fmt: skip
    assert HEAVY & loaded(f"import {', '.join(f'pghalab.{module}' for module in modules)}") == set()


def test_first_screen_imports_only_textual():
    assert HEAVY & loaded("import pghalab.app") == {"textual", "rich", "platformdirs"}


def test_presenter_notes_import_no_lab_access():
    modules = loaded("import pghalab.commands.present, pghalab.presenter.screens.notes")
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
