"""A lesson with two exercises that can be taken again, for a lab in memory."""

from pghalab.lab.types import CommandResult
from tests.support.course.sample_steps import BREAK, REPAIR
from tests.support.fake_lab.course import write_course

END = "id: end\nkind: lab\nnode: pgha1\ncommand: start etcd\nsilent: true\nno_check: A test."
STEPS = (
    BREAK.replace("id: break", "id: first-break"),
    REPAIR.replace("id: repair", "id: first-repair"),
    BREAK,
    REPAIR,
    END,
)


def obey(node, command):
    if command == "start etcd":
        node.processes["etcd"] = "postgres"
    elif command == "stop etcd":
        node.processes.pop("etcd", None)
    return [CommandResult("exited", 0, 0.1)]


def write_lesson(folder, *, front="end: end\n"):
    write_course(folder, *STEPS)
    path = folder / "01-one.md"
    path.write_text(path.read_text().replace("credit:", f"{front}credit:"))
    return folder
