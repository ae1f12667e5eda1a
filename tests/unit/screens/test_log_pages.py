"""A long log is read in pages."""

import pytest

from pghalab.screens import text_viewer


@pytest.mark.parametrize("page_bytes", [4, 5, 6, 7])
def test_no_character_is_cut_between_two_pages(tmp_path, monkeypatch, page_bytes):
    monkeypatch.setattr(text_viewer, "PAGE_BYTES", page_bytes)
    text = "Malmö ★ 🐘 ok\n" * 5
    path = tmp_path / "step.log"
    path.write_bytes(text.encode())
    _, _, last = text_viewer._read_page(path, -1)
    assert "".join(text_viewer._read_page(path, page)[0] for page in range(last + 1)) == text
