"""Stored files name the version that wrote them; files without a version still open."""

import json

from pghalab import __version__
from pghalab.course.progress.progress import Progress
from pghalab.lab.settings import default_settings, load_settings, save_settings, settings_file
from pghalab.session.layout import Layout


def remove_version(path):
    content = json.loads(path.read_text())
    assert content.pop("pghalab") == __version__
    path.write_text(json.dumps(content))


def test_settings_name_their_version_and_need_none(tmp_path, monkeypatch):
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path))
    settings = default_settings("pgha")
    save_settings(settings)
    remove_version(settings_file("pgha"))
    assert load_settings("pgha") == settings


def test_progress_names_its_version_and_needs_none(tmp_path):
    path = tmp_path / "progress.json"
    progress = Progress(path)
    progress.record("a").done = True
    progress.save()
    remove_version(path)
    assert Progress.load(path).record("a").done


def test_layout_names_its_version_and_needs_none(tmp_path):
    path = tmp_path / "console.json"
    Layout(path).hide("etcd")
    remove_version(path)
    assert Layout.load(path).hidden == {"etcd"}
