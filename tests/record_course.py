"""Record the shipped course again, which needs an engine.

    python -m tests.record_course             the whole course, in about 20 minutes
    python -m tests.record_course 23 29       what has changed in these lessons
    python -m tests.record_course FILE.gz     the same, from a recording that `pghalab journal export` wrote

It builds the image without the cache and runs the lessons on a new lab, whose names are as long as in the lessons.
The lab is removed afterwards.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import zlib
from dataclasses import replace
from pathlib import Path

from pghalab.course.models import hash_course
from pghalab.course.output_diff.compare import compare_step
from pghalab.course.reading.loader import load_course
from pghalab.course.recording import (
    SHIPPED,
    find_outdated_steps,
    from_played,
    read_recording,
    to_played,
    write_recording,
)
from pghalab.course.templating import use_lesson_names
from pghalab.lab.deploy import planning, subnets
from pghalab.lab.docker.client import Engine
from pghalab.lab.image.build import NO_CACHE
from pghalab.lab.settings import default_settings, save_settings

NAME = "pghr"
IMAGE = "pghalab-pg17:recorded"
ATTEMPTS = 4
_ELSEWHERE = re.compile(rb'(https?://)(?!pgha\d|localhost|0\.0\.0\.0|127\.|192\.168\.|[${])[^/\s"\\]+')


def settings():
    """Return settings with names as long as in the lessons and a free subnet."""
    import asyncio

    engine = Engine.connect()
    try:
        world = asyncio.run(planning.survey_engine(engine))
    finally:
        engine.close()
    holders = subnets.find_address_holders(NAME, world.containers, world.networks, world.routes)
    wanted = (replace(default_settings(NAME), image=IMAGE, subnet=f"192.168.{number}") for number in range(60, 100))
    return next(one for one in wanted if subnets.find_conflict(one, holders) is None)


def forget():
    """Remove the image of the recording."""
    engine = Engine.connect()
    try:
        if engine.api.images(name=IMAGE):
            engine.api.remove_image(IMAGE)
    finally:
        engine.close()


def without_hosts(packed):
    """Return the recording without the hosts of the image's packages."""
    lines = zlib.decompress(packed, 31)
    packer = zlib.compressobj(9, zlib.DEFLATED, 31)
    return packer.compress(_ELSEWHERE.sub(rb"\1mirror", lines)) + packer.flush()


def verb(*words):
    """Run a pghalab command on the lab, and return its exit status."""
    return subprocess.run([sys.executable, "-m", "pghalab", "--lab", NAME, *words], check=False).returncode


def merge(course, played, lines, new, names):
    """Return the lines of a recording in which newly recorded steps replace the old ones, at the same time.

    `played` are the steps of the whole recording, `lines` all others, and `names` those of the lab of the new steps.
    """
    order = [step.id for step in course.steps]
    for step in new:
        step = from_played(json.loads(use_lesson_names(json.dumps(to_played(step)), names)))
        old = played.get(step.step)
        before = [played[name] for name in order[: order.index(step.step)] if name in played]
        # A step that is new in the course begins right after the one before it.
        at = old.at if old is not None else before[-1].ended
        played[step.step] = replace(step, at=at, ended=at + step.ended - step.at)
    ordered = sorted(played.values(), key=lambda each: each.at)
    return [*(json.dumps(to_played(each)).encode() for each in ordered), *lines]


def update(path):
    """Return the shipped recording with those steps of another one whose command or output has changed."""
    shipped, new, course = read_recording(SHIPPED), read_recording(path), load_course()
    lines = zlib.decompress(SHIPPED.read_bytes(), 31).splitlines()[1 + len(shipped.steps) :]
    played = {step.id: shipped.steps[step.id] for step in course.steps if step.id in shipped.steps}
    outdated = {words.split("`")[1] for words in find_outdated_steps(course, shipped)}
    for step in course.steps:
        if step.id in played and (found := compare_step(step, played[step.id].output, shipped.names)):
            outdated |= set() if found.fits else {step.id}
    chosen = [step for name, step in new.steps.items() if name in outdated and step.outcome == "done"]
    head = replace(shipped.head, versions=replace(shipped.head.versions, course=hash_course(course)))
    return write_recording(head, merge(course, played, lines, chosen, new.names))


def main(*lessons):
    """Record; exit 0 only if every step was done and the recording fits the lessons."""
    if lessons and lessons[0].endswith(".gz"):
        SHIPPED.write_bytes(update(Path(lessons[0])))
    elif status := record(lessons):
        return status
    SHIPPED.write_bytes(without_hosts(SHIPPED.read_bytes()))
    SHIPPED.chmod(0o644)
    found = find_outdated_steps(load_course(), read_recording(SHIPPED))
    for words in found:
        print(words)
    return 1 if found else 0


def record(lessons):
    """Run some lessons on a new lab, by default all, and write their recording. Return the exit status."""
    with tempfile.TemporaryDirectory() as state:
        target = Path(state) / "new.gz" if lessons else SHIPPED
        steps = ["--lesson", *lessons] if lessons else ["--all"]
        os.environ["PGHALAB_STATE_DIR"] = state
        if not lessons:
            # A cached build prints no output to show.
            os.environ[NO_CACHE] = "1"
        save_settings(settings())
        try:
            # A busy machine can make a step fail. The next run continues there.
            failed = all(verb("run", *steps) for _ in range(ATTEMPTS))
            if failed and not lessons:
                return 1
            if status := verb("journal", "export", "--format", "recording", "--force", str(target)):
                return status
        finally:
            verb("down", "-f")
            forget()
        if lessons:
            SHIPPED.write_bytes(update(target))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
