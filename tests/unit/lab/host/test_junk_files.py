"""Files of desktops and editors change neither the image nor a course."""

import shutil

import pytest

from pghalab import cli
from pghalab.course.authoring import new_course
from pghalab.course.parsing.file_watch import FileWatch
from pghalab.lab.image import sources
from pghalab.lab.image.build import image_files

NAMES = (".DS_Store", "._notes.md", "._writer.py", "Thumbs.db", "Desktop.ini", "tls~", "tls:Zone.Identifier")


def scatter_litter(root):
    for folder in [root, *(path for path in root.rglob("*") if path.is_dir())]:
        for name in NAMES:
            (folder / name).write_bytes(b"\x00\x05\x16\x07\xff")
        (folder / ".#notes.md").symlink_to("ann@laptop.4711")


@pytest.fixture
def course(tmp_path, own_state):
    folder = tmp_path / "acme"
    new_course.write_course(folder)
    (folder / "answers").mkdir()
    (folder / "files").mkdir()
    return folder


def test_image_has_the_same_files(monkeypatch, tmp_path):
    expected = list(image_files())
    copy = shutil.copytree(sources.IMAGE_FOLDER, tmp_path / "image")
    scatter_litter(copy)
    monkeypatch.setattr(sources, "IMAGE_FOLDER", copy)
    assert list(image_files()) == expected


def test_course_has_no_problems(course):
    scatter_litter(course)
    assert cli.main(["lint", str(course)]) == 0


def test_course_is_not_reloaded(course):
    watch = FileWatch(course)
    scatter_litter(course)
    assert [watch.has_changed(), watch.has_changed()] == [False, False]


def test_new_course_accepts_the_folder(tmp_path, own_state):
    folder = tmp_path / "acme"
    folder.mkdir()
    scatter_litter(folder)
    assert cli.main(["course", "new", str(folder)]) == 0


def test_new_course_gets_only_the_template(monkeypatch, tmp_path):
    copy = shutil.copytree(new_course.TEMPLATE, tmp_path / "template")
    scatter_litter(copy)
    monkeypatch.setattr(new_course, "TEMPLATE", copy)
    assert [path.suffix for path in new_course.write_course(tmp_path / "acme")] == [".md", ".yaml"]
