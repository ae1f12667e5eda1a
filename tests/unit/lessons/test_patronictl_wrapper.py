"""`patronictl` finds its configuration also without a login shell, as in `ssh NODE patronictl list`."""

import subprocess

import pytest

from pghalab.course.node_files import list_course_files
from tests.support.course.shipped import shipped_course
from tests.support.substitution import substitute


@pytest.mark.parametrize(
    ("has_server", "chosen", "expected"),
    [(True, "", "patroni.yaml"), (False, "", "/etc/patronictl.yaml"), (True, "own.yaml", "own.yaml")],
)
def test_configuration_is_found(tmp_path, has_server, chosen, expected):
    if has_server:
        (tmp_path / "patroni.yaml").touch()
    script = list_course_files(shipped_course())["usr/local/sbin/patronictl"].read_text()
    script = substitute(script, {"/pgha/config/": "", "/opt/patroni/bin/patronictl": "printenv"})
    environment = {"PATH": "/usr/bin:/bin"} | ({"PATRONICTL_CONFIG_FILE": chosen} if chosen else {})
    command = ["sh", "-c", script, "patronictl", "PATRONICTL_CONFIG_FILE"]
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True).strip() == expected
