"""The command lines of the released manual have their documented effect on real labs."""

import contextlib
import gzip
import json
import re
import secrets
import shlex
import shutil
import string
from dataclasses import replace
from xml.etree import ElementTree

import pytest
from docker.errors import ImageNotFound

from pghalab.course.progress.progress import Progress
from pghalab.lab.deploy import planning, subnets
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.settings import load_settings, save_settings
from tests.released_commands import User
from tests.support.live.course_lab import CourseLab, wait
from tests.support.live.labs import WORKER, WORKERS
from tests.support.paths import ROOT

# Exit statuses of `pghalab status`.
HEALTHY = 0
EMPTY = 6

OWN_COURSE = "id: acme\ntitle: Acme\ncredit: Acme\nnodes: 1\n"
OWN_LESSON = """---
id: note
title: Leave a note
minutes: 1
begins_with: nodes
---
Files in /pgha stay when the node is replaced.

## Write it

```yaml step
id: write
kind: command
node: pgha1
command: echo hello | tee /pgha/note
expect: hello
checks:
  - path: {on: [pgha1], path: /pgha/note, type: file}
```
"""


class LabUser(User):
    """A user who also inspects the lab, through the engine instead of pghalab."""

    engine = None

    @property
    def settings(self):
        return load_settings(self.lab, read_only=True)

    def containers(self):
        return CourseLab(self.settings, self.engine).containers()

    def volumes(self):
        return self.engine.api.volumes(filters={"label": f"pghalab.lab={self.lab}"})["Volumes"] or []

    def node(self, number=1):
        return self.engine.client.containers.get(f"{self.settings.prefix}{number}")

    def shell(self, command, number=1, user="postgres"):
        """Return the output of a command on a node."""
        return self.node(number).exec_run(["bash", "-lc", command], user=user).output.decode().strip()

    def sql(self, text, number=1):
        return self.shell(f"psql -XAtc {shlex.quote(text)}", number)

    def find_leader(self):
        (number,) = (number for number in (1, 2, 3) if self.sql("select pg_is_in_recovery()", number) == "f")
        return number

    def count_streaming(self):
        return int(self.sql("select count(*) from pg_stat_replication where state = 'streaming'", self.find_leader()))

    def guest_reaches(self, port):
        """Return whether a container that is on the lab's network, but is no node, reaches a port of the first node."""
        settings = self.settings
        connect = ["bash", "-c", f"< /dev/tcp/{settings.subnet}.10/{port} && echo reached; true"]
        run = self.engine.client.containers.run
        return b"reached" in run(settings.image, entrypoint=connect, network=settings.network, remove=True)

    def done(self):
        return Progress.load(lab_folder(self.lab) / "progress.json", read_only=True).done()


async def shorten_names(settings, engine):
    """Return the settings with names as long as those in the lessons, because only such labs can record outputs."""
    world = await planning.survey_engine(engine)
    holders = subnets.find_address_holders(settings.name, world.containers, world.networks, world.routes)
    prefix = "t" + "".join(secrets.choice(string.ascii_lowercase) for _ in range(3))
    # The other tests have the subnets from 90 on.
    candidates = [replace(settings, prefix=prefix, subnet=f"192.168.{n}") for n in range(60 + WORKER, 90, WORKERS)]
    return secrets.choice([one for one in candidates if subnets.find_conflict(one, holders) is None])


@pytest.fixture
async def make_user(make_settings, engine, request, tmp_path):
    """Return a function that creates a user with a new lab. Its image has a tag of its own, so `build` is needed."""
    tags = []

    async def make(nodes):
        settings = await make_settings(nodes)
        tags.append(f"pghalab-test-{settings.name}:latest")
        settings = await shorten_names(replace(settings, image=tags[-1]), engine)
        save_settings(settings)
        names = {"pgha": settings.prefix, "pghanet": settings.network, "192.168.50": settings.subnet}
        user = LabUser(request.node.name, tmp_path, settings.name, names)
        user.engine = engine
        return user

    yield make
    for tag in tags:
        with contextlib.suppress(ImageNotFound):
            engine.client.images.remove(tag, force=True)


async def test_learner_builds_the_cluster_and_gets_it_back(make_user, engine, tmp_path):
    user = await make_user(5)
    user.type("pghalab build")
    assert engine.client.images.get(user.settings.image)
    user.type("pghalab up -n 5 -c pgha -w pghanet -s 192.168.50")
    assert len(user.containers()) == 5 and f"{user.settings.subnet}.10" in user.shell("hostname -I")
    user.type("pghalab status", status=EMPTY)

    build_cluster(user)
    export_journal(user, tmp_path)
    restore_rows(user)
    restart_cluster(user)
    export_sheet(user, tmp_path)

    for line, values in (("pghalab reset etcd-start", ()), ("pghalab reset LESSON", ("8",))):
        user.type(line, *values, status=1)
    assert "etcd-status" in user.done(), "a reset needs a confirmation"
    user.type("pghalab reset [options] [LESSON]", "--yes", "etcd-start")
    assert "etcd-yaml-rest" in user.done() and {"etcd-status", "leader-list"}.isdisjoint(user.done())
    assert user.shell("ls /pgha/config/etcd.yaml; pgrep -x etcd", 5) == "/pgha/config/etcd.yaml"
    user.delete("pghalab down -f")
    assert (user.containers(), user.volumes()) == ({}, [])
    user.check_all_typed()


def wait_for_verdict(user, line):
    """Return the doctor's first complete report. On a busy machine, a node can answer too late to be checked."""
    reports = []

    def is_complete():
        # The status also depends on the machine's free memory and disk.
        reports.append(user.type(line, status=(0, 1)))
        print(reports[-1])
        return "not checked:" not in reports[-1]

    wait(is_complete, "a complete report of the doctor", limit=180)
    return reports[-1]


def build_cluster(user):
    user.type("pghalab goto 8")
    assert user.shell("ls /pgha/config/etcd.yaml; pgrep -x etcd", 5) == "/pgha/config/etcd.yaml"
    user.type("pghalab run --to etcd-status")
    assert user.shell("etcdctl member list").count(", started, ") == 5
    user.type("pghalab goto pg-hba")
    assert user.count_streaming() == 2
    assert "missing" not in user.type("pghalab goto 12"), "the same lesson"
    user.type("pghalab goto 14")
    assert "hba-rules-before" not in user.done(), "a step that only prints is left out"
    for line, values, step in (
        ("pghalab goto 15", [], "failover-"),
        ("pghalab goto LESSON", ["switchover"], "switchover-"),
        ("pghalab goto NUMBER", ["15"], "failover-"),
        ("pghalab goto [options] LESSON|STEP", ["--auto", "replication-create"], "replication-create"),
    ):
        assert f"continue with {step}" in user.type(line, *values)
    assert "superseded" in user.type("pghalab run [options]", "--to replication-stat"), "goto has left out some steps"
    assert "replication-create" in user.done()
    user.type("pghalab --lab NAME run --to replication-senders", "mine")
    assert "replication-senders" in user.done()
    assert user.type("pghalab status", status=HEALTHY).count("streaming") >= 2
    assert json.loads(user.type("pghalab status [options]", "--json"))["status"] == HEALTHY
    assert "no common mistakes found" in wait_for_verdict(user, "pghalab doctor --lab")
    with user.watch("pghalab status --watch") as wait_for:
        wait_for("streaming")


def export_journal(user, folder):
    assert str(lab_folder(user.lab)) in user.type("pghalab journal [options] [export] [FILE]")
    user.type("pghalab journal export runbook.md")
    for runbook in ((folder / "runbook.md").read_text(), user.type("pghalab journal export")):
        assert "etcd --config-file" in runbook and "create database foobar" in runbook
        assert user.settings.password not in runbook
    (folder / "runbook.md").unlink()
    user.type("pghalab journal export --from etcd-config --to replicas runbook.md")
    part = (folder / "runbook.md").read_text()
    assert "etcd --config-file" in part and "edit-config" not in part
    assert "# What each failure cost" in user.type("pghalab journal export --format failures")
    user.type("pghalab journal export --format html handout.html")
    assert "<html" in (folder / "handout.html").read_text()
    user.type("pghalab journal export --format recording my-lab.gz")
    assert b"replication-create" in gzip.decompress((folder / "my-lab.gz").read_bytes())
    assert json.loads(user.type("pghalab journal [options] [export] [FILE]", "--format json", "export"))


def export_sheet(user, folder):
    # The sheet has no commands of earlier lessons.
    user.run("run", "--to", "switchover-replicas")
    user.type("pghalab journal export --format sheet sheet.html")
    for sheet in ((folder / "sheet.html").read_text(), user.type("pghalab journal export --format sheet")):
        assert "<html" in sheet and "patronictl" in sheet


def restore_rows(user):
    user.sql("create table kept as select generate_series(1, 1000)", user.find_leader())
    user.type("pghalab snapshot before-failover")
    assert user.sql("delete from kept", user.find_leader()) == "DELETE 1000"
    user.type("pghalab restore before-failover")
    assert user.sql("select count(*) from kept", user.find_leader()) == "1000"
    wait(lambda: user.count_streaming() == 2, "two replicas", 180, every=0.5)


def restart_cluster(user):
    """A run whose steps are all done starts the cluster again, the last leader first."""
    leader = user.find_leader()
    assert user.sql("insert into kept values (0)", leader) == "INSERT 0 1"
    user.type("pghalab stop")
    assert {user.node(number).status for number in range(1, 6)} == {"exited"}
    user.type("pghalab start [options]")
    assert user.shell("pgrep -x 'etcd|patroni'") == ""
    started = re.findall(r"(\d): started Patroni", user.type("pghalab run [options]", "--to replication-stat"))
    assert started[0] == str(leader) and len(started) == 3
    assert user.count_streaming() == 2 and user.sql("select count(*) from kept", user.find_leader()) == "1001"
    assert "started" not in user.type("pghalab run [options]", "--lesson pg-hba").partition("already")[0]


async def test_author_extends_the_course(make_user, tmp_path):
    user = await make_user(5)
    shutil.copytree(ROOT / "examples/acme-rules", tmp_path / "acme")
    lesson = tmp_path / "acme/02-on-call.md"
    right = lesson.read_text()

    # This lesson needs another own lesson.
    user.type("pghalab --course COURSE COMMAND", "./acme", "goto on-call --auto")
    assert user.sql("show idle_in_transaction_session_timeout", 3) == "5min"
    assert "missing" not in user.type("pghalab --course ./acme goto LESSON", "on-call")
    for line, values in (
        ("pghalab --course ./acme course try LESSON", ["on-call"]),
        ("pghalab lint ./acme --record", []),
    ):
        lesson.write_text(right.replace("replicas: 2 streaming", "replicas: none"))
        user.type(line, *values)
        assert "replicas: 2 streaming" in lesson.read_text(), line
    user.run("--course", "./acme", "reset", "--progress-only", "on-call")
    user.run("--course", "./acme", "run", "--lesson", "on-call")
    assert "acme-rules/report" in user.done()
    user.delete("pghalab --lab pgtr down -f")
    assert user.volumes() == []
    user.check_all_typed()


async def test_author_proves_a_course_of_its_own(make_user, tmp_path, monkeypatch):
    user = await make_user(1)
    (tmp_path / "acme").mkdir()
    (tmp_path / "acme/course.yaml").write_text(OWN_COURSE)
    lesson = tmp_path / "acme/01-note.md"
    lesson.write_text(OWN_LESSON)

    for line in ("pghalab course test ./acme", "pghalab course test ./acme --junit report.xml"):
        assert "# 1 of 1 proven" in user.type(line)
        assert (user.containers(), user.volumes()) == ({}, [])
    (suite,) = ElementTree.parse(tmp_path / "report.xml").getroot()
    assert (suite.get("tests"), suite.get("failures")) == ("1", "0")
    lesson.write_text(OWN_LESSON.replace("expect: hello", "expect: x"))
    assert "not ok 1" in user.type("pghalab course test ./acme", status=1)

    user.type("pghalab --lab acme --course ./acme build")
    user.run("--course", "./acme", "up")
    assert len(user.containers()) == 1
    user.run("course", "try", "note", cwd="acme")
    assert "expect: x" not in lesson.read_text()

    # With the built-in course, these lines take hours.
    monkeypatch.setenv("PGHALAB_COURSE", str(tmp_path / "acme"))
    for line, summary in (
        ("pghalab run", "1 done"),
        ("pghalab run --no-optional", "1 done"),
        ("pghalab run --prove", "1 of 1 proven"),
    ):
        user.shell("rm /pgha/note")
        user.run("reset", "--all")
        assert summary in user.type(line) and user.shell("cat /pgha/note") == "hello"
    user.check_all_typed()


async def test_operator_keeps_and_removes_data(make_user, engine, tmp_path):
    user = await make_user(1)
    user.type("pghalab build [options]", f"-i {user.settings.image}")
    # Their status depends on the machine's free memory and disk.
    assert re.search(r"ok +engine", user.type("pghalab doctor", status=(0, 1)))
    assert json.loads(user.type("pghalab doctor [options]", "--json", status=(0, 1)))["facts"]
    assert re.search(r"ok +image", user.type("pghalab rehearse --room", status=(0, 1)))
    assert user.containers() == {}

    user.type("pghalab --lab second up --auto")
    name = user.node().name
    user.shell("echo first > /pgha/note")
    assert name in user.type("pghalab --lab class-a3 status", status=EMPTY)
    assert all(name in user.type(line) for line in ("pghalab ls --all", "pghalab ls [options]"))
    user.type("pghalab export [options]", "--compose compose.yaml --script lab.sh")
    assert all(name in (tmp_path / file).read_text() for file in ("compose.yaml", "lab.sh"))
    user.node().exec_run(["python3", "-m", "http.server", "8000"], detach=True)
    user.type("pghalab up --open")
    wait(lambda: user.guest_reaches(8000), "the open port")
    user.type("pghalab up --no-open")
    assert not user.guest_reaches(8000)

    keep_data(user)
    use_snapshots(user)
    remove_data(user)
    user.check_all_typed()


def keep_data(user):
    for line in ("pghalab restart", "pghalab restart [options]"):
        before = user.node().attrs["State"]["StartedAt"]
        user.type(line)
        assert user.node().attrs["State"]["StartedAt"] > before
    for start in ("pghalab start", "pghalab up --auto"):
        user.type("pghalab stop [options]", "--force")
        assert user.node().status == "exited"
        user.type(start)
        assert user.node().status == "running"
    for remove, create in (("pghalab rm", "pghalab up"), ("pghalab down", "pghalab up [options]")):
        user.type(remove)
        assert user.containers() == {}
        user.type(create)
        assert user.shell("cat /pgha/note") == "first"


def use_snapshots(user):
    user.type("pghalab snapshot [options] [NAME]", "", "first")
    user.shell("echo second > /pgha/note")
    user.type("pghalab snapshot")
    for line, values, note in (
        ("pghalab restore [options] [NAME]", ["", "first"], "first"),
        ("pghalab restore", [], "second"),
    ):
        user.type(line, *values)
        assert user.shell("cat /pgha/note") == note
    user.type("pghalab snapshot [options] [NAME]", "--force", "third")
    assert re.search(r"(?s)first.*third", user.type("pghalab snapshots"))
    assert re.search(r"(?s)first.*third", user.type("pghalab snapshot list"))
    user.type("pghalab snapshot [options] [NAME]", "--remove", "first")
    snapshots = json.loads(user.type("pghalab snapshots [options]", "--json"))
    names = [snapshot["name"] for snapshot in snapshots if not snapshot["undo"]]
    assert len(names) == 2 and "first" not in names
    assert len(snapshots) == 4, "each restore has saved the lab"


def remove_data(user):
    user.type("pghalab rm [options]", "--force")
    user.type("pghalab rmvolumes [options]", "--yes")
    user.type("pghalab up")
    user.shell("echo third > /pgha/note")
    user.type("pghalab --lab NAME rm", "mine")
    user.delete("pghalab --lab NAME rmvolumes", "mine")
    user.type("pghalab up -m")
    assert "No such file" in user.shell("cat /pgha/note")
    assert "PGHALAB_AUTH=md5" in user.node().attrs["Config"]["Env"]
    user.type("pghalab down [options]", "-f --yes")
    assert (user.containers(), user.volumes()) == ({}, [])
    user.type("pghalab up -p -", stdin="my-own-password\n")
    assert user.settings.password == "my-own-password"
    user.delete("pghalab --lab NAME down -f", "mine")
    assert (user.containers(), user.volumes()) == ({}, [])
