"""The log file takes what would otherwise be printed over the screen."""

import threading

import pytest

from pghalab.lab.host.log_file import setup_logging
from pghalab.lab.host.paths import log_file


@pytest.mark.parametrize(("error", "is_logged"), [(RuntimeError, True), (SystemExit, False)])
def test_error_of_a_thread_goes_to_the_log(own_state, monkeypatch, capsys, error, is_logged):
    monkeypatch.setattr(threading, "excepthook", threading.__excepthook__)
    setup_logging()

    def fail():
        raise error("on purpose")

    thread = threading.Thread(target=fail)
    thread.start()
    thread.join()
    assert ("on purpose" in log_file().read_text(encoding="utf-8")) == is_logged
    assert capsys.readouterr().err == ""
