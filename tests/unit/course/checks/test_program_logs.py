"""The decisive line of a start, from the logs of real ones."""

from contextlib import aclosing

import pytest

from pghalab.course.checks.probe import ClusterProbe
from pghalab.course.checks.program_logs import MAX_QUOTE_CHARACTERS, read_exit, read_repeated_line
from tests.support.fake_lab.files import FIRST_STARTS, put_logs, put_recorded_logs


@pytest.fixture
def node(lab):
    return lab.nodes["pgha1"]


async def ask(lab, read, program="patroni"):
    async with aclosing(ClusterProbe(lab)) as probe:
        return await read(probe, lab.nodes["pgha1"], program)


def recorded(name):
    return (FIRST_STARTS / name).read_text()


@pytest.mark.parametrize(
    ("program", "start", "words"),
    [
        ("patroni", "data-dir", "exited after 1 s: KeyError: 'data_dir'"),
        ("patroni", "bin-dir", "No such file or directory: '/usr/pgsql-16/bin/initdb'"),
        ("patroni", "encoding", 'initdb: error: "UTF11" is not'),
        ("patroni", "roles", "exited after 7 s: FileNotFoundError"),
        ("patroni", "yaml", "exited: yaml.scanner.ScannerError"),
        ("patroni", "no-dcs", "Can not find suitable configuration"),
        ("patroni", "other-system", "1 s: system ID mismatch"),
        ("etcd", "etcd-yaml", "yaml: line 4: mapping values"),
        ("etcd", "etcd-bind", "bind: cannot assign requested address"),
    ],
)
async def test_exit_is_quoted_until_the_program_runs_again(lab, node, program, start, words):
    put_recorded_logs(node, program, start)
    assert words in (await ask(lab, read_exit, program)).describe()
    node.processes[program] = "postgres"
    assert await ask(lab, read_exit, program) is None


@pytest.mark.parametrize("start", ["ok", "password", "etcd-v2"])
async def test_killed_program_has_not_exited_with_its_last_error(lab, node, start):
    put_recorded_logs(node, "patroni", start)
    assert await ask(lab, read_exit) is None


async def test_earlier_start_is_not_quoted(lab, node):
    earlier = recorded("other-system/patroni.log")
    put_logs(node, "patroni", (0, earlier + recorded("data-dir/patroni.log")))
    assert await ask(lab, read_exit) is None
    put_logs(node, "patroni", (60, earlier), (0, ""))
    assert await ask(lab, read_exit) is None
    put_logs(node, "patroni", (1, recorded("ok/patroni.log")), (0, recorded("yaml/patroni.out")))
    assert (await ask(lab, read_exit)).seconds is None


@pytest.mark.parametrize(
    ("program", "start", "words"),
    [
        ("patroni", "etcd-v2", "404 page not found"),
        ("patroni", "password", 'password authentication failed for user "replicator"'),
        ("etcd", "etcd-token", "cluster ID mismatch"),
    ],
)
async def test_repeated_error_is_quoted_while_it_is_recent(lab, node, program, start, words):
    put_recorded_logs(node, program, start)
    assert words in await ask(lab, read_repeated_line, program)
    put_recorded_logs(node, program, start, age=60)
    assert await ask(lab, read_repeated_line, program) == ""


@pytest.mark.parametrize(("count", "is_quoted"), [(2, False), (50, True)])
async def test_errors_of_one_moment_count_only_as_a_flood(lab, node, count, is_quoted):
    line = recorded("etcd-token/etcd-standalone.log").splitlines(keepends=True)[0]
    put_logs(node, "etcd", (0, line * count))
    assert bool(await ask(lab, read_repeated_line, "etcd")) is is_quoted


async def test_error_ends_with_a_quiet_loop(lab, node):
    put_logs(node, "patroni", (0, recorded("password/patroni.log") + recorded("ok/patroni.log").splitlines()[-1]))
    assert await ask(lab, read_repeated_line) == ""


async def test_slow_start_of_the_server_repeats_no_error(lab, node):
    loop = ["INFO: Lock owner: None; I am pgha1", "INFO: bootstrap in progress"]
    request = [
        "INFO: establishing a new patroni heartbeat connection to postgres",
        "WARNING: Retry got exception: connection problems",
    ]
    log = ""
    for second, line in enumerate([*loop, *loop, *request, *request, *request], 10):
        log += f"2027-01-09 16:26:{second},000 {line}\n"
        put_logs(node, "patroni", (0, log))
        assert await ask(lab, read_repeated_line) == "", line


async def test_quote_is_short_text_without_the_password(lab, node):
    put_logs(node, "patroni", (0, f"nohup: \x1b[2J password={lab.password} {'x' * 999}"))
    error = (await ask(lab, read_exit)).error
    assert len(error) == MAX_QUOTE_CHARACTERS and error.isprintable() and lab.password not in error


@pytest.mark.parametrize(
    ("printed", "quote"),
    [("pg_rewind: Done!", "not running"), ("pg_rewind: error: no common ancestor", "no common ancestor")],
)
async def test_progress_of_pg_rewind_is_not_an_error(lab, node, printed, quote):
    errors = "".join(f"2027-01-04 14:00:{second},000 ERROR: postmaster is not running\n" for second in (10, 20, 30))
    put_logs(node, "patroni", (0, errors), (5, printed))
    assert quote in await ask(lab, read_repeated_line)


async def test_file_without_a_mapping_is_an_exit(lab, node):
    error = "/pgha/config/patroni.yaml does not contain a dict"
    log = f"2027-01-04 20:54:47,858 ERROR: {error}\ninvalid config file /pgha/config/patroni.yaml\n"
    put_logs(node, "patroni", (0, log))
    assert (await ask(lab, read_exit)).error == error
