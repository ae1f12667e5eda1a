"""Find the false claims that `status`, the doctor, the map and the goals make about a stage that works."""

import re
import time
from dataclasses import dataclass

from pghalab.cluster.alerts import find_alerts
from pghalab.cluster.map.drawing import draw_map
from pghalab.cluster.map.machines import list_links, list_machine_rows
from pghalab.cluster.map.summary import draw_activity
from pghalab.cluster.render.headline import build_headline
from pghalab.cluster.render.status import build_tables
from pghalab.commands import status
from pghalab.course.diagnostics.lab_diagnosis import to_findings
from pghalab.course.events import explain
from pghalab.lab.polling import sleep_after_attempt
from pghalab.text import one_line
from tests.support.live.own_builds import SERVERS

MAX_OBSERVATIONS = 3
GOAL_POLL_SECONDS = 1.0
MAP_COLUMNS = 120
MAP_ROWS = 40
ALARM_TONES = ("warn", "bad")
FAILURE = re.compile(r"not running|stopped|unreachable|not answer|not streaming|has (exited|ended)|is failing")
HARM = re.compile(r"\b(stop|end|p?kill|killall|rm|delete|del|reinit|start over)\b|Setup\.sh", re.IGNORECASE)
TIMEOUT = re.compile(r"did not finish|did not answer|no answer|timed out|timeout|it is unknown")
"""These claims can be true on a busy machine, so they count only if they last."""
REFUSED_LOGIN = re.compile("pg_hba.conf|authentication failed|does not exist")
"""These claims count even if they do not last, because they come from a login that the cluster lacks."""
LAG = re.compile(r"(lag )?[\d.]+ ?(bytes|[kKM]?i?B)")
"""A replica may really lag for a moment."""


@dataclass(frozen=True)
class Observation:
    """The texts about one stage, each with its source."""

    false_claims: list[str]
    notices: list[str]


async def observe(runner, stage):
    """Return what pghalab reports while the learner is at the last step of a stage."""
    goal_claims, all_claims = await _check_goals(runner, stage)
    members = [runner.names.adapt_text(name) for name in stage.members]
    servers = [runner.names.adapt_text(name) for name in stage.servers]
    for _ in range(MAX_OBSERVATIONS):
        # `status` and the doctor both print the result of this call, which takes most of their time.
        cluster, diagnosis = await status.examine_lab(runner.lab)
        findings = to_findings(diagnosis, find_alerts(cluster))
        claims = [
            *_check_services(cluster, members, servers),
            *_check_status(cluster, diagnosis, stage),
            *_check_doctor(findings),
            *_check_map(cluster, servers),
        ]
        all_claims += claims
        if not any(map(TIMEOUT.search, claims)):
            break
    claims = [*goal_claims, *claims, *filter(REFUSED_LOGIN.search, all_claims)]
    notices = [f"doctor: {finding.found}" for finding in findings if finding.ok]
    notices += [f"only at first: {claim}" for claim in all_claims if claim not in claims]
    return Observation(_normalize(runner, claims), _normalize(runner, notices))


def _normalize(runner, texts):
    """Return each text once, in one line, and with the lessons' names."""
    names = runner.names
    lines = (one_line(text).replace(names.prefix, "pgha").replace(names.subnet, "192.168.50") for text in texts)
    return list(dict.fromkeys(lines))


async def _check_goals(runner, stage):
    """Return why goals are open after the last poll, and after any poll. The console polls a goal, too."""
    all_claims = []
    for _ in range(MAX_OBSERVATIONS):
        began = time.monotonic()
        claims = []
        for step_id in stage.goals:
            runner.set_last_step(step_id)
            results = (await runner.evaluate(step_id)).results
            claims += [f"goal {step_id}: {explain(result)}" for result in results if not result.ok]
        if not claims:
            break
        all_claims += claims
        await sleep_after_attempt(began, GOAL_POLL_SECONDS)
    runner.progress.save()
    return claims, all_claims


def _check_services(cluster, members, servers):
    """Yield a claim for each running service that has another state in the tables."""
    for row in cluster.nodes.value:
        if row.name in members and row.etcd != "running":
            yield f"status: etcd on {row.name}: {row.etcd}"
        if row.name in servers and row.patroni != "running":
            yield f"status: Patroni on {row.name}: {row.patroni}"
        if row.name in servers and row.postgres != "running":
            yield f"status: PostgreSQL on {row.name}: {row.postgres}"
    etcd = cluster.etcd.value
    if etcd is not None and (etcd.alive, etcd.members) != (len(members), len(members)):
        yield f"status: {etcd.alive} of {etcd.members} etcd members are alive"
    patroni = cluster.patroni.value
    if servers and patroni is not None and patroni.leader != servers[0]:
        yield f"status: the leader is {patroni.leader}"


def _check_status(cluster, diagnosis, stage):
    alerts = find_alerts(cluster)
    for alert in alerts:
        if alert.severity != "notice" or FAILURE.search(alert.text):
            yield f"status: {alert.severity}: {alert.text}"
    for mistake in diagnosis.rank_by(alerts).diagnoses:
        if mistake.severity != "notice" or FAILURE.search(mistake.problem):
            yield f"status: why ({mistake.name}): {mistake.problem}"
    for title, _, table in build_tables(cluster):
        yield from (f"status: {title}: {text}" for text in _list_alarms([*table.lines, *table.rows]))
    if len(stage.servers) == len(SERVERS):
        allowed = (0,)
    elif stage.servers:
        allowed = (0, status.DEGRADED)
    else:
        allowed = (0, status.EMPTY)
    if status.exit_status(cluster) not in allowed:
        yield f"status: exit status {status.exit_status(cluster)}"


def _check_doctor(findings):
    for finding in findings:
        if not finding.ok or FAILURE.search(finding.found):
            yield f"doctor: {finding.found}"
        if HARM.search(f"{finding.fix} {finding.command}"):
            yield f"doctor's advice: {finding.fix} {finding.command}"


def _check_map(cluster, servers):
    lines = [build_headline("", cluster), *draw_activity(cluster, MAP_COLUMNS)]
    lines += draw_map(cluster, MAP_COLUMNS, MAP_ROWS)
    yield from (f"map: {text}" for text in _list_alarms(lines))
    if not servers:
        return
    leader, *replicas = servers
    expected_boxes = {leader: "leader, read-write"} | dict.fromkeys(replicas, "replica, streaming")
    for row in list_machine_rows(cluster):
        for box in row:
            text = f"{box.role.text.removeprefix('sync ')}, {LAG.sub('streaming', box.database.text)}"
            if text != expected_boxes.get(box.name, text):
                yield f"map: {box.name}: {text}"
    streams = {(link.source, link.target) for link in list_links(cluster) if link.state == "streaming"}
    yield from (f"map: no stream from {leader} to {name}" for name in replicas if (leader, name) not in streams)


def _list_alarms(lines):
    """Return the words that have the colour of a warning or a problem."""
    texts = [cell.text.strip() for line in lines for cell in line if cell.tone in ALARM_TONES]
    return [text for text in texts if re.search(r"\w", text) and not LAG.search(text)]
