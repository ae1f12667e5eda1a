"""The scripts that copy volumes, run on folders of this machine."""

import os
import shutil
import subprocess

import pytest

from pghalab.lab.snapshots import scripts
from tests.support.substitution import substitute

pytestmark = pytest.mark.linux_only("the scripts of the nodes", gnu=True)


class Disk:
    def __init__(self, folder):
        self.lab = folder / "lab"
        self.to = folder / "snapshot"
        self.stand = folder / "stand"
        for each in (self.lab / "a1-pgha", self.lab / "a2-pgha", self.to, self.stand):
            each.mkdir(parents=True)

    def run(self, script, *words):
        for was, now in ((scripts.LISTS, self.stand / "l"), (scripts.FROM, self.lab), (scripts.TO, self.to)):
            script = script.replace(was, str(now))
        return subprocess.run(["bash", "-c", script, "x", *words], capture_output=True, text=True, check=False)

    def must(self, script, *words):
        done = self.run(script, *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def write(self, path, text):
        file = self.lab / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file


def tree(folder):

    def one(path):
        if path.is_symlink():
            return str(path.readlink()), 0
        return "" if path.is_dir() else path.read_text(), path.stat().st_mode

    return {str(path.relative_to(folder)): one(path) for path in sorted(folder.rglob("*"))}


@pytest.fixture
def disk(tmp_path):
    made = Disk(tmp_path)
    for number in range(40):
        made.write(f"a1-pgha/data/base/{number}", f"table {number}")
    made.write("a1-pgha/data/wal/1", "old" + "\0" * 100_000)
    made.write("a1-pgha/data/a\nline\tand more", "odd")
    made.write("a2-pgha/-rf", "no option")
    made.write("a2-pgha/d/was/a/folder", "f")
    made.write("a2-pgha/was-a-file", "f")
    (made.lab / "a2-pgha/link").symlink_to("nowhere at all")
    return made


def nothing(disk):
    """Nothing changes."""


def written(disk):
    disk.write("a1-pgha/data/base/3", "table 3 has rows")
    file = disk.lab / "a1-pgha/data/base/4"
    times = file.stat().st_atime_ns, file.stat().st_mtime_ns
    file.write_text("Table 4")
    os.utime(file, ns=times)
    disk.write("a1-pgha/data/base/new", "new")
    (disk.lab / "a1-pgha/data/base/5").unlink()
    (disk.lab / "a1-pgha/data/a\nline\tand more").write_text("odder")


def renamed(disk):
    base = disk.lab / "a1-pgha/data/base"
    (base / "6").rename(base / "7")
    (disk.lab / "a1-pgha/data/wal/1").rename(disk.lab / "a1-pgha/data/wal/2")


def other_kinds(disk):
    volume = disk.lab / "a2-pgha"
    shutil.rmtree(volume / "d/was")
    (volume / "d/was").write_text("a file")
    (volume / "was-a-file").unlink()
    disk.write("a2-pgha/was-a-file/deep/er", "a folder")
    (volume / "link").unlink()
    (volume / "link").symlink_to("elsewhere")
    (volume / "-rf").chmod(0o600)
    (disk.lab / "a1-pgha/data").chmod(0o700)
    (disk.lab / "a1-pgha/empty").mkdir(mode=0o711)


CHANGES = (nothing, written, renamed, other_kinds)


@pytest.mark.parametrize("change", CHANGES)
def test_copy_includes_later_changes(disk, change):
    disk.must(scripts.COPY_FIRST)
    change(disk)
    expected = tree(disk.lab)
    disk.must(scripts.COPY, "8")
    assert tree(disk.to) == expected
    assert int(disk.must(scripts.KEEP)) > 0


def test_second_copy_contains_only_changes(disk):
    # A file that is to be copied once more only if its time of change is another one than two seconds ago.
    script = substitute(scripts.COPY_FIRST, {"2 seconds ago": "2 seconds"})
    disk.must(script)
    kept = (disk.to / "a1-pgha/data/base/1").stat().st_ino
    disk.write("a1-pgha/data/base/3", "table 3 has rows")
    disk.must(scripts.COPY, "8")
    changed = [line for line in (disk.stand / "l/changed").read_bytes().split(b"\0") if line]
    assert [line.split(b" ", 8)[8] for line in changed] == [b"a1-pgha/data/base/3"]
    assert (disk.to / "a1-pgha/data/base/1").stat().st_ino == kept


def test_recent_files_are_copied_again(disk):
    disk.must(scripts.COPY_FIRST)
    assert (disk.stand / "l/before").read_bytes().count(b"a1-pgha/data/base") == 1, "only the folder itself"


def test_files_removed_during_the_copy_are_ignored(disk):
    gone = "cp: cannot stat 'a1-pgha/data/x': No such file or directory"
    programs = f'cp() {{ command cp "$@"; echo "{gone}" >&2; return 1; }}; export -f cp\n'
    script = substitute(scripts.COPY_FIRST, {"xargs -P 4 -I NAME cp": "xargs -P 4 -I NAME bash -c 'cp \"$@\"' cp"})
    disk.must(programs + script)
    full = programs.replace("No such file or directory", "No space left on device")
    done = disk.run(full + script)
    assert done.returncode == 1 and "No space left on device" in done.stdout


def test_incomplete_copy_is_detected(disk):
    disk.must(scripts.COPY_FIRST)
    disk.must(scripts.COPY, "8")
    (disk.to / "a1-pgha/data/base/9").write_text("tab")
    done = disk.run(scripts.KEEP)
    assert done.returncode == 1 and "the copy is not what was copied" in done.stdout
    assert "a1-pgha/data/base/9" in done.stdout


def test_slow_copy_times_out(disk):
    disk.must(scripts.COPY_FIRST)
    slow = substitute(scripts.COPY, {"set -euo pipefail": "set -euo pipefail; read -r < <(sleep 60)"})
    assert disk.run(slow, "0.2").returncode == scripts.TIMED_OUT_STATUS
