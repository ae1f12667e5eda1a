"""Each launcher in the image starts its program."""

import subprocess
import sys

import pytest

from pghalab.lab.image.sources import ROOT, list_sources


@pytest.mark.parametrize(
    "name", ["writer", "shop", "orders", "power-off", "fault", "watch-commits", "swap-cluster", "acceptance"]
)
def test_launcher_finds_its_program(tmp_path, name):
    for source, path in list_sources().items():
        place = source.removeprefix(ROOT)
        text = path.read_text().replace("/usr/local/lib/pghalab", f"{tmp_path}/usr/local/lib/pghalab")
        (tmp_path / place).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / place).write_text(text.replace("/etc/pghalab/node.env", f"{tmp_path}/node.env"))
    (tmp_path / "node.env").write_text("NODELIST='db1:192.0.2.1 db2:192.0.2.2'\n")
    done = subprocess.run([sys.executable, tmp_path / "usr/local/bin" / name, "--help"], capture_output=True, text=True)
    assert (done.stdout + done.stderr).startswith(f"usage: {name} ")
