"""The nodes' image: its content, its scripts, and builds that use the cache, fail or are cancelled."""

import asyncio
import contextlib
import json
import subprocess
import sys
import uuid
from pathlib import Path

import pytest
from docker.errors import NotFound

from pghalab.lab.docker.tasks import open_client, run_in_thread
from pghalab.lab.image.build import build_image, image_versions
from pghalab.lab.image.builder import BuildLog, pack
from pghalab.lab.types import LabError
from tests.support.reported import output_of
from tests.support.waiting import until

ROOT = Path(__file__).parents[2]
EACH = r"""
while [ $# -gt 0 ]; do
    as=(); [ "$1" = root ] || as=(runuser -u "$1" -- env HOME=/var/lib/postgresql)
    "${as[@]}" /bin/bash -c "$2" 2>&1 < /dev/null
    printf '\036%s\037' $?
    shift 2
done
"""


async def run_in_image(engine, image, *commands):
    """Run commands, each a user and a script, in one container; return the exit status and output of each."""

    def run():
        words = [word for command in commands for word in command]
        container = engine.client.containers.create(
            image,
            entrypoint=["/bin/bash", "-c", EACH, "bash", *words],
            user="root",
            hostname="pgha1",
            network_mode="none",
            labels={"pghalab.lab": "imgtest"},
        )
        try:
            container.start()
            container.wait(timeout=120)
            return container.logs().decode()
        finally:
            container.remove(force=True, v=True)

    results = [result.rpartition("\x1e") for result in (await asyncio.to_thread(run)).split("\x1f")[:-1]]
    assert len(results) == len(commands), results
    return [(int(status), output) for output, _, status in results]


async def test_current_image_is_not_built_again(engine, image):
    before = engine.api.inspect_image(image)["Id"]
    output = await output_of(build_image, engine, image)
    assert "step " not in output and output.endswith(f"{image} is ready\n")
    assert engine.api.inspect_image(image)["Id"] == before


async def test_build_with_another_name_uses_the_cache(engine, image):
    # The first build fills the cache: a loaded image has none, and a failed build can hide it.
    tags = [f"pghalab-test-{uuid.uuid4().hex}:latest" for _ in range(2)]
    _, output = [await output_of(build_image, engine, tag) for tag in tags]
    for tag in tags:
        engine.api.remove_image(tag)
    steps = [line for line in output.splitlines() if line.startswith("step ")]
    total = int(steps[0].split(" of ")[1].split(":")[0])
    assert [int(line.split()[1]) for line in steps] == list(range(1, total + 1))
    # Neither FROM nor the versions step can be cached.
    assert output.count("  from the cache\n") == total - 2


async def test_image_has_the_sources_of_security_updates(engine, image):
    ((_, suites),) = await run_in_image(engine, image, ("root", "apt-get update --print-uris"))
    assert "/trixie-security/" in suites and "/trixie-updates/" in suites


async def test_content(engine, image):
    secret_or_superfluous = (
        "find / -xdev \\( -name 'ssh_host_*' -o -name 'id_ed25519*' -o -name authorized_keys -o -name .pgpass "
        "-o -path '/var/lib/apt/lists/*' -o -path '/usr/share/man/*' -o -path '*/doc/*/changelog*' \\) -type f; "
        "dpkg-query -W -f '${Package}\\n' | while read name; do ls /usr/share/doc/$name/copyright >/dev/null; done; "
        "ls -A /pgdata/17 /etc/postgresql/17 2>/dev/null | grep -v :; true"
    )
    programs = "/usr/pgsql-17/bin/postgres --version; etcd --version; patroni --version; pgbackrest version"
    # When Patroni no longer needs python-etcd, the package can leave the image.
    import_patroni = "/opt/patroni/bin/python -c 'import sys; sys.modules[\"etcd\"] = None; import patroni.dcs.etcd3'"
    found, printed, imported = await run_in_image(
        engine, image, ("root", secret_or_superfluous), ("postgres", programs), ("postgres", import_patroni)
    )
    assert (found[0], found[1].split()) == (0, [])
    assert imported[0] == 1 and "import of etcd halted" in imported[1]
    versions = await image_versions(engine, image)
    assert set(versions) == {"postgresql", "etcd", "patroni", "pgbackrest"}
    assert all(f" {version}" in printed[1] for version in versions.values())
    doctor = [sys.executable, "-m", "pghalab", "doctor", "--json"]
    done = await asyncio.to_thread(subprocess.run, doctor, capture_output=True, text=True, cwd=ROOT)
    (finding,) = [one for one in json.loads(done.stdout)["facts"] if one["check"] == "image"]
    assert finding["ok"] and all(f"{name} {version}" in finding["found"] for name, version in versions.items())


NODELIST = "NODELIST=pgha1:192.168.50.10"
MESSAGES = [
    ("/etcdSetup.sh -h", "postgres", 0, "Usage:"),
    ("/patroniSetup.sh -h", "postgres", 0, "Usage:"),
    ("/createRoles.sh -h", "postgres", 0, "Usage:"),
    ("/etcdSetup.sh -y", "postgres", 1, "NODELIST is not set"),
    ("NODELIST=pgha1:192.168.50.300 /etcdSetup.sh -y", "postgres", 1, "not name:address"),
    ("NODELIST=pgha2:192.168.50.11 /etcdSetup.sh -y", "postgres", 1, "does not name this node"),
    (f"{NODELIST} /etcdSetup.sh -x", "postgres", 2, "unknown option -x"),
    (f"{NODELIST} /etcdSetup.sh -y extra", "postgres", 2, "unexpected argument"),
    (f"{NODELIST} /etcdSetup.sh -y", "root", 1, "user postgres"),
    (f"{NODELIST} /etcdSetup.sh -y -e", "postgres", 1, "etcd1 does not resolve"),
    ("/patroniSetup.sh", "postgres", 1, "patroniVars is missing"),
    ("/patroniSetup.sh -x", "postgres", 2, "unknown option -x"),
    ("/patroniSetup.sh", "root", 1, "user postgres"),
    ("/createRoles.sh", "postgres", 1, "node.env is missing"),
    ("/createRoles.sh a b", "postgres", 2, "unexpected argument"),
    ("end-run", "root", 2, "one run's ID"),
    ("end-run abc", "postgres", 1, "needs root"),
    ("node-filter -h", "postgres", 0, "Usage:"),
    (f"{NODELIST} node-filter", "postgres", 1, "needs root"),
    ("node-filter closed", "root", 1, "NODELIST is not set"),
    ("node-filter shut", "root", 2, "neither open nor closed"),
    # This container lacks NET_ADMIN.
    (f"{NODELIST} node-filter", "root", 1, "Operation not permitted"),
    ("node-keys -h", "postgres", 0, "Usage:"),
    ("node-keys", "postgres", 1, "needs root"),
    ("node-keys all", "root", 2, "unexpected argument"),
    ("node-start", "root", 1, "PGHALAB_PASSWORD is not set"),
    ("PGHALAB_PASSWORD=x PGHALAB_AUTH=trust node-start", "root", 1, "scram-sha-256 or md5"),
    (f"rmdir /pgha/config; {NODELIST} /etcdSetup.sh -y", "postgres", 1, "/pgha/config is missing"),
]


async def test_scripts_explain_wrong_use(engine, image):
    results = await run_in_image(engine, image, *((user, command) for command, user, _, _ in MESSAGES))
    wrong = [
        (command, result)
        for (command, _, status, message), result in zip(MESSAGES, results, strict=True)
        if result[0] != status or message not in result[1]
    ]
    assert wrong == []


async def test_etcd_setup_writes_both_formats(engine, image):
    setup = "NODELIST='pgha1:192.168.50.10 pgha2:192.168.50.11' /etcdSetup.sh"
    variables, yaml = await run_in_image(
        engine,
        image,
        ("postgres", f"{setup} && ls /pgha/config && rm /pgha/config/*"),
        ("postgres", f"{setup} -y && cat /pgha/config/patroniVars"),
    )
    assert variables[0] == 0 and "ETCD_NAME=pgha1" in variables[1]
    assert "etcd.conf" in variables[1] and "etcd.yaml" not in variables[1]
    assert yaml[0] == 0
    assert 'initial-cluster: "pgha1=http://192.168.50.10:2380,pgha2=http://192.168.50.11:2380"' in yaml[1]
    assert 'export ENDPOINTS="pgha1:2379,pgha2:2379"' in yaml[1]
    assert 'ETCD_NODES="pgha1:2379,pgha2:2379"' in yaml[1]


AT_ONCE = """
cd /etc/pghalab/keys
for round in $(seq 4); do
    find . -mindepth 1 -delete
    {before}
    started=()
    for node in $(seq 5); do node-keys & started+=($!); done
    for one in ${{started[@]}}; do wait $one && echo made; done
    diff <(sudo -u postgres ssh-keygen -y -f id_ed25519 2>/dev/null) id_ed25519.pub && echo pair
done
"""


async def test_nodes_that_start_together_share_one_key_pair(engine, image):
    obstacles = ":", "chown postgres . && ln -s /etc/shadow lock && mkdir id_ed25519.pub"
    scripts = [("root", AT_ONCE.format(before=before)) for before in obstacles]
    for status, output in await run_in_image(engine, image, *scripts):
        assert (status, output.split()) == (0, (["made"] * 5 + ["pair"]) * 4)


FIRST_START = """
ln -sf /bin/true /usr/sbin/sshd
export NODELIST=pgha1:192.168.50.10 PGHALAB_PASSWORD=x PGHALAB_AUTHORIZED_KEY=k PGHALAB_AUTH=md5 PGHALAB_OPEN=1
start() { node-start &>/tmp/log || cat /tmp/log; }
start
/usr/pgsql-17/bin/pg_controldata /pgdata/17/data | awk '/system identifier|wal_level/ { print $NF }'
rm /pgdata/.initialised
start
runuser -u postgres -- /usr/pgsql-17/bin/pg_ctl -D /pgdata/17/data -w -s -l /tmp/server.log start || cat /tmp/server.log
runuser -u postgres -- psql -XAt -c "select system_identifier from pg_control_system()" \\
    -c "select distinct auth_method from pg_hba_file_rules where type = 'host'" \\
    -c "show password_encryption" -c "select count(*) from pg_database"
"""


async def test_each_node_starts_with_a_database_of_its_own(engine, image):
    ((status, output),) = await run_in_image(engine, image, ("root", FIRST_START))
    assert status == 0, output
    before, level, now, *rest = output.splitlines()
    assert before.isdigit() and now.isdigit() and before != now
    assert level == "replica", "a replica would not start from it"
    assert rest == ["md5", "md5", "3"]


def building(dockerfile):
    def build(report, cancel):
        log = BuildLog()
        context = pack({"Dockerfile": dockerfile.encode()})
        api = open_client(cancel)
        for chunk in api.build(fileobj=context, custom_context=True, rm=True, forcerm=True, decode=True):
            for line in log.feed(chunk):
                report(line)

    return build


async def test_failing_build_shows_the_last_lines_of_its_step(engine, image):
    mark = uuid.uuid4().hex
    with pytest.raises(LabError, match="non-zero code: 3") as caught:
        await run_in_thread(building(f"FROM {image}\nRUN seq 25; echo {mark} >&2; exit 3\n"), print)
    assert "step 2 of 2" in str(caught.value) and mark in str(caught.value)


async def test_cancelled_build_stops_on_the_engine(engine, image):
    mark = uuid.uuid4().hex

    def running():
        found = []
        for container in engine.api.containers():
            with contextlib.suppress(NotFound):
                if mark in json.dumps(engine.api.inspect_container(container["Id"])["Config"]["Cmd"]):
                    found.append(container["Id"])
        return found

    lines = []
    build = asyncio.create_task(run_in_thread(building(f"FROM {image}\nRUN echo {mark} && sleep 600\n"), lines.append))
    await until(lambda: f"  {mark}" in lines, 60)
    # The engine may list a container only after its first output.
    await until(running)
    build.cancel()
    await asyncio.wait({build})
    await until(lambda: not running())
