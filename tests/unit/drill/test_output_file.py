"""The file with a program's whole output."""

import pytest

from pghalab.drill import output_file
from pghalab.drill.container_program import may_be_rotated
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


def test_own_secrets_of_the_program_are_removed(tmp_path):
    chunks = (
        "redis://app:hun",
        "ter2@cache api_key=",
        "hunter3\n-----BEGIN PRIVATE KEY-----\nhunter4\n",
        "token=hunter555",
    )
    saved = write(tmp_path / "output", *chunks)
    assert "hun" not in saved and saved.count("(removed)") == 4


def test_other_bytes_are_unchanged(tmp_path):
    file = OutputFile(tmp_path / "output")
    file.begin("crash", PASSWORD)
    for chunk in (b"f\xc3", b"\xbcr \xff\n"):
        file.add(chunk)
    file.end()
    assert file.path.read_bytes() == b"--- pghalab: crash ---\nf\xc3\xbcr \xff\n"


def test_output_past_the_limit_is_cut_off_once_and_not_within_a_secret(tmp_path, monkeypatch):
    monkeypatch.setattr(output_file, "MAX_RUN_BYTES", 15)
    saved = write(tmp_path / "output", "first\n", *[f"{PASSWORD}\n"] * 5)
    assert saved == "first\n\n--- pghalab: cut off after 1.5e-05 MB ---\n"


def test_many_short_lines_can_rotate_the_log_of_a_container():
    assert may_be_rotated(b"ok\n" * 1_400_000)
    assert not may_be_rotated(b"ok\n" * 1_000_000)


def test_write_error_is_reported_at_the_end(tmp_path):
    file = OutputFile(tmp_path / "output")
    file.path.unlink()
    file.path.mkdir()
    file.begin("crash", PASSWORD)
    with pytest.raises(LabError, match="Cannot use"):
        file.end()
