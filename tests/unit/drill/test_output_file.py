"""The file with a program's whole output."""

import pytest

from pghalab.drill import output_file
from pghalab.drill.output_file import OutputFile
from pghalab.lab.types import LabError

PASSWORD = "Xk29fjq81LmZ"


def write(path, *chunks):
    file = OutputFile(path)
    file.begin("crash", PASSWORD)
    for chunk in chunks:
        file.add(chunk.encode())
    file.end()
    return path.read_text().removeprefix("--- pghalab: crash ---\n")


@pytest.mark.parametrize("split", range(len(PASSWORD) + 5))
def test_password_is_removed_across_chunks(tmp_path, split):
    text = f"got {PASSWORD}\n"
    assert write(tmp_path / "output", text[:split], text[split:]) == "got (removed)\n"


def test_output_past_the_limit_is_cut_off_once(tmp_path, monkeypatch):
    monkeypatch.setattr(output_file, "MAX_RUN_BYTES", 50)
    assert write(tmp_path / "output", *["x" * 40] * 5) == "x" * 50 + "\n--- pghalab: cut off after 5e-05 MB ---\n"


def test_write_error_is_reported_at_the_end(tmp_path):
    file = OutputFile(tmp_path / "output")
    file.path.unlink()
    file.path.mkdir()
    file.begin("crash", PASSWORD)
    with pytest.raises(LabError, match="Cannot use"):
        file.end()
