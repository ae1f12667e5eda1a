"""With `--results FILE`, save the result of each test as soon as it has ended."""

import re
from pathlib import Path

import pytest

from tests.support.results import Outcome, RepeatedSetUp, Result, append_results, describe_commit


def pytest_addoption(parser):
    parser.addoption("--results", type=Path, metavar="FILE", help="append each test's result to a file")
    parser.addoption("--print-results", action="store_true", help="with --results, also print each one at once")


def pytest_configure(config):
    is_worker = hasattr(config, "workerinput")
    if config.option.results and not is_worker:
        config.pluginmanager.register(Recorder(config.option.results, config.option.print_results))


def remove_group(nodeid):
    """Return the id of a test without the name of its group, which xdist appends."""
    return re.sub(r"@[\w-]+$", "", nodeid)


class Recorder:
    """Saves each collected test as not run, and later its result. So a killed run leaves a true file."""

    def __init__(self, path, prints):
        self._path = path
        self._prints = prints
        self._commit = describe_commit()
        self._results_by_test = {}

    def pytest_collection_finish(self, session):
        self._add_tests(item.nodeid for item in session.items)

    def pytest_xdist_node_collection_finished(self, ids):
        self._add_tests(ids)

    def _add_tests(self, nodeids):
        tests = map(remove_group, nodeids)
        new = {test: Result(test, commit=self._commit) for test in tests if test not in self._results_by_test}
        self._results_by_test.update(new)
        append_results(self._path, new.values())

    def pytest_collectreport(self, report):
        if not report.passed:
            result = Result(report.nodeid, Outcome(report.outcome), read_skip_reason(report), self._commit)
            append_results(self._path, [result])

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_logreport(self, report):
        result = self._results_by_test[remove_group(report.nodeid)]
        result.seconds += report.duration
        if report.when == "call" or not report.passed:
            result.outcome = Outcome(report.outcome)
            result.reason = read_skip_reason(report)
        if report.failed:
            self._save(result, report.longreprtext)
        elif report.when == "teardown" and result.outcome is not Outcome.FAILED:
            self._save(result)

    def pytest_warning_recorded(self, warning_message, nodeid):
        if warning_message.category is RepeatedSetUp:
            result = self._results_by_test[remove_group(nodeid)]
            result.repeated_set_up = True
            append_results(self._path, [result])

    def _save(self, result, details=""):
        append_results(self._path, [result])
        if self._prints:
            print(f"\n{result.outcome} in {result.seconds:.0f} s: {result.test}\n{details}".rstrip(), flush=True)


def read_skip_reason(report):
    if not report.skipped:
        return ""
    if hasattr(report, "wasxfail"):
        return report.wasxfail
    _path, _line, reason = report.longrepr
    return reason.removeprefix("Skipped: ")
