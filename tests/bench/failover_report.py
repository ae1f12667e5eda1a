"""failover-report with 1 GB of logs, compared with `sort -m` and `grep`."""

import os
import subprocess
import sys
import tempfile
from datetime import date, timedelta
from pathlib import Path

from pghalab.lab.image.sources import IMAGE_FOLDER

PROGRAM = IMAGE_FOLDER / "rootfs/usr/local/bin/failover-report"
NODES = ("db1", "db2", "db3")
DAYS = 48
"""With this many days, the logs have 1 GB. Nine tenths are PostgreSQL's statements."""
FAILOVER_DAY = DAYS // 2
STATEMENT = (
    "DAY {clock}.{number:03} UTC [4711] shop@shop LOG:  duration: 0.412 ms  statement: "
    "UPDATE accounts SET balance = balance + {number} WHERE id = {second}\n"
)
PROMOTION = (
    "DAY 00:00:21,000 WARNING: Request failed to db1: GET http://db1:8008/patroni (ConnectTimeoutError)\n"
    "DAY 00:00:21,200 INFO: promoted self to leader by acquiring session lock\n"
)


def write_logs(folder):
    """Write the logs of three nodes. In the middle, db1 is lost for a day, and db2 takes over."""
    clocks = [
        (second, f"{second // 3600:02}:{second // 60 % 60:02}:{second % 60:02}") for second in range(0, 86400, 10)
    ]
    statements = "".join(
        STATEMENT.format(clock=clock, number=number, second=second) for second, clock in clocks for number in range(5)
    )
    for node in NODES:
        (folder / node).mkdir()
        with (
            (folder / node / "patroni.log").open("w") as patroni,
            (folder / node / "postgresql.log").open("w") as postgres,
        ):
            for day in range(DAYS):
                if (node, day) == ("db1", FAILOVER_DAY):
                    continue
                leader = "db1" if day < FAILOVER_DAY else "db2"
                role = (
                    "the leader with the lock" if node == leader else f"a secondary, and following a leader ({leader})"
                )
                lines = [f"DAY {clock},000 INFO: no action. I am ({node}), {role}\n" for _, clock in clocks]
                if day == FAILOVER_DAY:
                    lines[:3] = [PROMOTION if node == leader else ""]
                today = str(date(2026, 1, 1) + timedelta(days=day))
                patroni.write("".join(lines).replace("DAY", today))
                postgres.write(statements.replace("DAY", today))


def _measure(command, folder):
    """Return a command's output and its processor time in seconds."""
    with subprocess.Popen(
        command, cwd=folder, stdout=subprocess.PIPE, text=True, env={**os.environ, "LC_ALL": "C"}
    ) as process:
        output = process.stdout.read()
        _, _, usage = os.wait4(process.pid, 0)
    return output, usage.ru_utime + usage.ru_stime


def measure_report():
    """Return the bytes of the logs, the seconds of failover-report and of sort with grep, and the report's memory."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_logs(folder)
        size = sum(path.stat().st_size for path in folder.glob("*/*"))
        _, baseline = _measure(["sh", "-c", "sort -m */*.log | grep -E 'promoted self|Request failed|PANIC'"], folder)
        # A child's peak memory begins at its parent's, so the program reads its own from /proc.
        runner = (
            "import atexit, runpy, sys; atexit.register(lambda: print(open('/proc/self/status').read())); "
            "sys.argv.pop(0); runpy.run_path(sys.argv[0], run_name='__main__')"
        )
        report, seconds = _measure([sys.executable, "-c", runner, PROGRAM, "."], folder)
    if report.count(" -> ") != 1 or "The machine db1 did not answer" not in report:
        raise RuntimeError(f"failover-report did not find the failover:\n{report}")
    return size, seconds, baseline, int(report.partition("VmHWM:")[2].split()[0]) * 1024
