"""The nights on a real cluster: doing nothing loses, the solution wins, and a wrong idea does not help."""

import json
import subprocess
from functools import partial

import pytest

from pghalab.advice import NIGHT_LAB
from pghalab.course.nights.night import play
from pghalab.course.nights.proof import prove_night
from pghalab.course.reading.selection import NIGHTS_FOLDER, use_course
from pghalab.lab.deploy import planning
from pghalab.session.night_lab import return_to_evening
from tests.live.course_lab import PGHALAB
from tests.live.subjects import NIGHT_COURSE, NIGHTS

RUNBOOKS = {
    "gitlab": """
ssh pgha1 'rm -rf /pgdata/17/data/*'; sleep 25
ssh pgha2 "patronictl -c /pgha/config/patroni.yaml failover pgha_patroni_cluster --candidate pgha2 --force"
sleep 5; psql -h pgha2 -c checkpoint
until curl -s http://pgha1:8008/patroni | jq -e '.replication_state == "streaming"' > /dev/null; do sleep 1; done
""",
    "gocardless": """
ssh pgha3 "patronictl -c /pgha/config/patroni.yaml failover pgha_patroni_cluster --candidate pgha3 --force"
writer report --wait
""",
}
"""What the old runbooks say, and the best rescue afterwards."""
MISTAKES = {
    "password": "ssh pgha1 'patronictl -c /pgha/config/patroni.yaml reinit pgha_patroni_cluster pgha2 --force'",
    "wrong-data": "ssh pgha3 'nohup patroni /pgha/config/patroni.yaml > /dev/null 2>&1 &'; sleep 10",
    "old-leader": "ssh pgha1 'patronictl -c /pgha/config/patroni.yaml restart pgha_patroni_cluster pgha1 --force'",
    "power-cut": "heal",
    "full-disk": "ssh pgha1 'ls -tr /pgdata/17/data/pg_wal/0* | head -n -1 | xargs rm'",
}
"""What someone would do who does not look for the cause."""


@pytest.mark.parametrize("night", NIGHTS.values(), ids=NIGHTS)
async def test_night_is_proven(cluster, night):
    with use_course(str(NIGHTS_FOLDER)):
        async with cluster.open_runner(NIGHT_COURSE) as runner:
            go_back = partial(return_to_evening, runner.lab, runner, night, print)
            proofs = [proof async for proof in prove_night(runner, night, go_back)]
            assert [proof.faults for proof in proofs] == [(), ()], [proof.title for proof in proofs]


@pytest.mark.soak
@pytest.mark.parametrize(("name", "plan"), (RUNBOOKS | MISTAKES).items(), ids=RUNBOOKS | MISTAKES)
async def test_wrong_idea_loses(cluster, name, plan):
    with use_course(str(NIGHTS_FOLDER)):
        async with cluster.open_runner(NIGHT_COURSE) as runner:
            night = NIGHTS[name]
            await return_to_evening(runner.lab, runner, night, print)
            result = await play(runner, night, partial(type_plan, runner, night, plan))
    assert not result.safe and not result.error and not result.summary.startswith("0 orders"), result
    assert name not in RUNBOOKS or int(result.summary.split()[0]) > 0, result.summary


async def type_plan(runner, night, plan, result):
    if not result.rang_again:
        adapt = runner.names.adapt_text
        node = runner.lab.nodes[adapt(night.begin.kind.target.node)]
        print(await node.run(adapt(plan), user="postgres", timeout=60 * night.lesson.minutes))


async def test_program_plays_through_standard_input(engine, image):
    if (await planning.survey_engine(engine)).has_data(NIGHT_LAB):
        pytest.skip(f"the lab {NIGHT_LAB} of your own nights would be deleted")
    night = NIGHTS["password"]
    plan = night.solution.kind.target.command.replace("{{leader}}", "pgha1")
    try:
        played = subprocess.run([*PGHALAB, "night", night.name, "--json"], input=plan, capture_output=True, text=True)
        assert played.returncode == 0, played.stdout + played.stderr
        assert json.loads(played.stdout)["summary"].startswith("0 orders lost")
        assert {container.state for container in await engine.lab_containers(NIGHT_LAB)} == {"exited"}
    finally:
        subprocess.run([*PGHALAB, "--lab", NIGHT_LAB, "down", "-f", "--force"], stdin=subprocess.DEVNULL, check=True)
