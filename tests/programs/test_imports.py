"""Heavy libraries, screens and commands are imported on first use, so that nothing else waits for them."""

import subprocess
import sys

from pghalab.command_table import COMMANDS

HEAVY = {"textual", "rich", "docker", "asyncssh", "psycopg", "aiohttp", "grpc", "etcd3", "pyghostty"}


def list_modules(code):
    """Return the modules that a new process has imported after some code."""
    result = subprocess.run(
        [sys.executable, "-c", f"{code}\nimport sys; print(*sys.modules, file=sys.stderr)"],
        capture_output=True,
        text=True,
        check=True,
    )
    return set(result.stderr.splitlines()[-1].split())


def test_help_imports_no_command_and_no_heavy_library():
    modules = list_modules("from pghalab.cli import main\ntry: main(['--help'])\nexcept SystemExit: pass")
    assert modules & HEAVY == set()
    assert modules & {command.module for command in COMMANDS.values()} == set()
    assert modules & {"markdown_it", "asyncio", "pghalab.cluster.models"} == set()


def test_ask_does_not_import_the_cluster():
    assert list_modules("import pghalab.commands.ask") & {"asyncio", "pghalab.cluster.models"} == set()


def test_commands_import_only_the_libraries_that_they_need():
    needs = {"notes", "shell", "keys", "night", "drill", "serve", "class"}
    modules = [command.module for name, command in COMMANDS.items() if name not in needs]
    assert list_modules(f"import {', '.join(modules)}") & HEAVY == set()
    assert list_modules("import pghalab.commands.classroom") & HEAVY == {"aiohttp"}
    assert list_modules("import pghalab.commands.notes") & HEAVY == {"textual", "rich"}


def test_first_screen_imports_only_textual_and_not_the_session():
    modules = list_modules("import pghalab.commands.console, pghalab.app; pghalab.app.PghalabApp()")
    assert modules & HEAVY == {"textual", "rich"}
    assert modules & {"pghalab.session.session", "pghalab.course.running", "pghalab.course.checks"} == set()
