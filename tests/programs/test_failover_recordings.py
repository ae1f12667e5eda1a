"""failover-report explains each of nine failovers that were recorded in a lab, in every form in which logs arrive."""

import bz2
import gzip
import json
import lzma
import os
import re
import shutil
from datetime import UTC, datetime

import pytest

from tests.support.cluster.failover_report import (
    DIED,
    HANGS,
    MAY_HAVE_DIED,
    NO_ANSWER,
    NO_START,
    NODES,
    NORMAL_STOP,
    REQUESTED,
    UNKNOWN,
    assert_conclusion,
    conclude,
    explain,
    unpack,
)


@pytest.fixture(scope="module")
def logs(tmp_path_factory):
    return unpack("failovers.tar.xz", tmp_path_factory.mktemp("failovers")) / "logs"


# The change, and the cause from all logs, from Patroni's only, and from all but the old leader's.
RECORDINGS = {
    "switchover": ("line1 -> line2", REQUESTED, REQUESTED, f"Possibly: {REQUESTED}"),
    "machine": ("line2 -> line3", *[f"The machine line2 {NO_ANSWER}"] * 3),
    "pgcrash": ("line3 -> line1", *[f"PostgreSQL on line3 {NO_START}"] * 2, UNKNOWN),
    "patronikill": ("line1 -> line2", *[MAY_HAVE_DIED.format("line1")] * 2, "Patroni on line1 was not running"),
    "quorum": ("line2 -> ", "etcd had no majority", "No node could reach etcd", None),
    "iptables": ("line2 -> line3", *["line2 alone could not reach etcd."] * 2, UNKNOWN),
    "frozen": ("line3 -> line1", *["line3 was frozen or overloaded for 67 s"] * 2, f"line3 {HANGS}"),
    "patronistop": (
        "line1 -> line2",
        f"Patroni on line1 {NORMAL_STOP}",
        "Possibly: Patroni on line1 was stopped",
        UNKNOWN,
    ),
    "diskfull": ("line1 -> line3", *["The disk of line1 was full."] * 2, UNKNOWN),
}


@pytest.mark.parametrize("name", RECORDINGS)
def test_recording_is_explained(logs, name):
    change, cause, from_patroni, _ = RECORDINGS[name]
    for folder in filter(os.path.isdir, (logs / name).iterdir()):
        # Only the return of Patroni shows that PostgreSQL had survived.
        has_returned = (name, folder.name) == ("patronikill", "after")
        assert_conclusion(conclude(folder), change, f"Patroni on line1 {DIED}" if has_returned else cause)
    assert_conclusion(conclude(*(logs / name).glob("before/*/patroni/patroni.log")), change, from_patroni)


@pytest.mark.parametrize("name", RECORDINGS)
def test_no_cause_is_guessed_without_the_old_leader(logs, name):
    change, *_, cause = RECORDINGS[name]
    folders = [folder for folder in (logs / name / "before").iterdir() if folder.name != change[:5]]
    if cause:
        assert_conclusion(conclude(*folders), change, cause)
        assert f"Next Add the Patroni log of {change[:5]}." in explain(*folders)
    else:
        assert "line2 -> possibly an outage" in explain(*folders)


def to_journal(when, host, line):
    return {"__REALTIME_TIMESTAMP": f"{when.timestamp() * 1e6:.0f}", "_HOSTNAME": host, "MESSAGE": line}


def to_patroni_json(text):
    rows = []
    for time, level, lines in re.findall(r"(?ms)^(2026.{15},...) (\w+): (.*?)\n(?=2026.{15},|\Z)", text):
        message, _, traceback = lines.partition("\nTraceback")
        rows.append(json.dumps({"asctime": time, "levelname": level, "message": message, "exc_info": traceback}))
    return "\n".join(rows).encode()


LINE_FORMS = {
    "journalctl": lambda when, host, line: f"{when:%b %d %H:%M:%S} {host} patroni[71]: {line}",
    "short-precise": lambda when, host, line: f"{when:%b %d %H:%M:%S.%f} {host} patroni[71]: {line}",
    "short-iso": lambda when, host, line: f"{when:%Y-%m-%dT%H:%M:%S}+0000 {host} patroni[71]: {line}",
    "short-full": lambda when, host, line: f"{when:%a %Y-%m-%d %H:%M:%S} UTC {host} patroni[71]: {line}",
    "short-unix": lambda when, host, line: f"{when.timestamp():.6f} {host} patroni[71]: {line}",
    "short-monotonic": lambda when, host, line: f"[  812.000123] {host} patroni[71]: {line}",
    "with-unit": lambda when, host, line: f"{when:%a %Y-%m-%d %H:%M:%S} UTC {host} patroni.service[71]: {line}",
    "json": lambda *parts: json.dumps(to_journal(*parts)),
    "json-pretty": lambda *parts: json.dumps(to_journal(*parts), indent="\t"),
    "json-seq": lambda *parts: "\x1e" + json.dumps(to_journal(*parts)),
    "json-sse": lambda *parts: f"data: {json.dumps(to_journal(*parts))}\n",
    "export": lambda *parts: "".join(f"{key}={value}\n" for key, value in to_journal(*parts).items()),
    "verbose": lambda when, host, line: (
        f"{when:%a %Y-%m-%d %H:%M:%S.%f} UTC [s=1f;i=2]\n    _HOSTNAME={host}\n    MESSAGE={line}"
    ),
    "another language": lambda when, host, line: f"дек {when:%d %H:%M:%S} {host} patroni[71]: {line}",
    "syslog without a process": lambda when, host, line: f"{when:%b %e %H:%M:%S} {host} patroni: {line}",
    "syslog's time only": lambda when, host, line: (
        f"{when:%b %e %H:%M:%S} {host} patroni[7]: {line[24:] if line[:4] == '2026' else line}"
    ),
    "rsyslog": lambda when, host, line: f"{when.isoformat()} {host} patroni[71]: {line}",
    "kubectl --timestamps": lambda when, host, line: f"{when:%Y-%m-%dT%H:%M:%S.%f}789Z {line}",
    "kubectl --prefix": lambda when, host, line: f"[pod/{host}/postgres] {line}",
    "files of a pod": lambda when, host, line: f"{when:%Y-%m-%dT%H:%M:%S.%f}789Z stderr F {line}",
    "files of Docker": lambda when, host, line: json.dumps(
        {"log": f"{line}\n", "time": f"{when:%Y-%m-%dT%H:%M:%S.%f}Z"}
    ),
    "docker compose": lambda when, host, line: f"\x1b[36m{host}-1  |\x1b[0m {line}",
    "docker service": lambda when, host, line: f"{host}.1.x7k2@worker    | {line}",
    "coloured levels": lambda when, host, line: re.sub("(INFO|WARNING|ERROR)", "\x1b[32m\\1\x1b[0m", line),
    "brackets": lambda when, host, line: re.sub(r"^(2026.{19}) (\w+): ", r"[\1][\2] ", line),
    "with a process": lambda when, host, line: re.sub(r"^(2026.{15}),\d+ ", r"\1 UTC [71]: ", line),
    "Kibana": lambda when, host, line: re.sub(r"^2026.{19} ", f"{when:%b %d, %Y @ %H:%M:%S.%f}\t", line),
    "quoted": lambda when, host, line: f"> > {line}",
    "grep -Hn": lambda when, host, line: f"/var/log/{host}/patroni.log:12:{line}",
    "no-break spaces": lambda when, host, line: line.replace(" ", "\xa0"),
}
FILE_FORMS = {
    "Patroni's JSON": to_patroni_json,
    "gz": lambda text: gzip.compress(text.encode()),
    "bz2": lambda text: bz2.compress(text.encode()),
    "xz": lambda text: lzma.compress(text.encode(), preset=0),
    "CRLF and BOM": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "UTF-16": lambda text: text.encode("utf-16"),
    "UTF-16, big-endian": lambda text: f"\ufeff{text}".encode("utf-16-be"),
    "Markdown": lambda text: f"Our log:\n```\n{text}```\n".encode(),
    "JSON array": lambda text: json.dumps([{"message": line} for line in text.splitlines()]).encode(),
}


def rewrite(text, host, form):
    if form in FILE_FORMS:
        return FILE_FORMS[form](text)
    rows = []
    for line in text.splitlines():
        if line[:4] == "2026":
            when = datetime.fromisoformat(line[:23]).replace(tzinfo=UTC)
        rows.append(LINE_FORMS[form](when, host, line) + "\n")
    return "".join(rows).encode()


def list_causes(*arguments):
    return re.findall(r"Cause (.*?\.) ", re.sub(r"for \d+ s", "", explain(*arguments, is_full=True)))


@pytest.fixture(scope="module")
def plain_causes(logs):
    """The last recording has all nine failovers."""
    causes = list_causes(*logs.glob("diskfull/before/*/patroni/patroni.log"))
    assert len(causes) == 11
    return causes


@pytest.mark.parametrize("form", [*LINE_FORMS, *FILE_FORMS])
def test_form_gives_the_same_causes(logs, plain_causes, tmp_path, form):
    for number, node in enumerate(NODES):
        text = (logs / "diskfull/before" / node / "patroni/patroni.log").read_text()
        (tmp_path / f"{number}.log").write_bytes(rewrite(text, node, form))
    assert list_causes(tmp_path) == plain_causes


@pytest.mark.parametrize("form", ["tar", "gztar", "zip"])
def test_archive_is_read_without_extracting(logs, tmp_path, monkeypatch, form):
    archive = shutil.make_archive(tmp_path / "logs", form, logs / "quorum", "before")
    monkeypatch.chdir(tmp_path)
    assert conclude(archive) == conclude(logs / "quorum/before")
    assert len(list(tmp_path.iterdir())) == 1
