"""pghalab makes no false claim about a working cluster, however it is written and started, at any stage of its build.

PGHALAB_SOAK_SEED repeats a run, and PGHALAB_SOAK_BUILDS sets the number of builds. PGHALAB_SOAK_SPELLING builds only
the spelling that a run has printed, or several that are separated by semicolons.
"""

import asyncio
import os
import random
import secrets
import time

import pytest

from tests.support.live.build_stages import StageBuilder, clear_lab, create_empty_lab, list_stages
from tests.support.live.false_claims import observe
from tests.support.live.spellings import draw_spelling, format_spelling, parse_spelling, to_build

DEFAULT_BUILDS = 40
PROOFS = {
    "own-addresses": """
        members=first-three etcd_listen=own peer_listen=own etcd_urls=addresses etcd_start=nohup dcs_key=host
        dcs_hosts=addresses api_listen=own api_address=address pg_listen=own pg_address=address patroni_log=none
        sockets=data replication=repl rewind=rewinder local_rules=fewest pgpass=home patroni_start=nohup
    """,
    "other-paths": """
        etcd_data=doubled etcd_log=file etcd_start=relative first_server=pgha3 namespace=both dcs_key=commas
        pg_listen=star pg_data=trailing bin_dir=debian patroni_log=other pg_log=other sockets=other local_login=socket
        superuser=dba password=own rules=local local_rules=no-replication pgpass=tmp patroni_start=parent shop=not-yet
    """,
}


@pytest.fixture
async def empty_lab(make_settings, engine):
    return await create_empty_lab(await make_settings(5), engine)


async def try_spelling(runner, spelling):
    """Build a spelling on cleared nodes, and return the false claims and the notices, each with its stage."""
    build = to_build(spelling)
    builder = StageBuilder(runner, build)
    claims = []
    notices = []
    await clear_lab(runner)
    for stage in list_stages(build):
        await builder.start(stage)
        if failure := await builder.find_failure(stage):
            claims.append(f"{stage.name}: THE BUILD DOES NOT WORK: {failure}")
            break
        observation = await observe(runner, stage)
        if observation.false_claims and (failure := await builder.find_failure(stage, seconds=0)):
            claims.append(f"{stage.name}: THE BUILD HAS STOPPED WORKING: {failure}")
            break
        claims += [f"{stage.name}: {claim}" for claim in observation.false_claims]
        notices += [f"{stage.name}: {notice}" for notice in observation.notices]
    return claims, notices


def choose_spellings(seed):
    if texts := os.environ.get("PGHALAB_SOAK_SPELLING"):
        return [parse_spelling(text) for text in texts.split(";")]
    chance = random.Random(seed)
    return [draw_spelling(chance) for _ in range(int(os.environ.get("PGHALAB_SOAK_BUILDS", DEFAULT_BUILDS)))]


@pytest.mark.parametrize("name", PROOFS)
async def test_working_build_gets_no_false_claim(empty_lab, name):
    async with empty_lab.open_runner() as runner:
        claims, _ = await try_spelling(runner, parse_spelling(PROOFS[name]))
    assert not claims, "\n".join(claims)
    await asyncio.to_thread(empty_lab.pghalab, "status")
    await asyncio.to_thread(empty_lab.pghalab, "doctor", "--lab")


@pytest.mark.soak
async def test_random_spellings_get_no_false_claim(empty_lab):
    seed = int(os.environ.get("PGHALAB_SOAK_SEED", "0")) or secrets.randbelow(1_000_000) + 1
    print(f"PGHALAB_SOAK_SEED={seed}")
    spellings = choose_spellings(seed)
    failed = []
    all_notices = set()
    async with empty_lab.open_runner() as runner:
        for number, spelling in enumerate(spellings, 1):
            began = time.monotonic()
            claims, notices = await try_spelling(runner, spelling)
            summary = f"build {number} of {len(spellings)}: {len(claims)} false claims"
            repeat = f"PGHALAB_SOAK_SPELLING='{format_spelling(spelling)}'"
            print(f"{time.monotonic() - began:5.1f} s  {summary}: {repeat}", *claims, sep="\n    ", flush=True)
            all_notices.update(notices)
            if claims:
                failed.append("\n    ".join([f"{summary}: {repeat}", *claims]))
    print("Notices, which are allowed:", *sorted(all_notices), sep="\n    ")
    if failed:
        heading = f"PGHALAB_SOAK_SEED={seed}: {len(failed)} of {len(spellings)} builds got false claims"
        pytest.fail("\n".join([heading, *failed]), pytrace=False)
