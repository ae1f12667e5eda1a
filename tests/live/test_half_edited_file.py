"""`goto` repairs the patroni.yaml that a learner has begun to write for pgha3."""

import asyncio

from pghalab.lab.host.paths import state_dir
from tests.support.live.course_lab import course_lab
from tests.support.live.node_reader import PATRONI_FILE, Reader

ADAPTED = "/^name|connect_address/s/pgha1/pgha3/"
STREAMING = "curl -s localhost:8008/patroni | grep streaming"
MEMBER_KEY = "/pgha/pgha_patroni_cluster/members/pgha3"
EDITS = (
    (f"{ADAPTED}; s/  data_dir/ data_dir/", ""),
    (f"{ADAPTED}; s/data_dir/data-dir/", ""),
    ("/^name/s/pgha1/pgha3/", STREAMING),
    ("s/pgha1/pgha3/", ""),
    (f"{ADAPTED}; s/^etcd3/etcd/", "grep 'waiting on etcd' /var/log/patroni/patroni.log"),
)
"""Each edit of pgha1's file. With a condition, Patroni is started, and runs until that is true."""


async def test_goto_repairs_a_half_edited_file(make_settings, engine):
    with course_lab(await make_settings(5), engine) as lab:
        await asyncio.to_thread(lab.pghalab, "goto", "replicas-pgha3")
        progress = state_dir(lab.name) / "progress.json"
        before_exercise = progress.read_bytes()
        for edit, condition in EDITS:
            async with lab.open_runner() as runner:
                await begin_exercise(Reader(runner), edit, condition)
            progress.write_bytes(before_exercise)
            await asyncio.to_thread(lab.pghalab, "goto", "pg-hba")
            async with lab.open_runner() as runner:
                await check_repair(Reader(runner))

        await asyncio.to_thread(lab.pghalab, "goto", "replication")
        async with lab.open_runner() as runner:
            await check_complete_cluster_is_left_alone(Reader(runner))


async def begin_exercise(reader, edit, condition):
    await reader.run("pgha3", f"killall -qw patroni || true; etcdctl del {MEMBER_KEY}; rm -rf /pgdata/17/data")
    await reader.run("pgha3", f"scp pgha1:{PATRONI_FILE} {PATRONI_FILE}; sed -Ei '{edit}' {PATRONI_FILE}")
    if condition:
        await reader.run("pgha3", "sudo systemctl start patroni")
        await reader.wait("pgha3", condition)


async def check_repair(reader):
    await reader.run("pgha3", f"ssh pgha1 cat {PATRONI_FILE} | sed -E '{ADAPTED}' | cmp - {PATRONI_FILE}")
    await reader.run("pgha3", f"etcdctl get {MEMBER_KEY} | grep pgha3:5432 | grep pgha3:8008")
    await reader.run("pgha3", STREAMING)


async def check_complete_cluster_is_left_alone(reader):
    await reader.run("pgha3", f"echo '# mine' >> {PATRONI_FILE}")
    await reader.wait("pgha3", "grep pg_hba /pgdata/17/data/patroni.dynamic.json")
    state = f"pgrep -ox patroni; md5sum {PATRONI_FILE}"
    before = await reader.run("pgha3", state)
    await reader.take("replicas-pgha3")
    assert await reader.run("pgha3", state) == before
