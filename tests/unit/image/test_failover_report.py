"""The program that says why a cluster changed its leader, with the logs of nine failovers from a lab."""

import json
import re
import runpy
import subprocess
import sys
import tarfile
from datetime import datetime

import pytest

from pghalab.lab.image.build import IMAGE_FOLDER
from tests.paths import DATA

PROGRAM = IMAGE_FOLDER / "rootfs/usr/local/bin/failover-report"
CAUSES = {
    "switchover": ("line1", "It was requested"),
    "patronistop": ("line1", "Patroni on line1 was stopped in the normal way"),
    "pgcrash": (
        "line3",
        'PostgreSQL on line3 crashed, and Patroni could not start it: could not access file "pg_gone"',
    ),
    "diskfull": ("line1", "The disk of line1 was full"),
    "iptables": ("line2", "line2 alone could not reach etcd"),
    "patronikill": ("line1", "Patroni on line1 died, but its machine kept running"),
    "frozen": ("line3", "line3 was frozen or overloaded"),
    "machine": ("line2", "The machine line2 did not answer"),
    "quorum": ("line2", "etcd had no majority, so line2 went read-only"),
}


@pytest.fixture(scope="session")
def logs(tmp_path_factory):
    """A folder for each failover: `before` has the logs from before the old leader returned, `after` those with it."""
    folder = tmp_path_factory.mktemp("failovers")
    with tarfile.open(DATA / "failovers.tar.xz") as archive:
        archive.extractall(folder)
    return folder / "logs"


def explain(*arguments):
    """Return the report about the last change, in one line."""
    done = subprocess.run([sys.executable, PROGRAM, *arguments], capture_output=True, text=True, check=False)
    assert done.stderr == "", done.stderr
    return " ".join(done.stdout.split())


@pytest.mark.parametrize("name", CAUSES)
def test_cause_is_named(logs, name):
    old, cause = CAUSES[name]
    for moment in ("before", "after"):
        if (folder := logs / name / moment).is_dir():
            report = explain(folder)
            assert f"Cause {cause}" in report and f"{old} -> " in report
    # Patroni's own logs are enough.
    files = [f"{node}={logs / name / 'before' / node}/patroni/patroni.log" for node in ("line1", "line2", "line3")]
    assert f"Cause {cause}" in explain(*files)


@pytest.mark.parametrize("name", CAUSES)
def test_no_cause_is_guessed_without_the_old_leader(logs, name):
    old, cause = CAUSES[name]
    folder = logs / name / "before"
    report = explain(*(f"{each.name}={each}" for each in folder.iterdir() if each.name != old))
    if name == "quorum":
        return  # The others do not know that their leader was read-only.
    assert f"Add the Patroni log of {old}" in report or cause in report or "frozen or overloaded" in report


def test_failures_of_one_evening_are_told_apart(tmp_path):
    """The logs of the route "One evening", where a failure follows the last one within minutes."""
    with tarfile.open(DATA / "evening.tar.xz") as archive:
        archive.extractall(tmp_path)
    report = explain("--all", tmp_path)
    changes = re.findall(r"(\d\d:\d\d):\d\d UTC Cause (.{60})", report)
    expected = [
        ("19:13", "Patroni on shop1 died"),
        ("19:13", "It was requested"),
        ("19:23", "It was requested"),
        ("19:24", "Patroni on shop2 died"),
        ("19:25", "etcd had no majority, so shop1 went read-only"),
        ("19:26", "Patroni on shop1 died"),
        ("19:27", "Patroni on shop3 died"),
        ("19:28", "Patroni on shop2 died"),
        ("19:29", "Patroni on shop1 was stopped in the normal way"),
        ("19:31", "It was requested"),
        ("19:45", "PostgreSQL on shop1 had stopped while Patroni was paused"),
        # At 19:48, a replica could not start. The leader stayed.
    ]
    for (at, cause), (expected_at, beginning) in zip(changes, expected, strict=True):
        assert at == expected_at and cause.startswith(beginning), (at, cause)
    assert "shop1 -> shop1 again, after 8 s without a leader" in report and "etcd has no majority" not in report


def test_error_from_which_the_leader_recovered_is_not_the_cause(tmp_path):
    (tmp_path / "oak.log").write_text("2026-03-01 09:59:50,1 ERROR: Error communicating with DCS\n" + HEALTHY)
    (tmp_path / "elm.log").write_text(
        "2026-03-01 10:00:21,1 INFO: no action. I am (elm), a secondary, and following a leader (oak)\n"
        "2026-03-01 10:00:50,1 WARNING: Request failed to oak: GET http://oak:8008/patroni (ConnectTimeoutError)\n"
        "2026-03-01 10:00:50,2 INFO: promoted self to leader by acquiring session lock\n"
    )
    assert "Cause The machine oak did not answer" in explain(tmp_path)


def test_dangers_are_counted(logs):
    report = explain(logs / "patronikill" / "after")
    assert "For 25 s, two servers could take writes (16:47:32 to 16:47:57). 14 kB of WAL from line1 are lost." in report
    assert "line2 again, after 77 s without a leader" in explain(logs / "quorum" / "after")


FORMATS = {
    "journalctl": lambda when, host, line: f"{when:%b %d %H:%M:%S} {host} patroni[71]: {line}",
    "journalctl -o short-iso": lambda when, host, line: f"{when:%Y-%m-%dT%H:%M:%S}+0000 {host} patroni[71]: {line}",
    "journalctl -o json": lambda when, host, line: json.dumps(
        {"__REALTIME_TIMESTAMP": f"{when.timestamp() * 1e6:.0f}", "_HOSTNAME": host, "MESSAGE": line}
    ),
    "docker logs -t": lambda when, host, line: f"{when:%Y-%m-%dT%H:%M:%S}.123456789Z {line}",
    "Docker's files": lambda when, host, line: json.dumps({"log": f"{line}\n", "time": f"{when:%Y-%m-%dT%H:%M:%S}.1Z"}),
    "docker compose logs": lambda when, host, line: f"{host}-1  | {line}",
    "docker service logs": lambda when, host, line: f"{host}.1.x7k2@worker    | {line}",
    "journalctl in another language": lambda when, host, line: f"дек {when:%d %H:%M:%S} {host} patroni[71]: {line}",
    "Patroni with its process": lambda when, host, line: f"{when:%Y-%m-%d %H:%M:%S} UTC [71]: {line[24:]}",
    "time in brackets": lambda when, host, line: f"[{when:%Y-%m-%d %H:%M:%S}.123 UTC] {line[24:]}",
    "Kibana": lambda when, host, line: f"{when:%b %-d, %Y @ %H:%M:%S}.123\t{line[24:]}",
}


@pytest.mark.parametrize("form", FORMATS)
def test_formats_of_logs_are_read(logs, tmp_path, form):
    for node in ("line1", "line2", "line3"):
        rows = (logs / "patronikill" / "before" / node / "patroni" / "patroni.log").read_text().splitlines()
        changed = []
        for row in rows:
            if row[:4] == "2026":
                when = datetime.strptime(f"{row[:19]} +0000", "%Y-%m-%d %H:%M:%S %z")
            changed.append(FORMATS[form](when, node, row))
        (tmp_path / f"{node}.log").write_text("\n".join(changed))
    assert "line1 -> line2" in explain(tmp_path) and CAUSES["patronikill"][1] in explain(tmp_path)


def test_zone_of_a_node_can_be_given(logs, tmp_path):
    """Patroni writes local time, without its zone."""
    folder = logs / "patronikill" / "before"
    text = (folder / "line2" / "patroni" / "patroni.log").read_text()
    (tmp_path / "late.log").write_text(text.replace("2026-12-22 16:", "2026-12-22 18:"))
    files = [f"line1={folder}/line1/patroni", f"line2={tmp_path}/late.log", f"line3={folder}/line3/patroni"]
    assert CAUSES["patronikill"][1] in explain("--tz", "line2=+02:00", *files)


HEALTHY = "".join(f"2026-03-01 10:00:{second:02},1 INFO: no action. I am (oak), the leader with the lock\n"
                  for second in (0, 10, 20))  # fmt: skip
UNRENEWED = """ERROR: failed to update leader lock
{time} INFO: Demoting self (immediate-nolock)
{time} INFO: demoted self because failed to update leader lock in DCS
"""
FOLLOWS_ELM = "2026-03-01 10:02:00,1 INFO: no action. I am (oak), a secondary, and following a leader (elm)\n"
SHORT_LOGS = {
    "stalled machine": (
        HEALTHY + "2026-03-01 10:01:02,1 " + UNRENEWED.format(time="2026-03-01 10:01:02,2") + FOLLOWS_ELM,
        "oak -> elm",
        "oak was frozen or overloaded for 42 s, so its leader key expired.",
    ),
    "stalled machine that finds a new leader": (
        HEALTHY + "2026-03-01 10:01:30,1 INFO: Lock owner: elm; I am oak\n"
        "2026-03-01 10:01:30,2 INFO: Demoting self (immediate-nolock)\n" + FOLLOWS_ELM,
        "oak -> elm",
        "oak was frozen or overloaded for 70 s",
    ),
    "key store without an error message": (
        HEALTHY + "2026-03-01 10:00:40,1 " + UNRENEWED.format(time="2026-03-01 10:00:40,2") + FOLLOWS_ELM,
        "oak -> elm",
        "oak could not renew its leader key in the key store, so it went read-only.",
    ),
    "key store that elects a leader": (
        HEALTHY + "2026-03-01 10:00:30,1 ERROR: \nTraceback (most recent call last):\n"
        "patroni.dcs.etcd3.Unknown: <Unknown error: 'not a primary lessor', code: 2>\n"
        "2026-03-01 10:00:30,2 " + UNRENEWED.format(time="2026-03-01 10:00:30,3"),
        "oak -> no new leader",
        "etcd had no leader at that moment, so oak could not renew its leader key.",
    ),
    "lock that was not obtained again": (
        HEALTHY + "2026-03-01 10:00:40,1 INFO: demoted self after trying and failing to obtain lock\n",
        "oak -> no new leader",
        "oak could not renew its leader key",
    ),
    "old Patroni, which does not repeat its name": (
        "2026-03-01 10:00:00,1 INFO: no action.  i am the leader with the lock\n"
        "2026-03-01 10:00:10,1 INFO: Lock owner: oak; I am oak\n"
        "2026-03-01 10:00:20,1 INFO: demoted self because DCS is not accessible and i was a leader\n",
        "oak -> no new leader",
        "oak could not renew its leader key",
    ),
    "killed Patroni": (
        "Mar 01 10:00:00 oak patroni[7]: 2026-03-01 10:00:00,1 INFO: no action. I am (oak), the leader with the lock\n"
        "Mar 01 10:00:05 oak systemd[1]: patroni.service: Main process exited, code=killed, status=9/KILL\n"
        "Mar 01 10:00:45 oak patroni[9]: 2026-03-01 10:00:45,1 INFO: Lock owner: elm; I am oak\n",
        "oak -> elm",
        "Patroni on oak was killed: 9/KILL.",
    ),
}


@pytest.mark.parametrize("name", SHORT_LOGS)
def test_cause_is_named_from_a_short_log(tmp_path, name):
    text, change, cause = SHORT_LOGS[name]
    (tmp_path / "leader.log").write_text(text)
    report = explain(tmp_path / "leader.log")
    assert report.startswith(change) and f"Cause {cause}" in report


def test_network_is_blamed_only_for_failed_requests(tmp_path):
    """If the key store answers, but refuses the key, the leader's network is not the cause."""
    (tmp_path / "oak.log").write_text(SHORT_LOGS["key store without an error message"][0])
    (tmp_path / "elm.log").write_text(
        "2026-03-01 10:00:20,1 INFO: no action. I am (elm), a secondary, and following a leader (oak)\n"
        "2026-03-01 10:00:42,1 INFO: promoted self to leader by acquiring session lock\n"
    )
    assert "Cause oak could not renew its leader key in the key store" in explain(tmp_path)


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        ("", "oak was frozen or overloaded, and recovered later."),
        ("2026-03-01 10:01:40,1 ERROR: Request to server http://etcd:2379 failed\n", "These logs do not show it."),
    ],
)
def test_leader_that_goes_on_after_a_long_loop_was_frozen(tmp_path, error, cause):
    overdue = "2026-03-01 10:01:40,2 WARNING: Loop time exceeded, rescheduling immediately.\n"
    (tmp_path / "oak.log").write_text(HEALTHY + error + overdue)
    (tmp_path / "elm.log").write_text(
        "2026-03-01 10:00:20,1 INFO: no action. I am (elm), a secondary, and following a leader (oak)\n"
        "2026-03-01 10:00:51,1 INFO: promoted self to leader by acquiring session lock\n"
    )
    assert f"Cause {cause}" in explain(tmp_path)


def test_extract_shows_a_lost_machine(tmp_path):
    (tmp_path / "oak.log").write_text(HEALTHY.splitlines()[0])
    (tmp_path / "elm.log").write_text(
        "2026-03-01 10:00:01,1 INFO: no action. I am (elm), a secondary, and following a leader (oak)\n"
        "2026-03-01 10:00:30,1 WARNING: Request failed to oak: GET http://oak:8008/patroni (ConnectTimeoutError)\n"
        "2026-03-01 10:00:30,2 INFO: promoted self to leader by acquiring session lock\n"
    )
    assert "Cause The machine oak did not answer: it was off, or cut off." in explain(tmp_path)


def test_replica_that_loses_the_race_is_not_demoted(tmp_path):
    (tmp_path / "elm.log").write_text(
        "2026-03-01 10:00:00,1 INFO: no action. I am (elm), a secondary, and following a leader (oak)\n"
        "2026-03-01 10:00:30,1 INFO: following new leader after trying and failing to obtain lock\n"
    )
    assert explain(tmp_path) == "No leader changed in these logs."


def test_file_of_several_nodes_is_reported(tmp_path):
    """Without the name of its node, a line such as a demotion can belong to any of them."""
    (tmp_path / "all.log").write_text(HEALTHY + HEALTHY.replace("oak), the leader with the lock", "elm), a secondary"))
    done = subprocess.run([sys.executable, PROGRAM, tmp_path / "all.log"], capture_output=True, text=True, check=False)
    assert done.stderr == "Warning: all mixes the logs of elm, oak. Give each its own file.\n"


def test_other_files_have_no_answer(tmp_path):
    (tmp_path / "notes.txt").write_text("2026-12-22 16:00:00 INFO: nothing happened\n\x00\xff{\n")
    assert explain(tmp_path) == "No line here is from Patroni, PostgreSQL or etcd."
    missing = subprocess.run([sys.executable, PROGRAM, tmp_path / "gone"], capture_output=True, text=True, check=False)
    assert missing.returncode == 2 and "No such file" in missing.stderr


def test_old_python_can_run_it():
    """Servers in use have Python 3.8 or 3.9: only the annotations, which never run, may use newer syntax."""
    source = PROGRAM.read_text(encoding="utf-8")
    compile(source, str(PROGRAM), "exec", dont_inherit=True)
    assert not [word for word in ("match ", "removeprefix", "pairwise", "datetime.UTC", "slots=True") if word in source]
    assert set(runpy.run_path(str(PROGRAM))) >= {"SIGNS", "CAUSES", "main"}
