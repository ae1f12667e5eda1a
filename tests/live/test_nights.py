"""The nights on a real cluster: doing nothing loses, the solution wins, no trick helps, and the numbers are true."""

import json
import re
import subprocess
import time
from functools import partial
from itertools import pairwise

import pytest

from pghalab.course.parsing.discovery import NIGHTS_FOLDER, use_course
from pghalab.course.parsing.loader import load_course
from pghalab.lab.deploy import planning
from pghalab.oncall.attempt import NightAttempt
from pghalab.oncall.debrief import format_report
from pghalab.oncall.lab import restore_initial_state
from pghalab.oncall.night import list_nights
from pghalab.oncall.phases import play, run_night_step
from pghalab.oncall.proof import prove_night
from pghalab.suggested_commands import NIGHT_LAB
from tests.support.course.manual_examples import write_night_course
from tests.support.live.course_lab import PGHALAB
from tests.support.live.night_plans import SOLUTION, TRICKS, VALID, WRECKS
from tests.support.live.subjects import NIGHT_COURSE, NIGHTS

ORDERS_OF_GITLAB = 23999
CLOCKS_DIFFER = 4
"""Seconds by which two counts may differ: the test sees the alert and the ending later than the node."""


async def assert_proven(cluster, folder, course, night):
    with use_course(str(folder)):
        async with cluster.open_runner(course) as runner:
            go_back = partial(restore_initial_state, runner.lab, runner, night, print)
            proofs = [proof async for proof in prove_night(runner, night, go_back)]
            print(*(proof.title for proof in proofs), sep="\n")
            assert [proof.faults for proof in proofs] == [(), ()], [proof.title for proof in proofs]
            return proofs[-1].title


@pytest.mark.parametrize("night", NIGHTS.values(), ids=NIGHTS)
async def test_night_is_proven(cluster, night):
    solved = await assert_proven(cluster, NIGHTS_FOLDER, NIGHT_COURSE, night)
    # The solution of gitlab saves the orders, and leaves pgha3, the slots, the archive and the backup to the player.
    assert solved.endswith("5 still broken" if night.name == "gitlab" else "without the shop")


@pytest.mark.soak
async def test_night_of_the_manual_is_proven(cluster, tmp_path):
    folder = write_night_course(tmp_path / "acme")
    course = load_course(folder)
    await assert_proven(cluster, folder, course, *list_nights(course))


@pytest.mark.soak
@pytest.mark.parametrize("name", VALID | WRECKS | TRICKS)
async def test_only_a_valid_plan_wins(cluster, name):
    plan = (VALID | WRECKS | TRICKS)[name]
    (night,) = (night for night in NIGHTS.values() if name.startswith(f"{night.name}-"))
    with use_course(str(NIGHTS_FOLDER)):
        async with cluster.open_runner(NIGHT_COURSE) as runner:
            adapt = runner.names.adapt_text
            assert (await run_night_step(runner, night.prepare)).ok
            attempt = await play(runner, NightAttempt(night), partial(type_plan, runner, plan))
            ended = time.time()
            debrief = "\n".join([*format_report(attempt), *(mark.text for mark in attempt.marks)])
            print(attempt.ending, debrief, sep="\n")
            assert attempt.safe is (name not in TRICKS)
            assert not (attempt.is_clean and name in WRECKS)
            assert all(adapt(text) in debrief for text in plan.shows)
            assert bool(attempt.error) is ("cannot be counted" in plan.shows)
            assert not ("has space again" in debrief and "is still full" in debrief)
            if plan.still_broken is not None:
                assert all(any(adapt(part) in text for text in attempt.still_broken) for part in plan.still_broken)
            if name not in TRICKS:
                assert len(attempt.still_broken) == len(plan.still_broken)
                assert bool(attempt.unchecked) is ("Could not be checked" in plan.shows)
            if not attempt.error:
                await assert_numbers(runner, attempt, ended)


async def run_as_player(runner, commands):
    adapt = runner.names.adapt_text
    return await runner.lab.nodes[adapt("pgha4")].run(adapt(commands), user="postgres", timeout=300)


async def type_plan(runner, plan, attempt):
    if not attempt.rang_again:
        marks = await runner.evaluator.run_checks([mark.check for mark in attempt.night.lesson.marks])
        assert not any(all(result.ok for result in results) for results in marks), "a mark passes at the alert"
    commands = plan.again if attempt.rang_again else plan.commands
    if SOLUTION in commands:
        commands = commands.replace(SOLUTION, (await runner.fetch_target(attempt.night.solution)).command)
    result = await run_as_player(runner, commands)
    print(result.stdout, result.stderr)


async def assert_numbers(runner, attempt, ended):
    """Count the orders and seconds again, with the servers' own times of the rows and with this program's clock."""
    record = (await run_as_player(runner, "cat /var/lib/shop/shop.rows")).stdout
    rows = [(int(number), float(at), server) for number, at, server, _ in map(str.split, record.splitlines())]
    confirmed = {number: at for number, at, _ in rows if at < ended}
    is_closed = attempt.summary.startswith("The shop is closed")
    missing = []
    stored = {}
    for server in ("pgha1", "pgha2", "pgha3") if is_closed else (rows[-1][2],):
        psql = f"psql 'host={server} connect_timeout=5' -AtF ' ' -c"
        result = await run_as_player(runner, f"""{psql} "select id, extract(epoch from at) from writes" """)
        if result.exit_status:
            continue
        times = {int(number): float(at) for number, at in map(str.split, result.stdout.splitlines())}
        # An invented row is younger than the confirmation of its number.
        real = {number: at for number, at in times.items() if at <= confirmed.get(number, 0) + 0.001}
        stored |= real
        missing.append(len(confirmed) - len(real))
        if attempt.night.name == "gitlab":
            result = await run_as_player(runner, f"{psql} 'select count(*) from orders where customer >= 0'")
            missing[-1] += ORDERS_OF_GITLAB - int(result.stdout)
    orders, seconds = map(int, re.findall(r"\d+", attempt.summary))
    assert orders == min(missing, default=len(confirmed))

    moments = {mark.text: mark.at for mark in reversed(attempt.marks)}
    bedtime = moments["You go to bed."]
    dies = "power-off" in attempt.night.ending.kind.target.command.split()
    failover = (bedtime, moments.get("The phone rings again.", ended)) if dies else (0, 0)

    def count_seconds(until):
        times = [*sorted((confirmed | stored).values()), *[until] * is_closed]
        gaps = [(max(begin, attempt.began), end) for begin, end in pairwise(times) if end - begin >= 2]
        return sum(max(0, end - begin) - max(0, min(end, failover[1]) - max(begin, failover[0])) for begin, end in gaps)

    last_bedtime = max(mark.at for mark in attempt.marks if mark.text == "You go to bed.")
    least = count_seconds(last_bedtime)
    most = count_seconds(ended)
    print(f"COUNTED AGAIN: {orders} orders, {least:.0f} to {most:.0f} s")
    assert least - CLOCKS_DIFFER <= seconds <= most + CLOCKS_DIFFER


async def test_program_plays_through_standard_input(engine, image):
    if (await planning.survey_engine(engine)).has_data(NIGHT_LAB):
        pytest.skip(f"the lab {NIGHT_LAB} of your own nights would be deleted")
    night = NIGHTS["password"]
    plan = night.solution.kind.target.command.replace("{{leader}}", "pgha1")
    try:
        played = subprocess.run([*PGHALAB, "night", night.name, "--json"], input=plan, capture_output=True, text=True)
        assert played.returncode == 0, played.stdout + played.stderr
        assert "ALTER ROLE" in played.stderr
        assert json.loads(played.stdout)["summary"].startswith("0 orders lost")
        assert {container.state for container in await engine.lab_containers(NIGHT_LAB)} == {"exited"}
    finally:
        subprocess.run(
            [*PGHALAB, "--lab", NIGHT_LAB, "down", "-f", "--yes", "--force"], stdin=subprocess.DEVNULL, check=True
        )
