"""Renaming a field does not change the keys of journals, stored files, messages and `--json`."""

from dataclasses import is_dataclass
from typing import get_args, get_type_hints

import pytest

from pghalab.classroom.board import Board, ClassSnapshot
from pghalab.classroom.board_server import BoardCommand
from pghalab.classroom.models import Classroom
from pghalab.classroom.status.messages import ParticipantStatus
from pghalab.classroom.store import ClassAnswers
from pghalab.cluster.models import ClusterAlert, ClusterEvent, EtcdView, NodeHealth, PatroniView, WriterStatus
from pghalab.codec import get_json_keys
from pghalab.config_export.options import ExportOptions
from pghalab.course import events
from pghalab.course.journal.journal import Answered, Estimated, LabCommandRan, Versions
from pghalab.course.journal.reader import GivenAnswer, GivenEstimate, LabCommandRun
from pghalab.course.progress.progress import Record
from pghalab.course.recording import RecordingHeader
from pghalab.course.run import Run
from pghalab.drill.models import SettingsResult
from pghalab.drill.process_tree import ProcessTree
from pghalab.lab.host.process import ProcessIdentity
from pghalab.lab.settings import LabSettings
from pghalab.lab.snapshots.store import SnapshotInfo
from pghalab.lab.types import DoctorFinding
from pghalab.oncall.results import NightResult
from pghalab.play.shop import WriterMeasurement
from pghalab.presenter.audience.address import Address
from pghalab.presenter.saved_positions import SavedPosition
from tests.support.paths import ROOT

RELEASED_KEYS = ROOT / "tests/unit/data/released_json_keys.txt"
"""A line for each format: its name, and the paths of its keys."""
FORMATS = {
    "audience-address": Address,
    "class": Classroom,
    "class-answers": ClassAnswers,
    "class-board": Board,
    "class-command": BoardCommand,
    "class-machine": ClassSnapshot,
    "class-participant": ParticipantStatus,
    "cluster-alert": ClusterAlert,
    "cluster-etcd": EtcdView,
    "cluster-event": ClusterEvent,
    "cluster-node": NodeHealth,
    "cluster-patroni": PatroniView,
    "cluster-writer": WriterStatus,
    "doctor": DoctorFinding,
    "drill-processes": ProcessTree,
    "drill-settings": SettingsResult,
    "export-options": ExportOptions,
    "journal-answer": Answered,
    "journal-checks": events.ChecksEvaluated,
    "journal-command-end": events.CommandEnded,
    "journal-command-start": events.CommandStarted,
    "journal-comparison": events.OutputCompared,
    "journal-confirmation": events.ConfirmNeeded,
    "journal-estimate": Estimated,
    "journal-export-answer": GivenAnswer,
    "journal-export-estimate": GivenEstimate,
    "journal-export-lab-command": LabCommandRun,
    "journal-lab-command": LabCommandRan,
    "journal-measurement": events.FiguresMeasured,
    "journal-output": events.OutputPrinted,
    "journal-step-end": events.StepEnded,
    "journal-step-start": events.StepStarted,
    "journal-step-state": events.StepStateChanged,
    "journal-versions": Versions,
    "lab-settings": LabSettings,
    "lock-holder": ProcessIdentity,
    "night-result": NightResult,
    "presentation-position": SavedPosition,
    "progress": Record,
    "recording-header": RecordingHeader,
    "recording-run": Run,
    "snapshot": SnapshotInfo,
    "writer-measurement": WriterMeasurement,
}


def list_keys(kind, prefix=""):
    """Return the paths of all JSON keys in a value of this type, such as `results.node`."""
    if not (isinstance(kind, type) and is_dataclass(kind)):
        return [path for argument in get_args(kind) for path in list_keys(argument, prefix)]
    hints = get_type_hints(kind)
    paths = []
    for name, key in get_json_keys(kind).items():
        paths += [f"{prefix}{key}", *list_keys(hints[name], f"{prefix}{key}.")]
    return paths


@pytest.mark.parametrize("line", RELEASED_KEYS.read_text().splitlines(), ids=lambda line: line.split()[0])
def test_format_keeps_its_released_keys(line):
    name, *released = line.split()
    assert set(released) - set(list_keys(FORMATS[name])) == set()
