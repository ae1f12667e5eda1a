"""failover-report, with logs that were recorded in a lab, 22 hand-written cases, and a log for each of its rules."""

import ast
import gc
import gzip
import os
import pty
import re
import runpy
import shutil
import subprocess
import sys
from datetime import datetime, timedelta

import pytest

from pghalab.lab.image.sources import IMAGE_FOLDER
from tests.support.cluster.failover_report import (
    DIED,
    MAY_HAVE_DIED,
    NO_ANSWER,
    NO_START,
    NORMAL_STOP,
    PROGRAM,
    REQUESTED,
    UNKNOWN,
    assert_conclusion,
    conclude,
    explain,
    program,
    unpack,
)

BUILDER = IMAGE_FOLDER.parent.parent / "scripts/build_failover_report.py"


def run(*arguments, **options):
    return subprocess.run([sys.executable, PROGRAM, *arguments], capture_output=True, text=True, check=False, **options)


@pytest.fixture(scope="session")
def logs(tmp_path_factory):
    """A folder for each failover: `before` has the logs from before the old leader returned, `after` those with it."""
    return unpack("failovers.tar.xz", tmp_path_factory.mktemp("failovers")) / "logs"


@pytest.fixture(scope="session")
def cases(tmp_path_factory):
    """A folder for each case. A language model wrote the logs, and the right answer in `expected.txt`."""
    return unpack("failover-cases.tar.xz", tmp_path_factory.mktemp("cases")) / "cases"


@pytest.fixture
def no_garbage():
    """In Python 3.11.2, `ast.parse` fails if it triggers a collection whose finalizer logs a traceback."""
    gc.collect()


@pytest.mark.usefixtures("no_garbage")
def test_program_is_built_from_the_current_source():
    expected = runpy.run_path(str(BUILDER))["build"]()
    assert PROGRAM.read_text(encoding="utf-8") == expected, "Run: python scripts/build_failover_report.py"


@pytest.mark.usefixtures("no_garbage")
def test_program_has_the_syntax_of_python_3_6():
    tree = ast.parse(PROGRAM.read_text(encoding="utf-8"), feature_version=(3, 6))
    modules = {node.module for node in tree.body if isinstance(node, ast.ImportFrom)}
    modules |= {node.names[0].name for node in tree.body if isinstance(node, ast.Import)}
    assert modules <= sys.stdlib_module_names - {"__future__", "dataclasses", "zoneinfo"}


# Recordings


def test_small_blocks_give_the_same_report(logs, monkeypatch):
    expected = explain(logs / "diskfull/before", is_full=True)
    monkeypatch.setattr(program, "BLOCK_BYTES", 2000)
    assert explain(logs / "diskfull/before", is_full=True) == expected


def test_dangers_are_counted(logs):
    report = explain(logs / "patronikill/after")
    assert "For 25 s, two servers could take writes (16:47:32 to 16:47:57). 14 kB of WAL from line1 are lost." in report
    assert "line2 again, after 77 s" in explain(logs / "quorum/after")


def test_failures_of_one_evening_are_told_apart(tmp_path):
    """The logs of the route "One evening", where a failure follows the last one within minutes."""
    report = explain(unpack("evening.tar.xz", tmp_path), is_full=True)
    expected = [
        ("19:13", "Patroni on shop1 died"),
        ("19:13", "It was requested"),
        ("19:23", "It was requested"),
        ("19:24", "Patroni on shop2 died"),
        ("19:25", "No node could reach etcd"),
        ("19:26", "Patroni on shop1 died"),
        ("19:27", "Patroni on shop3 died"),
        ("19:28", "Patroni on shop2 died"),
        ("19:29", f"Possibly: Patroni on shop1 {NORMAL_STOP}"),
        ("19:31", "It was requested"),
        ("19:44", "PostgreSQL on shop1 had stopped while Patroni was paused"),
        # At 19:48, a replica could not start. The leader stayed.
    ]
    outages = re.findall(r"(\d\d:\d\d):\d\d local time What .*? Cause (.{200})", report)
    for (at, cause), (expected_at, part) in zip(outages, expected, strict=True):
        assert at == expected_at and part in cause, (at, cause)


# Hand-written cases

MACHINE_LOST = f"ash -> birch: The machine ash {NO_ANSWER}"
STORE_LOST = "ash -> no: No node could reach etcd: it failed for ash, birch."
CASES = {
    "consul-frees-key-early": MACHINE_LOST,
    "data-directory-lost": "ash -> birch: The data directory of ash was empty. Patroni kept running.",
    "demotion-without-the-usual-line": (
        "ash -> ash: ash could not renew its leader key in the key store. These logs do not show why."
    ),
    "earlier-restart-of-exporter": MACHINE_LOST,
    "earlier-temp-file-error": MACHINE_LOST,
    "first-line-names-etcd": STORE_LOST,
    "heartbeat-lines-deduplicated": (
        "ash -> birch: ash could not renew its key: the Kubernetes API reported a concurrent update."
    ),
    "journal-export": MACHINE_LOST,
    "kubectl-prefix": MACHINE_LOST,
    "leader-cut-off-with-its-etcd-member": "ash -> birch: ash alone could not reach etcd.",
    "local-time-printed-as-utc": f"ash -> birch: {MAY_HAVE_DIED.format('ash')}",
    "markdown-quote": MACHINE_LOST,
    "old-leader-only-in-failed-request": f"ash -> birch: Possibly: The machine ash {NO_ANSWER}",
    "one-node-in-local-time": STORE_LOST,
    "postgresql-csvlog": f"ash -> birch: PostgreSQL on ash {NO_START.replace('pg_gone', 'pg_extra')}",
    "postgresql-in-german": "ash -> birch: The disk of ash was full.",
    "rotated-gz": MACHINE_LOST,
    "same-file-names": MACHINE_LOST,
    "switchover-scheduled-for-later": MACHINE_LOST,
    "syslog-without-process-id": "ash -> birch: ash was frozen or overloaded for 65 s, and then continued.",
    "tz-option-ignored": STORE_LOST,
    "utf16": MACHINE_LOST,
}


@pytest.mark.parametrize("name", CASES)
def test_case_is_explained(cases, name):
    assert conclude(cases / name) == CASES[name]
    assert conclude(*(path for path in (cases / name).rglob("*") if path.is_file())) == CASES[name]


# Patroni's reasons

HEALTHY = [(second, "INFO: no action. I am (oak), the leader with the lock") for second in (0, 10, 20, 30)]
FOLLOWS = [(second, "INFO: no action. I am (elm), a secondary, and following a leader (oak)") for second in (21, 31)]
PROMOTED = "INFO: promoted self to leader by acquiring session lock"
OFFLINE = "INFO: demoting self because DCS is not accessible and I was a leader"
TIMEOUT = "ERROR: Request to server http://kv1:2379 failed: ReadTimeoutError()"
STARTED = "INFO: No PostgreSQL configuration items changed, nothing to reload."


def write_logs(folder, **nodes):
    """Write a log for each node, from pairs of a second and a message."""
    start = datetime(2026, 3, 1, 10)
    for node, lines in nodes.items():
        rows = (f"{start + timedelta(seconds=second):%Y-%m-%d %H:%M:%S},100 {text}\n" for second, text in lines)
        (folder / f"{node}.log").write_text("".join(rows), encoding="utf-8")
    return folder


@pytest.mark.parametrize(
    "message",
    [
        "manual failover: demoting myself",
        "switchover: demoting myself",
        "updated leader lock during switchover: demote",
        "updated leader lock during manual failover: demote",
        "demoted self because DCS is not accessible and i was a leader",
        "failed to update leader lock",
        "demoted self because failed to update leader lock in DCS",
        "not promoting because failed to update leader lock in DCS",
        "demoting self because I do not have the lock and I was a leader",
        "demoted self after trying and failing to obtain lock",
        "demoting self because i am not the healthiest node",
        "demoting self because I am not allowed to become master",
        "demoting self because I am not allowed to become primary",
        "Lost lock while starting up. Demoting self.",
        "stopped PostgreSQL while starting up because leader key was lost",
        "lost leader lock during restart",
        "lost leader before promote",
        "Demoting master during restart",
        "cannot be a real master in standby cluster",
        "cannot be a real primary in a standby cluster",
        "demoting to a standby cluster",
        "Demoting self because watchdog could not be activated",
        "Not promoting self because watchdog could not be activated",
        "Releasing the leader key voluntarily because the pre-promote script failed",
        "Promotion cancelled because the pre-promote script failed",
        "released leader key voluntarily as data dir not accessible and currently leader",
        "released leader key voluntarily due to the system ID mismatch",
        "PAUSE: removed leader lock because postgres is not running",
        "PAUSE: removed leader lock because postgres is not running as primary",
        "Master crashed. Failing over.",
        "stopped PostgreSQL to fail over after a crash",
        "removed leader key after trying and failing to start postgres",
        "Demoting self because crash recovery is taking too long",
        "terminated crash recovery because of startup timeout",
        "Demoting self because primary startup is taking too long",
        "stopped PostgreSQL because of startup timeout",
        "primary start has timed out, but continuing to wait because failover is not possible",
        "starting as readonly because i had the session lock",
        "starting primary after failure",
        "Demoting self (graceful)",
        "Leader key released",
    ],
)
def test_reason_is_quoted_with_its_file(tmp_path, message):
    assert any(trigger in message.encode() for trigger in program.TRIGGERS), "It would be missed in a large log."
    report = explain(write_logs(tmp_path, oak=[*HEALTHY, (40, f"INFO: {message}")]))
    assert report.startswith("oak -> no new leader") and f'"INFO: {message}" in oak.log' in report
    assert f'"INFO: {message}" in oak.log' in explain(write_logs(tmp_path, oak=[(40, f"INFO: {message}")]))


SHORT_LOGS = {
    "crash with a restart in place": (
        [
            (35, "WARNING: Postgresql is not running."),
            (35, "INFO: starting primary after failure"),
            (50, HEALTHY[0][1]),
        ],
        [],
        "oak -> oak: PostgreSQL on oak had stopped. These logs do not show why.",
    ),
    "crash that Patroni does not notice": (
        [(33, "LOG:  server process (PID 7) was terminated by signal 9: Killed"), (40, HEALTHY[0][1])],
        [],
        "oak -> oak: PostgreSQL on oak crashed: terminated by signal 9: Killed.",
    ),
    "extract that ends before the demotion": (
        [(43, TIMEOUT)],
        [],
        "oak -> possibly: oak got no answer from etcd. These logs do not show whether etcd or the network failed.",
    ),
    "gap in the only log": (
        [(72, "ERROR: failed to update leader lock")],
        [],
        "oak -> no: oak could not renew its leader key in the key store. These logs do not show why. "
        "Possibly: oak was frozen or overloaded for 42 s, and then continued.",
    ),
    "long wait for the store": (
        [(70, "ERROR: Error communicating with DCS"), (70, OFFLINE)],
        [],
        "oak -> no: oak got no answer from the key store.",
    ),
    "reload before the store fails": (
        [(35, STARTED), (43, TIMEOUT), (50, OFFLINE)],
        [],
        "oak -> no: oak got no answer",
    ),
    "store that elects a leader": (
        [(40, "ERROR: \netcd3.Unknown: 'not a primary lessor'"), (40, "ERROR: failed to update leader lock")],
        [],
        "oak -> no: The server of etcd that oak asked had no leader",
    ),
    "expired certificate": (
        [(40, TIMEOUT.replace("ReadTimeoutError()", "SSLError(certificate has expired)")), (50, OFFLINE)],
        [(61, PROMOTED)],
        "oak -> elm: The requests of oak to etcd were refused: certificate has expired.",
    ),
    "killed Patroni": (
        [(35, "oak systemd[1]: patroni.service: Main process exited, code=killed, status=9/KILL")],
        [(61, PROMOTED)],
        "oak -> elm: Patroni on oak was killed: 9/KILL.",
    ),
    "other program out of memory": (
        [(35, "oak kernel: Memory cgroup out of memory: Killed process 9 (backup)")],
        [(61, PROMOTED)],
        f"oak -> elm: {UNKNOWN}",
    ),
    "SQL that looks like an error": (
        [(35, "LOG:  statement: select 'Demoting self (graceful) PANIC:  No space left on device'")],
        [(61, PROMOTED)],
        f"oak -> elm: {UNKNOWN}",
    ),
    "outage that a manual failover repairs": (
        [],
        [
            (61, "WARNING: Request failed to oak: GET http://oak:8008/patroni (ConnectTimeoutError)"),
            (61, "INFO: following a different leader because i am not the healthiest node"),
            (900, "INFO: Cleaning up failover key after acquiring leader lock..."),
            (900, PROMOTED),
        ],
        f"oak -> elm: The machine oak {NO_ANSWER}",
    ),
    "same leader after a stop of the cluster": (
        [
            (35, "LOG:  received fast shutdown request"),
            (300, STARTED),
            (301, "INFO: Lock owner: None; I am oak"),
            (302, PROMOTED),
        ],
        [],
        f"oak -> oak: Patroni on oak {NORMAL_STOP}",
    ),
}


@pytest.mark.parametrize("name", SHORT_LOGS)
def test_short_log_is_explained(tmp_path, name):
    oak, elm, expected = SHORT_LOGS[name]
    write_logs(tmp_path, oak=HEALTHY + oak, **({"elm": FOLLOWS + elm} if elm else {}))
    assert conclude(tmp_path).startswith(expected)


def test_error_from_which_the_leader_recovered_is_no_outage(tmp_path):
    done = run(write_logs(tmp_path, oak=[*HEALTHY, (43, TIMEOUT), (45, HEALTHY[0][1])]))
    assert done.returncode == 1 and done.stdout.startswith(
        "No outage in these logs.\nNote    oak: a request to etcd failed"
    )


def test_extracts_of_two_nodes_in_one_file_are_told_apart(tmp_path):
    write_logs(tmp_path, ticket=[*HEALTHY, (43, TIMEOUT), (50, OFFLINE), *FOLLOWS, (61, PROMOTED)])
    assert conclude(tmp_path) == "oak -> elm: oak alone could not reach etcd."
    assert "ticket.log mixes the lines of several nodes" in explain(tmp_path)


def test_extract_without_a_name_belongs_to_the_leader(tmp_path):
    write_logs(tmp_path, first=[(43, TIMEOUT), (50, OFFLINE)], second=[*FOLLOWS, (61, PROMOTED)])
    assert explain(tmp_path).startswith("oak -> elm") and "oak alone" in conclude(tmp_path)


def test_extract_can_begin_with_a_stopped_postgresql(tmp_path):
    stopped = 0, "WARNING: Postgresql is not running."
    assert explain(write_logs(tmp_path, oak=[stopped, (0, "INFO: Lock owner: oak; I am oak")])).startswith("oak -> no")
    assert " -> " not in explain(write_logs(tmp_path, oak=[stopped, (0, "INFO: Lock owner: elm; I am oak")]))


@pytest.mark.parametrize("owner", ["oak", "elm"])
def test_owner_of_the_key_does_not_rule_out_an_outage(tmp_path, owner):
    report = explain(write_logs(tmp_path, oak=[(0, f"INFO: Lock owner: {owner}; I am oak")]))
    assert report.startswith("Cannot tell whether there was an outage")


def test_log_of_a_replica_does_not_rule_out_an_outage(tmp_path):
    report = explain(write_logs(tmp_path, elm=FOLLOWS))
    assert report.startswith("Cannot tell whether") and "Add the Patroni log of the leader" in report
    assert explain(write_logs(tmp_path, oak=HEALTHY)).startswith("No outage in these logs.")


def test_crash_recovery_of_a_former_primary_is_noted(tmp_path):
    lines = [(0, "INFO: Lock owner: elm; I am oak"), (0, "INFO: doing crash recovery in a single user mode")]
    assert "Note oak: began the crash recovery of a former primary" in explain(write_logs(tmp_path, oak=lines))


@pytest.mark.parametrize(("second", "is_slow"), [(62, False), (101, True)])
def test_slow_promotion_is_a_danger(tmp_path, second, is_slow):
    elm = [*FOLLOWS, (61, PROMOTED), (second, "INFO: updated leader lock during promote")]
    report = explain(write_logs(tmp_path, oak=HEALTHY, elm=elm))
    assert ("Danger" in report) == is_slow
    assert ("elm had the leader key, but its promotion was still running after 40 s." in report) == is_slow


def test_assumed_year_is_noted(tmp_path):
    (tmp_path / "messages").write_text(f"Jan  5 10:00:20 oak patroni[12]: {OFFLINE}\n")
    assert re.search(r"^oak -> .*-01-05 10:00:20 local time .* do not name the year", explain(tmp_path))


def test_lines_without_times_show_the_outage(tmp_path):
    (tmp_path / "oak.log").write_text(f"{HEALTHY[0][1]}\n{OFFLINE}\n")
    assert explain(tmp_path).startswith("oak -> no new leader in these logs (the lines have no times)")


# Forms


@pytest.mark.parametrize("name", ["-", "/dev/stdin"])
def test_standard_input_is_read(cases, name):
    done = run(name, input=(cases / "data-directory-lost/ash/patroni.log").read_text())
    assert done.returncode == 0 and "The data directory of ash was empty" in done.stdout


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"", "empty"),
        (b"\x28\xb5\x2f\xfd...", "compressed with zstd"),
        (b"LPKSHHRH", "a binary journal"),
        (gzip.compress(b"x" * 999)[:-9], "cannot be read to its end"),
        (b"\xfd7zXZ\0 damaged damaged", "cannot be read to its end"),
        (b"notes\n\0\xff{\n", "no line of Patroni"),
    ],
    ids=range(6),
)
def test_unread_file_is_named_with_the_reason(tmp_path, content, reason):
    (tmp_path / "other").write_bytes(content)
    assert explain(tmp_path).startswith("Cannot tell whether there was an outage")
    report = explain(write_logs(tmp_path, oak=HEALTHY))
    assert "some files could not be read" in report and f"other: skipped, {reason}" in report


def test_zero_bytes_are_named_only_if_no_line_can_be_read(tmp_path):
    file = write_logs(tmp_path, oak=HEALTHY) / "oak.log"
    text = file.read_text()
    file.write_bytes(text.encode("utf-16-le"))
    assert re.search(r"^Cannot tell .* oak.log: skipped, .* if it is UTF-16, convert it", explain(tmp_path))
    # logrotate's copytruncate can leave such a start.
    file.write_text("\0" * 999 + "\n" + text)
    assert explain(tmp_path).startswith("No outage in these logs.")


def test_log_cannot_control_the_terminal(tmp_path):
    write_logs(tmp_path, **{"oak\x1b[2J": [*HEALTHY, (40, f"{OFFLINE} \x1b]0;title\x07\x1bc\x9b2J\u202e {{0}}")]})
    report = run(tmp_path).stdout
    assert OFFLINE in report and report.replace("\n", "").isprintable()


def test_progress_of_a_compressed_file_is_shown_in_a_terminal(cases):
    screen, terminal = pty.openpty()
    subprocess.run(
        [sys.executable, PROGRAM, cases / "rotated-gz"], stdout=subprocess.DEVNULL, stderr=terminal, check=True
    )
    # On macOS, closing the terminal discards its unread output. Without any output, the read would block.
    os.write(terminal, b"end")
    shown = b""
    while not shown.endswith(b"end"):
        shown += os.read(screen, 4096)
    os.close(terminal)
    os.close(screen)
    assert b"patroni.log.1.gz': 0 MB" in shown


def test_only_the_minutes_around_an_outage_are_parsed(tmp_path, monkeypatch):
    write_logs(tmp_path, oak=[*HEALTHY, (40, "WARNING: Postgresql is not running.")])
    lines = [(second, "LOG:  checkpoint starting: time") for second in range(-20000, 20000)]
    lines[20035] = 35, "PANIC:  could not write: No space left on device"
    write_logs(tmp_path, postgresql=lines)
    parsed = []
    parse_line = program.parse_line
    monkeypatch.setattr(program, "BLOCK_BYTES", 16000)
    monkeypatch.setattr(program, "parse_line", lambda row: parsed.append(row) or parse_line(row))
    assert conclude(tmp_path) == "oak -> no: The disk of oak was full."
    assert len(parsed) < len(lines) / 10


def test_repeated_errors_are_not_kept_in_memory(tmp_path):
    cycles = [(second, text) for second in range(0, 20000, 10) for text in (TIMEOUT, HEALTHY[0][1])]
    (log,) = program.scan_logs(program.list_inputs([str(write_logs(tmp_path, oak=cycles))]), None)
    assert 0 < sum(map(len, log.events.values())) < len(cycles) / 20


# Times


def test_local_time_is_not_called_utc(cases):
    report = explain(cases / "local-time-printed-as-utc")
    assert "2026-03-10 09:15:32 UTC" in report and '--since "2026-03-10 09:13 UTC"' in report
    report = explain(cases / "same-file-names")
    assert "09:15:32 local time" in report and "UTC" not in report
    assert "07:15:32 UTC" in explain(cases / "same-file-names", zones={"": 7200})


@pytest.mark.parametrize("pattern", ["line2/patroni/patroni.log", "*/patroni/patroni.log"])
def test_zone_is_found_from_shared_events(logs, tmp_path, pattern):
    folder = shutil.copytree(logs / "patronikill/after", tmp_path / "logs")
    for path in folder.glob(pattern):
        path.write_text(re.sub(r"(?m)^2026-12-22 16(:\d\d:\d\d,)", r"2026-12-22 19\1", path.read_text()))
    report = explain(folder)
    assert f"Cause Patroni on line1 {DIED}" in report and "(16:47:32 to 16:47:57)" in report
    assert re.search(r"The log of line\d is in the zone \+03:00", report)


@pytest.mark.parametrize(("zone", "hour"), [("+03", "06"), ("CET", "08")])
def test_zone_of_postgresql_is_read(cases, tmp_path, zone, hour):
    folder = shutil.copytree(cases / "postgresql-csvlog", tmp_path / "logs")
    path = folder / "ash/postgresql.csv"
    path.write_text(path.read_text().replace("UTC", zone))
    assert conclude(folder) == CASES["postgresql-csvlog"] and f"{hour}:15:10 UTC" in explain(folder)


def test_zone_option_fits_a_node_or_fails(cases):
    done = run("ash.log", "birch.log", "--tz", "birch=+01:00", cwd=cases / "tz-option-ignored")
    assert "No node could reach etcd" in done.stdout and "10:15:20 +01:00" in done.stdout
    done = run("ash.log", "b=birch.log", "--tz", "brich=+01:00", cwd=cases / "tz-option-ignored")
    assert done.returncode == 2 and "--tz brich fits no log. The nodes are: ash, birch" in done.stderr


def test_since_leaves_out_earlier_outages(logs):
    report = run(logs / "diskfull/before", "--since", "2026-12-22 16:55").stdout
    assert re.findall(r"line\d -> line\d", report) == ["line3 -> line1", "line1 -> line3"]


@pytest.mark.parametrize(
    "message",
    [
        "WARNING: Retry got exception: connection problems",
        "WARNING: Retry got exception: 'cluster is being restarted'",
        "ERROR: Exceeded retry deadline",
    ],
)
def test_failed_query_to_postgresql_does_not_blame_the_store(tmp_path, message):
    assert "store" not in explain(write_logs(tmp_path, oak=[*HEALTHY, (40, message)])).partition("Files")[0]


@pytest.mark.parametrize(
    "message",
    ["updated leader lock during doing crash recovery", "started as readonly because i had the session lock"],
)
def test_restart_after_a_crash_is_an_outage(tmp_path, message):
    assert "PostgreSQL on oak had stopped" in conclude(write_logs(tmp_path, oak=[*HEALTHY, (40, f"INFO: {message}")]))


def test_missing_file_is_an_error(tmp_path):
    done = run(tmp_path / "gone")
    assert done.returncode == 2 and "No such file" in done.stderr


@pytest.mark.parametrize(
    "row",
    [
        '2026-03-01 10:00:35.000 UTC,,,7,,69a.7,1,,2026-03-01 10:00:00 UTC,,0,PANIC,53100,"No space left on device",,',
        '{"timestamp": "2026-03-01 10:00:35 UTC", "error_severity": "PANIC", "message": "No space left on device"}',
    ],
    ids=["csvlog", "jsonlog"],
)
def test_formats_of_postgresql_are_read(tmp_path, row):
    (write_logs(tmp_path, oak=HEALTHY) / "postgresql.log").write_text(row)
    assert conclude(tmp_path) == "oak -> no: The disk of oak was full."


REFUSED = "WARNING: Request failed to oak: GET http://oak:8008/patroni ([Errno 111] Connection refused)"
DOWN = "WARNING: Postgresql is not running."
NO_SPACE = "ERROR: Exception during execution\nOSError: [Errno 28] No space left on device"


@pytest.mark.parametrize("later", [[], [(70, STARTED), (71, DOWN)]], ids=["log ends", "PostgreSQL is down"])
def test_quick_reboot_is_not_ruled_out_without_evidence(tmp_path, later):
    report = explain(write_logs(tmp_path, oak=[*HEALTHY, *later], elm=[*FOLLOWS, (60, REFUSED), (61, PROMOTED)]))
    assert DIED not in report and f"{MAY_HAVE_DIED.format('oak')} Next On oak: journalctl --since" in report


def test_surviving_primary_shows_that_the_machine_kept_running(tmp_path):
    oak = [*HEALTHY, (70, STARTED), (71, "INFO: demoting self because I do not have the lock and I was a leader")]
    write_logs(tmp_path, oak=oak, elm=[*FOLLOWS, (60, REFUSED), (61, PROMOTED)])
    assert conclude(tmp_path) == f"oak -> elm: Patroni on oak {DIED}"


def test_member_that_does_not_answer_is_only_possibly_the_old_leader(tmp_path):
    report = explain(write_logs(tmp_path, elm=[(60, REFUSED), (61, PROMOTED)]))
    assert report.startswith("possibly oak -> elm") and "Cause Possibly: Patroni on oak was not running" in report
    assert "oak did not answer, but it can also have been a replica." in report


def test_full_disk_is_read_from_the_log_of_patroni(tmp_path):
    report = explain(write_logs(tmp_path, oak=[*HEALTHY, (40, DOWN), (41, NO_SPACE)]))
    assert (
        "Possibly: A disk of oak was full: Patroni could not write a file." in report and "Next On oak: df -h" in report
    )


def test_full_disk_of_a_working_leader_is_only_a_note(tmp_path):
    report = explain(write_logs(tmp_path, oak=[*HEALTHY[:2], (15, NO_SPACE), *HEALTHY[2:]]))
    assert report.startswith("No outage in these logs. Note oak: could not write a file: a disk is full")


@pytest.mark.parametrize("mark", ["", "**"], ids=["plain", "bold"])
def test_stop_of_the_leader_by_systemd_is_reported(tmp_path, mark):
    """The system's line has no fraction of a second, so it sorts before the last healthy line."""
    rows = [f"Mar  1 10:00:{at:02} oak patroni[7]: 2026-03-01 10:00:{at:02},400 {text}" for at, text in HEALTHY]
    rows.append(f"{mark}Mar  1 10:00:30 oak systemd[1]: Stopping Patroni...{mark}")
    (tmp_path / "syslog").write_text("\n".join(rows))
    assert conclude(tmp_path).startswith("oak -> possibly: systemd stopped Patroni on oak")


def test_unnamed_log_of_patroni_is_not_given_to_its_neighbour(tmp_path):
    write_logs(tmp_path, first=HEALTHY, second=[(60, "INFO: following a different leader because i am not the best")])
    assert "What second: did not take the key." in explain(tmp_path)


def test_leader_that_replaces_its_own_key_is_no_failover(tmp_path):
    oak = [
        (0, "INFO: I am leader but not owner of the session. Removing leader node"),
        (0, "ERROR: get_cluster"),
        (1, "INFO: acquired session lock as a leader"),
    ]
    assert conclude(write_logs(tmp_path, oak=oak)) == f"oak -> oak: {UNKNOWN}"


# The order of time

STOPPING = "oak systemd[1]: Stopping patroni.service..."
KILLED = "oak systemd[1]: patroni.service: Main process exited, code=dumped, status=11/SEGV"
NO_MEMORY = "oak kernel: Out of memory: Killed process 9 (postgres)"
UNRENEWED = "ERROR: failed to update leader lock"
LOST = "INFO: demoting self because I do not have the lock and I was a leader"
OWNER = "INFO: Lock owner: oak; I am oak"
CONFLICT = "WARNING: Concurrent update of shop"
TOKEN = "ERROR: Invalid auth token: abc.4"
STALLED = "ERROR: get_postgresql_status\npsycopg2.errors.QueryCanceled: canceling statement due to statement timeout"
ORDERS = {
    "expired token during a stop": ([(35, STOPPING), (36, TOKEN)], "systemd stopped Patroni on oak"),
    "failed request during a stop": ([(35, STOPPING), (36, TIMEOUT)], "systemd stopped Patroni on oak"),
    "failed request before a kill": ([(33, TIMEOUT), (38, KILLED)], "Patroni on oak was killed"),
    "failed request without a demotion": ([(33, TIMEOUT)], "Possibly: oak alone could not reach etcd."),
    "expired token before the store fails": ([(40, TOKEN), (43, TIMEOUT), (50, OFFLINE)], "oak alone could not"),
    "stop after the demotion": ([(43, TIMEOUT), (50, OFFLINE), (55, STOPPING)], "oak alone could not reach etcd."),
    "lack of memory after the demotion": ([(43, TIMEOUT), (50, OFFLINE), (55, NO_MEMORY)], "oak alone could not"),
    "stop after a lack of memory": ([(35, NO_MEMORY), (36, STOPPING)], "oak ran out of memory"),
    "kill after a stop": ([(35, STOPPING), (55, KILLED)], "systemd stopped Patroni on oak"),
    "kill before a stop": ([(35, KILLED), (55, STOPPING)], "Patroni on oak was killed"),
    "store error after PostgreSQL stopped": ([(35, DOWN), (43, TIMEOUT), (50, OFFLINE)], "PostgreSQL on oak had stop"),
    "stalled PostgreSQL": (
        [(40, OWNER), (75, STALLED), (75, UNRENEWED)],
        "PostgreSQL on oak was frozen or overloaded: Patroni waited 35 s for it.",
    ),
    "short stall before the store fails": ([(40, OWNER), (42, STALLED), (45, TIMEOUT), (50, OFFLINE)], "oak alone"),
    "stall after the store fails": ([(40, OWNER), (43, TIMEOUT), (62, STALLED), (63, OFFLINE)], "oak alone"),
}


@pytest.mark.parametrize("name", ORDERS)
def test_order_of_the_lines_decides_the_cause(tmp_path, name):
    oak, cause = ORDERS[name]
    write_logs(tmp_path, oak=HEALTHY + oak, elm=[*FOLLOWS, (61, PROMOTED)])
    assert_conclusion(conclude(tmp_path), "oak -> elm", cause)


def test_conflict_after_a_timeout_is_its_effect(tmp_path):
    write_logs(tmp_path, oak=[*HEALTHY, (43, TIMEOUT), (47, CONFLICT), (47, UNRENEWED)])
    assert "oak got no answer" in conclude(tmp_path) and "concurrent" not in conclude(tmp_path)
    write_logs(tmp_path, oak=[*HEALTHY, (40, CONFLICT), (40, UNRENEWED), (47, TIMEOUT)])
    assert "reported a concurrent update" in conclude(tmp_path)


def test_kill_long_before_the_return_is_the_cause(tmp_path):
    write_logs(tmp_path, oak=[(0, KILLED), (900, STARTED), (901, "INFO: Lock owner: elm; I am oak"), (901, LOST)])
    assert conclude(tmp_path) == "oak -> elm: Patroni on oak was killed: 11/SEGV."


def test_kill_that_the_leader_survived_is_not_the_cause(tmp_path):
    follows = [(second, FOLLOWS[0][1]) for second in range(0, 900, 10)]
    write_logs(tmp_path, oak=[(35, KILLED)], elm=[*follows, (901, PROMOTED)])
    assert conclude(tmp_path) == f"oak -> elm: {UNKNOWN}"


def test_wrapped_request_is_joined(tmp_path):
    write_logs(tmp_path, elm=[*FOLLOWS, (60, f"{REFUSED[:40]}\n{REFUSED[40:-5]}\n{REFUSED[-5:]}"), (61, PROMOTED)])
    assert conclude(tmp_path) == "oak -> elm: Patroni on oak was not running, but its machine answered."


def test_first_unknown_error_is_quoted_if_no_cause_is_found(tmp_path):
    error = "ERROR: Unexpected exception\nTraceback (most recent call last):\n  File 'ha.py'\nKeyError: 'role'"
    errors = [(15, "ERROR: before"), *HEALTHY[2:], (35, TOKEN), (36, error), (37, "ERROR: after")]
    write_logs(tmp_path, oak=[*HEALTHY[:2], *errors], elm=[*FOLLOWS, (61, PROMOTED)])
    assert """10:00:36 local time: "ERROR: Unexpected exception" "KeyError: 'role'" Next""" in explain(tmp_path)
    write_logs(tmp_path, oak=[*HEALTHY[:2], *errors, (38, KILLED)])
    assert "Unexpected exception" not in explain(tmp_path)


# The old leader's own log overrules a guess.

ELM_OWNS = "INFO: Lock owner: elm; I am oak"
DEPOSED = [(46, HEALTHY[0][1]), (49, ELM_OWNS), (49, LOST)]
BOOTED = "oak kernel: Linux version 6.12"


@pytest.mark.parametrize("seconds", [[], [-600], [20], [45], [47], [55], range(-53, 90, 10)])
def test_new_owner_is_believed_whenever_its_own_lines_begin(tmp_path, seconds):
    write_logs(tmp_path, oak=DEPOSED, elm=[(second, "INFO: Lock owner: elm; I am elm") for second in seconds])
    assert conclude(tmp_path) == f"oak -> elm: {UNKNOWN}"
    assert list_changes(tmp_path) == [("oak", "elm")]


@pytest.mark.parametrize(
    ("oak", "elm"),
    [
        pytest.param([(40, ELM_OWNS)], [], id="extract ends"),
        pytest.param([(40, ELM_OWNS), (40, LOST)], [(37, REFUSED)], id="refused request"),
        pytest.param([(40, ELM_OWNS), (40, LOST), (100, BOOTED)], [], id="later reboot"),
        pytest.param([(40, ELM_OWNS), (40, LOST), (40, "LOG:  received fast shutdown request")], [], id="demotion"),
        pytest.param([(50, ELM_OWNS), (50, LOST)], [], id="late, but still a primary"),
        pytest.param([(50, ELM_OWNS), (50, LOST), (100, BOOTED)], [], id="late, and a later reboot"),
    ],
)
def test_leader_that_kept_running_is_not_called_stopped(tmp_path, oak, elm):
    write_logs(tmp_path, oak=HEALTHY + oak, elm=[*FOLLOWS, *elm, (38, PROMOTED)])
    assert conclude(tmp_path) == f"oak -> elm: {UNKNOWN}"


def test_quick_restart_is_not_taken_for_a_running_leader(tmp_path):
    oak = [*HEALTHY, (40, "INFO: Selected new etcd server"), (41, DOWN), (41, ELM_OWNS)]
    write_logs(tmp_path, oak=oak, elm=[*FOLLOWS, (36, PROMOTED)])
    assert conclude(tmp_path) == f"oak -> elm: Possibly: Patroni on oak {NORMAL_STOP}"


def test_stop_of_postgresql_at_the_end_of_the_logs_proves_no_stop_of_patroni(tmp_path):
    write_logs(tmp_path, oak=[*HEALTHY, (35, "LOG:  received fast shutdown request")])
    assert conclude(tmp_path) == f"oak -> possibly: Possibly: Patroni on oak {NORMAL_STOP}"


# No outage


def beat(start, end, cycle=10):
    """Return the leader's healthy lines of a time."""
    return [(second, HEALTHY[0][1]) for second in range(start, end, cycle)]


@pytest.mark.parametrize(
    "message",
    [
        KILLED,
        NO_MEMORY,
        NO_SPACE,
        STALLED,
        "ERROR: Permission denied",
        "ERROR: new",
        "LOG:  received fast shutdown request",
    ],
)
def test_log_that_ends_in_a_failure_is_possibly_an_outage(tmp_path, message):
    done = run(write_logs(tmp_path, oak=[*HEALTHY, (35, message)]))
    assert done.returncode == 0 and done.stdout.startswith("oak -> possibly an outage")
    assert explain(write_logs(tmp_path, oak=[*HEALTHY, (35, message), *beat(40, 60)])).startswith("No outage")


def test_start_after_a_demotion_is_an_outage(tmp_path):
    report = explain(write_logs(tmp_path, oak=[(0, "INFO: starting after demotion in progress")]))
    assert report.startswith("oak -> no new leader")


def test_promotion_of_a_standby_cluster_is_no_outage(tmp_path):
    standby = [(second, text.replace("the leader", "the standby leader")) for second, text in HEALTHY]
    promoted = [(40, "INFO: promoted self to leader because I had the session lock"), *beat(41, 70)]
    assert explain(write_logs(tmp_path, oak=standby + promoted)).startswith("No outage in these logs.")
    assert explain(write_logs(tmp_path, oak=HEALTHY + promoted)).startswith("oak -> oak again")


@pytest.mark.parametrize("block_size", [2000, 2**18])
@pytest.mark.parametrize("order", [list, reversed])
def test_gap_in_the_log_of_the_leader_is_named(tmp_path, monkeypatch, block_size, order):
    monkeypatch.setattr(program, "BLOCK_BYTES", block_size)
    report = explain(write_logs(tmp_path, oak=order(beat(0, 3610) + beat(6000, 9000))))
    assert report.startswith("Cannot tell whether there was an outage: the leader's log has a gap.")
    assert "from 2026-03-01 11:00:00 local time to 2026-03-01 11:40:00 local time" in report


def test_gap_between_files_counts_until_a_file_fills_it(tmp_path):
    assert "has a gap" in explain(write_logs(tmp_path, first=beat(0, 600), third=beat(1200, 1800)))
    assert explain(write_logs(tmp_path, second=beat(600, 1200))).startswith("No outage in these logs.")


def test_gap_before_since_is_left_out(tmp_path):
    write_logs(tmp_path, oak=beat(0, 600) + beat(1200, 2400))
    assert "has a gap" in run(tmp_path, "--since", "2026-03-01 10:15").stdout
    assert "No outage in these logs." in run(tmp_path, "--since", "2026-03-01 10:25").stdout


def test_log_that_continues_without_a_healthy_line_has_a_gap(tmp_path):
    unknown = [(second, "INFO: updated leader lock during a new task") for second in range(40, 200, 10)]
    assert "has a gap" in explain(write_logs(tmp_path, oak=HEALTHY + unknown))


FAILSAFE = "INFO: continue to run as a leader because failsafe mode is enabled and all members are accessible"
QUIET_LOGS = {
    "long loop_wait": beat(0, 9000, 120),
    "loop_wait that is raised": beat(0, 600) + beat(600, 9000, 60),
    "slow cycle": beat(0, 600) + beat(615, 1200),
    "failsafe mode": [*HEALTHY, *((second, FAILSAFE) for second in range(40, 600, 10)), *beat(600, 700)],
}
SILENT_HOURS = {
    "two lines": beat(0, 7201, 7200),
    "a line each hour": beat(0, 36000, 3600),
    "log of PostgreSQL continues": [*HEALTHY, (7200, "LOG:  checkpoint starting: time")],
    "deduplicated, with some busy cycles": [
        (second, text) for second in (0, 10, 20, 30, 40, 9000) for text in (OWNER, "INFO: busy", HEALTHY[0][1])
    ],
    "deduplicated, with pauses": [
        (second, HEALTHY[0][1].replace("no action", "PAUSE: no action" if number % 2 else "no action"))
        for number, second in enumerate((0, 700, 760, 9000, 9200))
    ],
}


@pytest.mark.parametrize("name", QUIET_LOGS)
def test_gaps_of_a_healthy_leader_are_no_outage(tmp_path, name):
    assert explain(write_logs(tmp_path, oak=QUIET_LOGS[name])).startswith("No outage in these logs.")


@pytest.mark.parametrize("name", SILENT_HOURS)
def test_hours_without_a_line_rule_out_nothing(tmp_path, name):
    assert explain(write_logs(tmp_path, oak=SILENT_HOURS[name])).startswith("Cannot tell whether there was an outage")


@pytest.mark.parametrize(
    ("start", "end", "verdict"), [(0, 600, "Cannot tell"), (6600, 7200, "Cannot tell"), (120, 7080, "No outage")]
)
def test_log_of_the_leader_has_to_cover_those_of_the_replicas(tmp_path, start, end, verdict):
    write_logs(tmp_path, oak=beat(start, end), elm=repeat_lines(1, 7200, FOLLOWS[0][1]))
    assert explain(tmp_path).startswith(verdict)


def test_lines_without_times_rule_out_nothing(tmp_path):
    (tmp_path / "oak.log").write_text(f"{HEALTHY[0][1]}\n" * 4)
    assert explain(tmp_path).startswith("Cannot tell whether there was an outage: the leader's lines have no times.")


def test_few_lines_of_a_long_healthy_log_are_parsed(tmp_path, monkeypatch):
    lines = beat(0, 1_000_000)
    parsed = []
    parse_line = program.parse_line
    monkeypatch.setattr(program, "parse_line", lambda row: parsed.append(row) or parse_line(row))
    assert explain(write_logs(tmp_path, oak=lines)).startswith("No outage in these logs.")
    assert len(parsed) < len(lines) / 4


# No failover

DECLINED = "INFO: following a different leader because i am not the healthiest node"
LAGS = "INFO: My wal position exceeds maximum replication lag"


@pytest.mark.parametrize(
    ("messages", "obstacle"),
    [
        ([LAGS, DECLINED], "may not lead: it lags too far behind."),
        (["INFO: Wal position of fir is ahead of my wal position", DECLINED], "may not lead: fir has received more"),
        (["WARNING: Primary (oak) is still alive", DECLINED], "may not lead: oak still runs as a primary."),
        (["WARNING: Watchdog device is not usable", DECLINED], "may not lead: its watchdog does not work."),
        (["INFO: following a different leader because I am not allowed to promote"], "may not lead: it has the tag"),
        (["INFO: not healthy enough for leader race"], "may not lead: its PostgreSQL is not ready."),
        (["INFO: PAUSE: no action. I am (elm)"], "may not lead: Patroni is paused."),
        ([DECLINED], "did not take the key, and logged no reason."),
    ],
)
def test_reason_of_a_replica_is_named(tmp_path, messages, obstacle):
    write_logs(tmp_path, elm=[*FOLLOWS, *((second, text) for second in (60, 70) for text in messages)])
    assert f"Blocked elm {obstacle}" in explain(tmp_path)


@pytest.mark.parametrize(("second", "is_late"), [(61, False), (600, True)])
def test_reason_of_a_replica_counts_only_without_a_quick_failover(tmp_path, second, is_late):
    fir = [(second, "INFO: Lock owner: None; I am fir"), (second, PROMOTED)]
    assert ("Blocked elm" in explain(write_logs(tmp_path, elm=[*FOLLOWS, (60, LAGS)], fir=fir))) == is_late


def test_leader_that_restarts_in_place_keeps_its_key(tmp_path):
    oak = [*HEALTHY, (35, DOWN), (35, OWNER), (35, "INFO: starting primary after failure"), *beat(50, 70)]
    assert "Blocked No replica could take over while oak still had the" in explain(write_logs(tmp_path, oak=oak))


def test_owner_is_not_believed_while_the_store_fails(logs):
    assert "Blocked line1 cannot reach etcd. line3 cannot reach etcd." in explain(logs / "quorum/before")
    assert "Blocked These logs do not show whether" in explain(logs / "quorum/before/line2")


@pytest.mark.parametrize(
    "message", ["updated leader lock during promote", "promoted self to leader because I had the session lock"]
)
def test_promotion_that_hangs_is_measured_to_its_last_line(tmp_path, monkeypatch, message):
    monkeypatch.setattr(program, "BLOCK_BYTES", 2000)
    elm = [*FOLLOWS, (61, PROMOTED), *((second, f"INFO: {message}") for second in range(71, 1262, 10))]
    assert "its promotion was still running after 1200 s." in explain(write_logs(tmp_path, oak=HEALTHY, elm=elm))


@pytest.mark.parametrize(("seconds", "has_hung"), [(10, False), (900, True)])
def test_switchover_that_hangs_is_a_fault(tmp_path, seconds, has_hung):
    waits = [
        (40 + second, "INFO: updated leader lock during switchover: demote") for second in range(0, seconds + 1, 10)
    ]
    report = explain(write_logs(tmp_path, oak=[*HEALTHY, (40, "INFO: switchover: demoting myself"), *waits]))
    assert (f"its demotion was still running after {seconds} s." in report) == has_hung
    assert (REQUESTED in report) != has_hung


def test_slow_demotion_is_measured_to_its_end(tmp_path):
    oak = [*HEALTHY, (50, OFFLINE), (350, OFFLINE.replace("demoting", "demoted"))]
    assert "its demotion was still running after 300 s." in explain(write_logs(tmp_path, oak=oak))


# A node that is cut off keeps naming the last owner that it knew.


def list_changes(*arguments):
    return re.findall(r"(\w+) -> (\w+)", explain(*arguments))


@pytest.mark.parametrize("files", ["before", "after", "after/*/patroni.log", "after/hdr[12]", "after/hdr1"])
def test_changes_agree_with_the_history_after_the_leader_was_cut_off(tmp_path, files):
    """In a restored lab, the leader hdr1 could neither send nor receive for three minutes."""
    folder = unpack("cut-off.tar.xz", tmp_path)
    leaders = re.findall(r"hdr\d", (folder / "history.txt").read_text())
    assert [new for _, new in list_changes(*folder.glob(files))] == leaders


def repeat_lines(start, end, *messages):
    return [(second, message) for second in range(start, end, 10) for message in messages]


NO_STORE = "INFO: DCS is not accessible"
ELM_LEADS = "INFO: no action. I am (elm), the leader with the lock"
FIR_FOLLOWS = "INFO: no action. I am (fir), a secondary, and following a leader ({})"


@pytest.mark.parametrize("message", ["INFO: Lock owner: oak; I am fir", FIR_FOLLOWS.format("oak")])
def test_replica_that_is_cut_off_does_not_bring_the_old_leader_back(tmp_path, message):
    elm = [*FOLLOWS, (55, "INFO: Lock owner: None; I am elm"), (61, PROMOTED), *repeat_lines(71, 240, ELM_LEADS)]
    assert list_changes(write_logs(tmp_path, elm=elm, fir=repeat_lines(8, 240, message))) == [("oak", "elm")]


def test_extract_with_only_stale_lines_has_no_change(tmp_path):
    oak = repeat_lines(5, 240, OWNER, NO_STORE)
    assert list_changes(write_logs(tmp_path, oak=oak, elm=repeat_lines(0, 240, ELM_LEADS))) == []


@pytest.mark.parametrize("seconds", [10, 100])
def test_real_return_of_a_leader_is_seen_in_the_log_of_a_replica(tmp_path, seconds):
    fir = [(seconds * number, FIR_FOLLOWS.format(owner)) for number, owner in enumerate(("oak", "elm", "oak"))]
    assert list_changes(write_logs(tmp_path, fir=fir)) == [("oak", "elm"), ("elm", "oak")]


def test_hour_of_stale_lines_is_not_a_time_zone(tmp_path):
    oak = [*HEALTHY, (50, OFFLINE), *repeat_lines(55, 3660, NO_STORE, OWNER), (3662, "INFO: Lock owner: elm; I am oak")]
    elm = [*FOLLOWS, (61, PROMOTED), *repeat_lines(71, 3700, ELM_LEADS)]
    folder = write_logs(tmp_path, oak=oak, elm=elm)
    assert list_changes(folder) == [("oak", "elm")]
    assert "10:00:50 oak went read-only" in explain(folder) and "10:01:01 elm BECAME" in explain(folder)
