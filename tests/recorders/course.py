"""Record the shipped course again, which needs an engine.

    python -m tests.recorders.course             the whole course, in about an hour
    python -m tests.recorders.course 23 29       these lessons, if their commands or outputs have changed
    python -m tests.recorders.course FILE.gz     the same, from a recording that `pghalab journal export` wrote

It builds the image without the cache and runs the lessons on a new lab, whose names are as long as in the lessons.
The lab is removed afterwards.
"""

import json
import math
import os
import re
import subprocess
import sys
import tempfile
import zlib
from dataclasses import replace
from pathlib import Path

from pghalab.course.journal.cluster_history import COMPLETE_EVERY, apply_diff, diff_values
from pghalab.course.models import hash_course
from pghalab.course.output_diff.compare import compare_step
from pghalab.course.reading.loader import load_course
from pghalab.course.recording import (
    SHIPPED,
    find_outdated_steps,
    read_recording,
    to_played,
    write_recording,
)
from pghalab.lab.deploy import planning, subnets
from pghalab.lab.docker.client import Engine
from pghalab.lab.image.build import NO_CACHE
from pghalab.lab.settings import default_settings, save_settings

NAME = "pghr"
IMAGE = "pghalab-pg17:recorded"
ATTEMPTS = 4
PAUSE = 1.0
"""Seconds between a lesson that was recorded again and the next one."""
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


def read_history(path):
    """Return the cluster's events and complete states in a recording, as entries of a journal."""
    states, history = {}, []
    for entry in map(json.loads, zlib.decompress(path.read_bytes(), 31).splitlines()):
        if entry["event"] in ("ClusterStood", "ClusterMoved"):
            source = entry["source"]
            states[source] = entry["seen"] if "seen" in entry else apply_diff(states[source], entry["change"])
            history.append({"at": entry["at"], "source": source, "seen": states[source]})
        elif entry["event"] == "Happened":
            history.append(entry)
    return sorted(history, key=lambda entry: entry["at"])


def write_history(history):
    """Yield the lines of a history, with its states as changes."""
    written = {}
    for entry in history:
        if "seen" in entry:
            number, before = written.get(entry["source"], (-1, None))
            written[entry["source"]] = number + 1, entry["seen"]
            entry = {"at": entry["at"], "event": "ClusterStood", "number": number + 1, **entry}
            if (number + 1) % COMPLETE_EVERY:
                entry |= {"event": "ClusterMoved", "change": diff_values(before, entry.pop("seen"))}
        yield json.dumps(entry).encode()


def cut(history, begin, end, to):
    """Return the part of a history between two moments, moved to another one. It begins with each source's state."""
    first = {entry["source"]: {**entry, "at": begin} for entry in history if "seen" in entry and entry["at"] < begin}
    part = [*first.values(), *(entry for entry in history if begin <= entry["at"] < end)]
    return [{**entry, "at": round(entry["at"] + to - begin, 3)} for entry in part]


def move(run, by):
    return replace(run, at=round(run.at + by, 3), ended=round(run.ended + by, 3))


def update(path):
    """Return the shipped recording with the lessons that another one has whole, and their part of the history."""
    shipped, new, course = read_recording(SHIPPED), read_recording(path), load_course()
    played = {step.id: shipped.steps[step.id] for step in course.steps if step.id in shipped.steps}
    history, new_history = read_history(SHIPPED), read_history(path)
    outdated = {words.split("`")[1] for words in find_outdated_steps(course, shipped)}
    for step in course.steps:
        if step.id in played and (found := compare_step(step, played[step.id].output, shipped.names)):
            outdated |= set() if found.fits else {step.id}
    for lesson in course.lessons:
        own = [step.id for step in lesson.steps if step.kind.acts]
        if not outdated.intersection(own) or not set(own) <= set(new.steps):
            continue
        following = course.steps[course.steps.index(lesson.steps[-1]) + 1 :]
        later = [step.id for step in following if step.id in played]
        end = played[later[0]].at if later else history[-1]["at"]
        begin = min([end, *(played[name].at for name in own if name in played)])
        new_begin, new_end = new.steps[own[0]].at, new.steps[own[-1]].ended + PAUSE
        resumed = begin + new_end - new_begin
        played |= {name: move(played[name], resumed - end) for name in later}
        played |= {name: move(new.steps[name], begin - new_begin) for name in own}
        history = [
            *(entry for entry in history if entry["at"] < begin),
            *cut(new_history, new_begin, new_end, begin),
            *cut(history, end, math.inf, resumed),
        ]
    head = replace(shipped.head, versions=replace(shipped.head.versions, course=hash_course(course)))
    steps = [json.dumps(to_played(run)).encode() for run in sorted(played.values(), key=lambda run: run.at)]
    return write_recording(head, [*steps, *write_history(history)])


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
