"""Attach evidence to diagnoses: the program's error message, and the configuration drift that may have caused it.

Drift of etcd.yaml or patroni.yaml is only a clue: it is shown beside a problem, and is never a problem itself.
A file that its program has loaded is compared only while that program fails.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from pghalab.cluster.data_dirs import ETCD_MEMBER_DIR
from pghalab.cluster.health import assess_cluster
from pghalab.course.checks.node_files import UNDECODED
from pghalab.course.checks.probe import LABELS, ClusterProbe
from pghalab.course.config_files.comparison import ConfigDifference, compare
from pghalab.course.config_files.listing import format_differences, is_named_in_error, rank
from pghalab.course.config_files.reference import SAVED_PATHS, ConfigFile, is_running_with, read_config_files
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics import service_errors
from pghalab.course.diagnostics.base import UNKNOWN, Detection, Diagnosis, Failure, result_or_unknown
from pghalab.course.diagnostics.causes import find_effects
from pghalab.course.diagnostics.file_repair import describe_repair
from pghalab.course.diagnostics.gate import find_failing_nodes, is_failing, is_working
from pghalab.redact import MARK

FILE_DIFFERS = "file-differs"
"""The name of the diagnosis for drift that is not related to any detected mistake."""
_VALID_STATE = re.compile(r"""initial-cluster-state: +(['"]?)(?:new|existing)\1\s*(?:#.*)?""")
_OF_PATRONI = Failure.PATRONI | Failure.WRITES | Failure.REPLICAS | Failure.FAILOVER
DifferenceFilter = Callable[[ConfigFile, ConfigDifference], bool]
"""Returns whether a difference may be shown."""


def show_all(file: ConfigFile, difference: ConfigDifference) -> bool:
    """Return True. This is the default `DifferenceFilter`, which lets the user see every differing line."""
    return True


@dataclass(frozen=True, slots=True)
class ConfigDrift:
    """A file that differs from its reference."""

    file: ConfigFile
    differences: tuple[ConfigDifference, ...]
    repair: str
    """The advice on what to do after correcting the file, such as restarting the program."""
    password: str
    is_failing: bool
    """Whether the file's program was started on that node, and is not working."""

    @property
    def is_suspect(self) -> bool:
        """Whether the file may explain why its program is not working, if no mistake does."""
        return self.is_failing and any(difference.key[:1] != ("bootstrap",) for difference in self.differences)

    def may_cause(self, detection: Detection) -> bool:
        """Return whether a wrong line in this file can cause a mistake."""
        is_here = not detection.nodes or self.file.node.name in detection.nodes
        if not is_here or detection.mistake.program != self.file.program:
            return False
        sections = detection.sections
        return sections is None or any(
            difference.is_invalid or not difference.key or difference.concerns(sections)
            for difference in self.differences
        )


async def find_config_drift(probe: ClusterProbe, shows: DifferenceFilter = show_all) -> list[ConfigDrift]:
    """Return the files that differ, on the nodes that answer."""

    async def find(file: ConfigFile) -> ConfigDrift | None:
        if file.text is None or file.reference is None or file.text == file.reference:
            return None
        all_differences = await asyncio.to_thread(compare, file.path, file.text, file.reference)
        differences = tuple(difference for difference in all_differences if shows(file, difference))
        if any(map(_is_cluster_state, differences)) and await result_or_unknown(_has_joined(probe, file)) is True:
            differences = tuple(difference for difference in differences if not _is_cluster_state(difference))
        if not differences or await result_or_unknown(_is_proven(probe, file)) is not False:
            return None
        repair = await result_or_unknown(describe_repair(probe, file, differences))
        if repair is UNKNOWN:
            repair = f"{LABELS[file.program]} reads the file at its next start."
        fails = await result_or_unknown(is_failing(probe, file.node, file.program))
        return ConfigDrift(file, differences, repair, probe.lab.password, fails is True)

    drifts = await asyncio.gather(*map(find, await read_config_files(probe)))
    return [drift for drift in drifts if drift is not None]


async def _is_proven(probe: ClusterProbe, file: ConfigFile) -> bool:
    """Return whether a program has loaded its file, and works with it.

    A wrong address or password in patroni.yaml shows only on other servers, so their failures count too.
    """
    if not await is_working(probe, file.node, file.program) or not await is_running_with(probe, file):
        return False
    if file.program == "patroni":
        return not await find_failing_nodes(probe, _OF_PATRONI)
    alerts = assess_cluster(await probe.cluster_state()).etcd.alerts
    return not any(file.node.name in alert.nodes for alert in alerts)


def _is_cluster_state(difference: ConfigDifference) -> bool:
    """Return whether a difference is only that between the two valid values of `initial-cluster-state`."""
    return difference.key == ("initial-cluster-state",) and any(map(_VALID_STATE.fullmatch, difference.actual))


async def _has_joined(probe: ClusterProbe, file: ConfigFile) -> bool:
    """Return whether etcd on the file's node has a WAL, or the cluster exists. `existing` is then no mistake."""
    return await probe.file(file.node, f"{ETCD_MEMBER_DIR}/wal") is not None or (await probe.etcd_view()).has_quorum


def add_evidence(
    causes: Sequence[Detection],
    detections: Sequence[Detection],
    drifts: Sequence[ConfigDrift],
    describe: Callable[[Detection], Diagnosis],
) -> tuple[Diagnosis, ...]:
    """Return a diagnosis for each root cause, with the related drift or program error as its evidence.

    `detections` are all detected mistakes, including the effects. Causes that the same file may explain are merged.
    """
    errors = [detection for detection in detections if detection.name in service_errors.MISTAKES]
    diagnoses = []
    shown: list[ConfigDrift] = []
    unquoted = list(errors)
    for cause in causes:
        related = [drift for drift in drifts if drift.may_cause(cause)]
        for drift in related:
            if drift not in shown:
                shown.append(drift)
                error = next(filter(drift.may_cause, errors), None)
                diagnoses.append(_describe_with_drift(cause, error, drift, describe))
        nodes = tuple(node for node in cause.nodes if all(node != drift.file.node.name for drift in related))
        if nodes or not related:
            rest = _move_to(cause, nodes)
            effects = [effect for effect in find_effects(rest, detections) if effect in unquoted]
            unquoted = [error for error in unquoted if error not in effects]
            diagnoses.append(replace(describe(rest), evidence=tuple(describe(effect).problem for effect in effects)))
    return tuple(diagnoses)


def describe_other_drift(causes: Sequence[Detection], drifts: Sequence[ConfigDrift]) -> tuple[Diagnosis, ...]:
    """Return a notice for each drifted file that can explain none of `causes`, and that `add_evidence` thus omits.

    A notice only shows the lines. If the file's program is failing and no cause was found, it is a warning with a fix.
    """
    problems = [cause for cause in causes if cause.severity != "notice"]
    diagnoses = []
    for drift in drifts:
        if any(map(drift.may_cause, causes)):
            continue
        node = drift.file.node.name
        reference = "the last one that worked" if drift.file.saved else "the lesson's"
        problem = f"{PurePosixPath(drift.file.path).name} on {node} differs from {reference}."
        diagnosis = Diagnosis(FILE_DIFFERS, problem, "", (node,))
        own = [cause for cause in problems if node in cause.nodes]
        texts = " ".join(f"{cause.mistake.problem} {cause.symptom.detail}" for cause in own or causes)
        diagnosis = _add_drift(diagnosis, drift, "", _list_mentioned_keys(drift, texts))
        is_cause = drift.is_suspect and not problems
        diagnoses.append(diagnosis if is_cause else replace(diagnosis, fix="", severity="notice"))
    return tuple(diagnoses)


def _list_mentioned_keys(drift: ConfigDrift, text: str) -> list[Key]:
    """Return the key path of each differing setting whose name or subsection, such as `pg_hba`, occurs in `text`."""
    words = set(re.findall(r"[\w-]+", text))
    return [difference.key for difference in drift.differences if not words.isdisjoint(difference.key[1:])]


def _move_to(detection: Detection, nodes: tuple[str, ...]) -> Detection:
    return replace(detection, symptom=replace(detection.symptom, nodes=nodes))


def _describe_with_drift(
    cause: Detection, error: Detection | None, drift: ConfigDrift, describe: Callable[[Detection], Diagnosis]
) -> Diagnosis:
    nodes = (drift.file.node.name,)
    diagnosis = describe(_move_to(cause, nodes))
    # A detector may draw a wrong conclusion from the effect of a wrong line. The program's error message is reliable.
    symptom = error or cause
    problem = describe(_move_to(symptom, nodes)).problem
    sections = _list_mentioned_keys(drift, problem) or cause.sections or ()
    return _add_drift(replace(diagnosis, problem=problem), drift, symptom.symptom.detail, sections)


def _add_drift(diagnosis: Diagnosis, drift: ConfigDrift, error: str, sections: Sequence[Key] = ()) -> Diagnosis:
    """Return the diagnosis with the differing lines as its evidence, and their correction as its fix."""
    file = drift.file
    differences = rank(drift.differences, error, sections)
    evidence = format_differences(file, differences, drift.password)
    is_cause = is_named_in_error(differences[0], error)
    if UNDECODED in (file.text or ""):
        advice = ["The file has another encoding. Save it as UTF-8."]
    elif len(differences) == 1:
        advice = ["Correct the line." if is_cause else "This line may be the cause. Correct it, unless you meant it."]
    elif is_cause:
        advice = ["Correct the first line, and the others unless you meant them."]
    else:
        advice = ["One of these lines may be the cause. Correct them, unless you meant them."]
    if any(line.startswith("+") and MARK in line for line in evidence):
        source = SAVED_PATHS[file.program] if file.saved else "~postgres/.pgpass"
        advice.append(f"The password is in {source}.")
    fix = " ".join([*advice, drift.repair])
    return replace(diagnosis, fix=fix, evidence=tuple(evidence), has_drift=True)
