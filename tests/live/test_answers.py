"""Each page of `pghalab ask` that explains and looks, typed as printed on the machines of `export --real`."""

from datetime import UTC, datetime

from pghalab.course.answers.pages import split_page
from pghalab.course.parsing.builtin_answer_lint import RESUME, list_inline_commands
from tests.support.live.answers.building import build_cluster
from tests.support.live.answers.cluster import SERVERS
from tests.support.live.answers.instructions import read_instructions
from tests.support.live.answers.reader import Reader, Stopped, print_page
from tests.support.live.subjects import COURSE

MAY_BE_SILENT = ("etcd-unreachable", "first-start", "planned-work", "rewind", "slow-copy", "start-failed", "watchdog")
"""These pages search for a sign in a log, or for a client's slot, that this cluster does not have."""
STATE = "select pg_postmaster_start_time(), pg_conf_load_time(), pg_is_in_recovery()"


def test_pages_work_as_printed_and_change_nothing(engine, image, tmp_path):
    with build_cluster(engine, image, tmp_path) as cluster:
        (tmp_path / "computer").mkdir()
        check_pages(cluster, Reader(cluster, tmp_path / "computer"))


def check_pages(cluster, reader):
    add_troubles_to_logs(cluster, reader)
    reader.values |= {"SETTING": "max_wal_size", "TIME": datetime.now(UTC).isoformat(" ", "seconds")}
    before = read_state(cluster)
    problems = [problem for answer in COURSE.answers for problem in follow_page(reader, answer)]
    assert problems == [], "\n\n".join(problems)
    assert read_state(cluster) == before
    cluster.assert_rows_remain(cluster.read_confirmed())


def add_troubles_to_logs(cluster, reader):
    """Leave the lines for which pages search."""
    for name in SERVERS:
        cluster.run(name, "! PGPASSWORD=wrong psql -h 127.0.0.1 -U shop")
    cluster.run(reader.leader, "psql -c \"alter system set archive_command = 'false'\" -c 'select pg_reload_conf()'")
    cluster.wait(reader.leader, "psql -Atc 'select pg_switch_wal(), failed_count from pg_stat_archiver' | grep -v '|0'")
    cluster.run(reader.leader, "psql -c 'alter system reset all' -c 'select pg_reload_conf()'")
    cluster.wait(reader.leader, "pgbackrest --stanza=pgha check")


def follow_page(reader, answer):
    """Yield the problems of a page. Of a procedure, only the commands in its sentences run here."""
    page = print_page(answer.id)
    for command in list_inline_commands(split_page(page)):
        if command == RESUME:
            # It needs a paused cluster, which a test of the procedures has.
            continue
        status, printed = reader.type(reader.leader, command, "root")
        # `is-enabled` reports `disabled` with its status.
        if status and printed != "disabled":
            yield f"{answer.id}: {command}\n{printed}"
    for instruction in () if answer.is_procedure else read_instructions(page):
        try:
            outputs = reader.carry_out(instruction)
        except Stopped as error:
            yield f"{answer.id}: {error}"
            continue
        if not any(outputs) and instruction.expectation != "nothing" and answer.id not in MAY_BE_SILENT:
            yield f"{answer.id}: this prints nothing: {instruction.commands}"


def read_state(cluster):
    """Return the times, settings, backups and files that a change would alter."""
    servers = {name: cluster.query(name, STATE) for name in SERVERS}
    return servers, cluster.run(SERVERS[0], "patronictl show-config"), cluster.list_possessions()
