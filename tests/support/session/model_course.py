"""A small course for `DataLab`: a build, a lesson with a failure, and one that swaps the clusters."""

import tempfile
from functools import cache
from pathlib import Path

from pghalab.course.parsing import loader
from pghalab.image.node_programs.paths import ETCD_YAML, SWAP_STATE, SWAP_STATE_BACKUP
from tests.support.course.lesson_files import write_lesson
from tests.support.fake_lab.data_lab import OWN_CLUSTER

TOOL = "/pgha/tool"
ROWS = "/pgdata/rows"


def format_step(step, kind, node, command, *checks, more=""):
    listed = "".join(f"  - {{{check}, within: 1}}\n" for check in checks)
    keys = f"id: {step}\nkind: {kind}\nnode: {node}\ncommand: {command}\nsilent: true\n{more}checks:\n{listed}"
    return f"\n## Do {step}\n\n```yaml step\n{keys}```\n"


def format_lesson(lesson, head, *steps):
    return f"---\nid: {lesson}\ntitle: Lesson {lesson}\nminutes: 1\ncredit: Test\n{head}\n---\n{''.join(steps)}"


def has_path(path, on="all"):
    return f"path: {{on: {on}, path: {path}}}"


def has_process(name, on, *, running=True):
    return f"process: {{on: {on}, name: {name}, running: {running}}}"


_IS_OWN = f'path: {{path: {SWAP_STATE}, contains: ["{OWN_CLUSTER}"]}}'
_IS_TUTORIAL = [f"path: {{path: {path}, absent: true}}" for path in (SWAP_STATE, SWAP_STATE_BACKUP)]
_HINT = "hints: [Try.]\n"
LESSONS = (
    format_lesson(
        "deploy",
        "begins_with: image",
        "\n## Create the nodes\n\n```yaml step\nid: up\nkind: action\naction: up\nchecks: [{containers: {}}]\n```\n",
    ),
    format_lesson(
        "config",
        "needs: [deploy]\nbegins_with: nodes",
        format_step(
            "write",
            "repair",
            "all",
            f"write {ETCD_YAML} solution",
            f"path: {{path: {ETCD_YAML}, contains: [solution]}}",
            more=_HINT,
        ),
        format_step("start", "command", "all", "start etcd", has_process("etcd", "all")),
    ),
    format_lesson(
        "outage",
        "needs: [config]\nbegins_with: etcd-config\nend: close",
        format_step("open", "lab", "pgha1", "start shop", has_process("shop", "pgha1"), more="needed_until: close\n"),
        format_step(
            "kill",
            "command",
            "pgha2",
            "stop etcd",
            has_process("etcd", "pgha2", running=False),
            more="drill: true\nneeded_until: revive\n",
        ),
        format_step("revive", "repair", "pgha2", "start etcd", has_process("etcd", "pgha2"), more=_HINT),
        format_step("close", "lab", "pgha1", "stop shop", has_process("shop", "pgha1", running=False)),
    ),
    format_lesson(
        "alone",
        "needs: [deploy]\nbegins_with: nodes\nown_cluster: true\nend: swap-back",
        format_step("swap", "lab", "all", "swap-cluster own", _IS_OWN),
        format_step(
            "own-write",
            "repair",
            "all",
            f"write {ETCD_YAML} own-solution",
            _IS_OWN,
            f"path: {{path: {ETCD_YAML}, contains: [own-solution]}}",
            more=f"{_HINT}guard: [{{{_IS_OWN}, otherwise: Swap first.}}]\nguard_reason: It writes the file.\n",
        ),
        format_step("own-start", "command", "all", "start etcd", _IS_OWN, has_process("etcd", "all")),
        format_step("swap-back", "lab", "all", "swap-cluster tutorial", *_IS_TUTORIAL),
    ),
    format_lesson(
        "tool",
        "needs: [deploy]",
        format_step("install", "command", "pgha1", f"write {TOOL} 1", has_path(TOOL, "pgha1")),
    ),
    format_lesson(
        "notes", "needs: [deploy]", format_step("note", "command", "pgha1", "write /note 1", has_path("/note", "pgha1"))
    ),
    format_lesson(
        "replication",
        "needs: [tool]",
        format_step("use", "command", "pgha1", "write /used 1", has_path("/used", "pgha1")),
    ),
)


@cache
def write_course():
    folder = tempfile.TemporaryDirectory()
    for number, text in enumerate(LESSONS, 1):
        write_lesson(Path(folder.name, f"{number:02}-lesson.md"), text)
    course = loader.load_course(Path(folder.name))
    assert not course.problems, course.problems
    return folder, course
