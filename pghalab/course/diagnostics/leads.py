"""Add the evidence to diagnoses: the program's own error, and the lines in which its file differs from the reference.

A difference is only a lead. It is shown beside a problem, and is never a problem itself.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import PurePosixPath

from pghalab.course.checks.node_files import UNDECODED
from pghalab.course.checks.probe import LABELS, ClusterProbe
from pghalab.course.config_files.comparison import Difference, compare
from pghalab.course.config_files.listing import format_differences, is_named, rank
from pghalab.course.config_files.reference import SAVED_PATHS, ConfigFile, read_config_files
from pghalab.course.config_files.values import Key
from pghalab.course.diagnostics import programs
from pghalab.course.diagnostics.base import UNKNOWN, Detection, Diagnosis, ask
from pghalab.course.diagnostics.causes import find_effects
from pghalab.course.diagnostics.file_repair import describe_repair
from pghalab.redact import MARK

FILE_DIFFERS = "file-differs"
"""The name of a lead that belongs to no mistake."""
DifferenceFilter = Callable[[ConfigFile, Difference], bool]
"""Returns whether a difference may be shown."""


def show_all(file: ConfigFile, difference: Difference) -> bool:
    """Accept every difference."""
    return True


@dataclass(frozen=True, slots=True)
class Lead:
    """A file that differs from its reference."""

    file: ConfigFile
    differences: tuple[Difference, ...]
    repair: str
    """What to do after its correction."""
    password: str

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


async def find_leads(probe: ClusterProbe, shows: DifferenceFilter = show_all) -> list[Lead]:
    """Return the files that differ, on the nodes that answer."""

    async def find(file: ConfigFile) -> Lead | None:
        if file.text is None or file.reference is None or file.text == file.reference:
            return None
        all_differences = await asyncio.to_thread(compare, file.path, file.text, file.reference)
        differences = tuple(difference for difference in all_differences if shows(file, difference))
        if not differences:
            return None
        repair = await ask(describe_repair(probe, file, differences))
        if repair is UNKNOWN:
            repair = f"{LABELS[file.program]} reads the file at its next start."
        return Lead(file, differences, repair, probe.lab.password)

    leads = await asyncio.gather(*map(find, await read_config_files(probe)))
    return [lead for lead in leads if lead is not None]


def add_evidence(
    causes: Sequence[Detection],
    detections: Sequence[Detection],
    leads: Sequence[Lead],
    describe: Callable[[Detection], Diagnosis],
) -> tuple[Diagnosis, ...]:
    """Return the diagnoses of the causes among `detections`. Those that one file may explain become one."""
    errors = [detection for detection in detections if detection.name in programs.MISTAKES]
    diagnoses = []
    shown: list[Lead] = []
    for cause in causes:
        related = [lead for lead in leads if lead.may_cause(cause)]
        for lead in related:
            if lead not in shown:
                shown.append(lead)
                error = next(filter(lead.may_cause, errors), None)
                diagnoses.append(_describe_with_lead(cause, error, lead, describe))
        nodes = tuple(node for node in cause.nodes if all(node != lead.file.node.name for lead in related))
        if nodes or not related:
            rest = _move_to(cause, nodes)
            quotes = [describe(error).problem for error in find_effects(rest, errors) if nodes or rest.mistake.program]
            diagnoses.append(replace(describe(rest), evidence=tuple(quotes[:1])))
    return tuple(diagnoses)


def describe_other_leads(causes: Sequence[Detection], leads: Sequence[Lead]) -> tuple[Diagnosis, ...]:
    """Return the leads that `add_evidence` leaves out, as notices."""
    diagnoses = []
    for lead in leads:
        if not any(map(lead.may_cause, causes)):
            node = lead.file.node.name
            reference = "the last one that worked" if lead.file.saved else "the lesson's"
            problem = f"{PurePosixPath(lead.file.path).name} on {node} differs from {reference}."
            diagnosis = Diagnosis(FILE_DIFFERS, problem, "", (node,), "notice")
            own = [cause for cause in causes if node in cause.nodes and cause.mistake.severity != "notice"]
            problems = " ".join(f"{cause.mistake.problem} {cause.symptom.detail}" for cause in own or causes)
            diagnosis = _add_lead(diagnosis, lead, "", _list_named_sections(lead, problems))
            # That node's problem has a fix of its own.
            diagnoses.append(replace(diagnosis, todo="") if own else diagnosis)
    return tuple(diagnoses)


def _list_named_sections(lead: Lead, text: str) -> list[Key]:
    """Return the keys of the differences within a section that a text names, such as pg_hba."""
    words = set(re.findall(r"[\w-]+", text))
    return [difference.key for difference in lead.differences if not words.isdisjoint(difference.key[1:])]


def _move_to(detection: Detection, nodes: tuple[str, ...]) -> Detection:
    return replace(detection, symptom=replace(detection.symptom, nodes=nodes))


def _describe_with_lead(
    cause: Detection, error: Detection | None, lead: Lead, describe: Callable[[Detection], Diagnosis]
) -> Diagnosis:
    nodes = (lead.file.node.name,)
    diagnosis = describe(_move_to(cause, nodes))
    # A detector may draw a wrong conclusion from the effect of a wrong line. The program's own words are certain.
    symptom = error or cause
    problem = describe(_move_to(symptom, nodes)).problem
    sections = _list_named_sections(lead, problem) or cause.sections or ()
    return _add_lead(replace(diagnosis, problem=problem), lead, symptom.symptom.detail, sections)


def _add_lead(diagnosis: Diagnosis, lead: Lead, error: str, sections: Sequence[Key] = ()) -> Diagnosis:
    """Return a diagnosis with the differences, whose repair replaces its own fix."""
    file = lead.file
    differences = rank(lead.differences, error, sections)
    evidence = format_differences(file, differences, lead.password)
    is_cause = is_named(differences[0], error)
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
    todo = " ".join([*advice, lead.repair])
    return replace(diagnosis, todo=todo, evidence=tuple(evidence), has_lead=True)
