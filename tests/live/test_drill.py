"""`pghalab drill` as a program: the Python examples, a program that never works, and interruptions."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from xml.etree import ElementTree

import pytest
import yaml

from pghalab.failures import DRILL_FAILURES
from pghalab.lab.settings import save_settings
from pghalab.lab.snapshots.store import restore_volume
from tests.support.live.course_lab import PGHALAB, wait
from tests.support.live.drill_cases import CLIENTS
from tests.support.paths import ROOT

EXAMPLES = ROOT / "examples/drill"
ASYNCHRONOUS = "synchronous_mode: false\n"


class Drills:
    """Runs drills on a lab of the test."""

    def __init__(self, name, engine):
        self.name = name
        self.engine = engine

    def command(self, *words):
        return [*PGHALAB, "--lab", self.name, "drill", *map(str, words)]

    def run(self, *words, **options):
        done = subprocess.run(self.command(*words), capture_output=True, text=True, timeout=1500, **options)
        print(done.stderr, done.stdout)
        assert self.list_running() == []
        return done

    def list_running(self):
        containers = self.engine.api.containers(filters={"label": f"pghalab.lab={self.name}"})
        return [container["Names"][0] for container in containers]


@pytest.fixture
async def drills(make_settings, engine):
    settings = await make_settings(5)
    save_settings(settings)
    return Drills(settings.name, engine)


def test_examples_pass_and_fail_as_the_manual_says(drills, tmp_path):
    passed = drills.run("--json", "--", sys.executable, EXAMPLES / "orders_with_deadline.py")
    report = json.loads(passed.stdout)
    rows = report["failures"]
    assert passed.returncode == 0 and [row["failure"] for row in rows] == list(DRILL_FAILURES)
    assert all(row["program_outage"] and row["lost"] == 0 for row in rows)
    assert report["replication"] == "synchronous" and rows[-1]["unconfirmed"] == 1
    # The key of a dead leader lasts at least ttl minus loop_wait.
    assert all(row["cluster_outage"] > 15 and row["leader"].endswith("3") for row in rows[1:4])

    junit = tmp_path / "drill.xml"
    # This failure ends with a power cut, so one trial shows both the hanging client and the loss.
    options = ("--only", "replica-lag", "--config", "-", "--max-outage", "40", "--junit", junit)
    failed = drills.run(*options, "--", sys.executable, EXAMPLES / "orders.py", input=ASYNCHRONOUS)
    printed = " ".join(failed.stdout.split())
    assert failed.returncode == 1 and "not after" in printed and "1 connection is still waiting" in printed
    (failure,) = ElementTree.parse(junit).iter("failure")
    assert re.search("With asynchronous replication, it lost .* set synchronous_mode: true", failure.get("message"))


@pytest.mark.soak
def test_loss_fails_unless_it_is_prevented_or_allowed(drills):
    def run(settings, *options):
        program = ("--", sys.executable, EXAMPLES / "orders_with_deadline.py")
        done = drills.run("--only", "replica-lag", "--config", "-", "--json", *options, *program, input=settings)
        report = json.loads(done.stdout)
        return done.returncode, report["replication"], report["failures"][0]["lost"] > 0

    assert run(ASYNCHRONOUS) == (1, "asynchronous", True)
    assert run("synchronous_mode: true\n") == (0, "synchronous", False)
    assert run(ASYNCHRONOUS, "--max-lost", "1000") == (0, "asynchronous", True)


@pytest.mark.soak
def test_pgbench_as_in_the_manual(drills, tmp_path):
    manual = (ROOT / "docs/drill.md").read_text()
    lines = [
        line.strip()
        for line in manual.splitlines()
        if line.startswith("    ") and ("echo" in line or "pgbench" in line)
    ]
    script = "\n".join(lines).replace("pghalab drill", subprocess.list2cmdline(drills.command()))
    done = subprocess.run(["sh", "-c", script], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 1 and "Your program ended with status 2" in " ".join(done.stdout.split()), done


@pytest.mark.soak
def test_job_for_ci_as_in_the_manual(drills, image, tmp_path):
    (job,) = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/drill.md").read_text(), re.DOTALL)
    (check,) = re.findall(r"```sql\n(.*?)```", (ROOT / "docs/drill.md").read_text(), re.DOTALL)
    project = tmp_path / "shop"
    project.mkdir()
    shutil.copy(CLIENTS / "workloads.py", project)
    (project / "check.sql").write_text(check)
    (project / "schema.sql").write_text("create table orders (id serial)")
    command = json.dumps(["/opt/patroni/bin/python3", "/workloads.py", "write_steadily"])
    (project / "Dockerfile").write_text(f"FROM {image}\nCOPY workloads.py /\nENTRYPOINT {command}\n")
    script = "\n".join(step.get("run", "") for step in yaml.safe_load(job)["jobs"]["drill"]["steps"])
    script = script.replace("pghalab drill", f"pghalab drill --lab {drills.name}").replace("pgdr", drills.name)
    script = script.replace("shop:drill", tag := f"{drills.name}:drill")
    try:
        subprocess.run(["sh", "-ec", script], cwd=project, env={**os.environ, "PGHALAB_SOURCE": str(ROOT)}, check=True)
    finally:
        drills.engine.api.remove_image(tag, force=True)
    assert len(list(ElementTree.parse(project / "drill.xml").iter("testcase"))) == len(DRILL_FAILURES)
    assert "--- pghalab: freeze ---" in (project / "drill-output.log").read_text()


@pytest.mark.soak
def test_program_with_a_wrong_password_gets_no_verdict(drills):
    done = drills.run("--env", "PGPASSWORD=wrong", "--", sys.executable, EXAMPLES / "orders.py")
    assert done.returncode == 1 and not done.stdout and "Not tested" in done.stderr
    assert 'FATAL:  password authentication failed for user "drill"' in done.stderr.partition("servers' errors")[2]


@pytest.mark.soak
def test_settings_alone_are_measured(drills):
    settings = "ttl: 20\r\nloop_wait: 10\r\nretry_timeout: 10\r\nsynchronous_mode: quorum\r\nfailsafe_mode: true\r\n"
    report = json.loads(drills.run("--config", "-", "--max-lost", "0", "--json", input=settings).stdout)
    assert report["passed"] and report["settings"]["changed"] and report["effective"]["loop_wait"] == 1
    outages = {row["failure"]: row["cluster_outage"] for row in report["failures"]}
    assert outages["crash"] > 15 > outages["etcd-loss"]


@pytest.mark.soak
def test_interrupted_drill_leaves_nothing_running(drills, tmp_path):
    started = tmp_path / "pid"
    program = ("--", "sh", "-c", f"echo $$ > {started}.new; mv {started}.new {started}; exec sleep 600")

    def runs(pid):
        return "sleep" in subprocess.run(["ps", "-o", "args=", "-p", pid], capture_output=True, text=True).stdout

    orphan = None
    junit = tmp_path / "drill.xml"
    for number in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT):
        with subprocess.Popen(drills.command("--junit", junit, *program)) as drill:
            wait(started.exists, "the start of the program", 600, every=0.5)
            assert orphan is None or not runs(orphan), "the next drill cleans up"
            pid = started.read_text().strip()
            started.unlink()
            drill.send_signal(number)
        if number == signal.SIGKILL:
            orphan = pid
            assert runs(orphan)
        else:
            assert drill.returncode == 128 + number and not runs(pid) and drills.list_running() == []
            assert len(list(ElementTree.parse(junit).iter("error"))) == len(DRILL_FAILURES)

    def is_restoring():
        return drills.engine.api.volumes(filters={"name": restore_volume(drills.name)})["Volumes"]

    with subprocess.Popen(drills.command(*program)) as drill:
        wait(is_restoring, "the restore", 600, every=0.5)
        drill.send_signal(signal.SIGINT)
    assert drills.run("--only", "switchover").returncode == 0

    # The user removes the lab, and later has another one of that name.
    for words in (("down", "-f", "--yes"), ("up",)):
        subprocess.run([*PGHALAB, "--lab", drills.name, *words], check=True, timeout=600)
    refused = subprocess.run(drills.command(), capture_output=True, text=True, timeout=600)
    assert refused.returncode == 1 and "not from a drill" in refused.stderr and len(drills.list_running()) == 5
