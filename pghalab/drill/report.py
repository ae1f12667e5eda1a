"""Format the result of a drill as text, JSON and JUnit XML.

The report's table has a row for each failure, with the outage and the lost rows.
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from typing import Any
from xml.etree import ElementTree

from pghalab.course.running.junit import write_report
from pghalab.drill.models import PROXY_NAMES, DelayCause, DrillResult, Outcome, SettingsResult, WorkloadComparison
from pghalab.drill.report_notes import NOT_PRODUCTION, list_notes, list_remarks
from pghalab.drill.setting_names import is_mistake
from pghalab.drill.verdict import list_faults, passes, passes_all, round_seconds
from pghalab.redact import Secrets
from pghalab.text import clean, one_line, shorten

WIDTH = 80
_MAX_QUOTE_CHARACTERS = 300


def format_report(result: DrillResult) -> str:
    """Return the report as plain text of at most 80 columns.

    The text can contain ✗. Print it with `out.say`, which replaces that symbol on terminals that only show ASCII.
    """
    subject = _sanitize(result.program) or "the cluster"
    via = f", through {PROXY_NAMES[result.via]}" if result.via in PROXY_NAMES else ""
    effective = ", ".join(f"{name}={str(value).lower()}" for name, value in result.effective.items())
    versions = ", ".join(f"{name} {version}" for name, version in result.versions.items())
    facts = (("Settings in effect", effective), ("Versions", versions))
    blocks = [
        _wrap(f"Failover drill of {subject}{via}: {_summarize(result)}"),
        _format_table(result),
        *_explain_rows(result),
        *map(_wrap, list_notes(result)),
        _format_settings(result.settings) if result.settings else [],
        [line for label, text in facts if text for line in _wrap(f"{label}: {_sanitize(text)}", rest="  ")],
        _wrap(NOT_PRODUCTION),
        [describe_output_file(result)] if result.output_file else [],
    ]
    return "\n\n".join("\n".join(block) for block in blocks if block)


def describe_output_file(result: DrillResult) -> str:
    """Return the line that names the file with the program's output. It is not wrapped, so that it can be copied."""
    return f"Your program's output: {one_line(result.output_file)}"


def to_json(result: DrillResult) -> dict[str, Any]:
    """Return the result as JSON data, with times in seconds.

    A value is null if it is unknown or not set. An outage is also null if writes never resumed.
    """
    return {
        "passed": passes_all(result),
        "program": _sanitize(result.program) or None,
        "via": result.via,
        "probed": result.probed,
        "reads_only": result.reads_only,
        "replication": result.replication or None,
        "limits": {"outage": result.limits.outage, "lost": result.limits.lost},
        "usual_pause": round_seconds(result.usual_pause) if result.program else None,
        "failures": [
            {
                "failure": outcome.failure,
                "passed": passes(outcome, result),
                "faults": list_faults(outcome, result),
                "cluster_outage": round_seconds(outcome.cluster_outage),
                "program_outage": round_seconds(outcome.program_outage),
                "waited": round_seconds(outcome.waited),
                "lost": outcome.lost,
                "unconfirmed": outcome.unconfirmed,
                "leader": _sanitize(outcome.leader) or None,
                "cause": _cause_to_json(outcome.cause) if outcome.cause else None,
                "work": _work_to_json(outcome.work) if outcome.work else None,
                "restarts": outcome.restarts,
                "check_rows": outcome.check.rows if outcome.check else None,
            }
            for outcome in result.outcomes
        ],
        "not_tested": list(result.not_tested),
        "error": _redact(result.error) or None,
        "output_file": result.output_file or None,
        "settings": {name: list(texts) for name, texts in asdict(result.settings).items()} if result.settings else None,
        "effective": dict(result.effective),
        "versions": {name: _sanitize(version) for name, version in result.versions.items()},
        "notes": [*list_notes(result), NOT_PRODUCTION],
    }


def write_junit(path: str, result: DrillResult) -> None:
    """Write a JUnit report with a test case for each injected failure; raises LabError."""
    root = ElementTree.Element("testsuites", name="pghalab")
    suite = ElementTree.SubElement(
        root,
        "testsuite",
        name="drill",
        tests=str(len(result.outcomes) + len(result.not_tested)),
        errors=str(len(result.not_tested)),
        failures=str(sum(not passes(outcome, result) for outcome in result.outcomes)),
        time=f"{sum(outcome.waited for outcome in result.outcomes):.3f}",
    )
    if result.replication:
        properties = ElementTree.SubElement(suite, "properties")
        ElementTree.SubElement(properties, "property", name="replication", value=result.replication)
    for outcome in result.outcomes:
        case = ElementTree.SubElement(
            suite, "testcase", classname="drill", name=outcome.failure, time=f"{outcome.waited:.3f}"
        )
        if faults := list_faults(outcome, result):
            failure = ElementTree.SubElement(case, "failure", message=" ".join(faults))
            failure.text = "\n".join(_explain_row(outcome, result, ()))
    for name in result.not_tested:
        case = ElementTree.SubElement(suite, "testcase", classname="drill", name=name)
        ElementTree.SubElement(case, "error", message="not tested").text = _redact(result.error)
    ElementTree.SubElement(suite, "system-out").text = format_report(result)
    ElementTree.indent(root)
    write_report(path, ElementTree.tostring(root, encoding="unicode", xml_declaration=True) + "\n")


def _summarize(result: DrillResult) -> str:
    passed = sum(passes(outcome, result) for outcome in result.outcomes)
    if not result.outcomes:
        return "nothing was measured"
    rest = f", {len(result.not_tested)} not tested" if result.not_tested else ""
    scope = ", reads only" if result.reads_only else ""
    planned = len(result.outcomes) + len(result.not_tested)
    return f"{passed} of {planned} passed with {result.replication} replication{rest}{scope}"


def _format_table(result: DrillResult) -> list[str]:
    outage_headings = ["cluster back"]
    if result.program:
        outage_headings.append("your program back")
    rows = [["failure", *outage_headings, "lost", ""]]
    for outcome in result.outcomes:
        outages = [outcome.cluster_outage]
        if result.program:
            outages.append(outcome.program_outage)
        times = [f"not after {outcome.waited:.0f} s" if outage is None else f"{outage:.0f} s" for outage in outages]
        if outcome.work and not outcome.work.is_back:
            times[-1] = "only partly"
        elif outcome.work and outcome.work.is_slow:
            times[-1] = f"slow, {times[-1]}"
        lost = "unknown" if outcome.lost is None else str(outcome.lost)
        rows.append([outcome.label, *times, lost, "" if passes(outcome, result) else "✗"])
    first, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
    return ["   ".join([name.ljust(first), *map(str.rjust, cells, widths)]).rstrip() for name, *cells in rows]


def _explain_rows(result: DrillResult) -> Iterator[list[str]]:
    for index, outcome in enumerate(result.outcomes):
        if outcome.cause or list_remarks(outcome) or not passes(outcome, result):
            yield _explain_row(outcome, result, result.outcomes[:index])


def _explain_row(outcome: Outcome, result: DrillResult, earlier: Sequence[Outcome]) -> list[str]:
    """Return the lines that explain a row of the table: why it failed, the cause and the remedies.

    Remedies that an earlier row has are not repeated.
    """
    cause = outcome.cause or DelayCause("", "")
    sentences = [*list_faults(outcome, result), *list_remarks(outcome), _sanitize(cause.text)]
    lines = _wrap(" ".join([f"{outcome.label}:", *sentences]))
    check_rows = outcome.check.first_rows if outcome.check else ()
    for quote in _list_quotes([*check_rows, *cause.quotes]):
        lines += _wrap(quote, "  > ", "  >   ")
    if not cause.remedies:
        return lines
    for other in earlier:
        if other.cause and other.cause.remedies == cause.remedies:
            return [*lines, f"  The remedies are the same as for {other.label}."]
    width = max(len(setup) for setup, _ in cause.remedies) + 2
    for setup, remedy in cause.remedies:
        lines += _wrap(remedy, f"  {setup + ':':{width}}", " " * (width + 2))
    return lines


def _format_settings(settings: SettingsResult) -> list[str]:
    prefix = "postgresql.parameters."
    # The notes explain the mistakes, which are not limits of the lab.
    not_reproduced = [name for name in settings.ignored if not is_mistake(name)]
    parameters = [name.removeprefix(prefix) for name in not_reproduced if name.startswith(prefix)]
    others = [name for name in not_reproduced if not name.startswith(prefix)]
    tested = [setting for setting in settings.applied if setting not in settings.untested]
    paragraphs = [f"Applied and tested: {', '.join(tested) or 'none'}"]
    if settings.untested:
        paragraphs.append(f"Applied, but no failure depended on them: {', '.join(settings.untested)}")
    paragraphs += settings.changed
    paragraphs += settings.notes
    if others:
        paragraphs.append(f"Not reproduced: {', '.join(others)}")
    if parameters:
        paragraphs.append(f"Parameters not reproduced: {', '.join(parameters)}")
    return ["Your settings:", *(line for text in paragraphs for line in _wrap(text, "  ", "    "))]


def _cause_to_json(cause: DelayCause) -> dict[str, Any]:
    return {
        "code": cause.code,
        "text": _sanitize(cause.text),
        "quotes": _list_quotes(cause.quotes),
        "remedies": [{"setup": setup, "remedy": remedy} for setup, remedy in cause.remedies],
    }


def _work_to_json(work: WorkloadComparison) -> dict[str, Any]:
    before, after = work.connections
    return {
        "back": work.is_back,
        "slow": work.is_slow,
        "rates": [
            {"work": rate.work, "before": round(rate.before, 3), "after": round(rate.after, 3), "back": rate.is_back}
            for rate in work.rates
        ],
        "connections": {"before": before, "after": after},
        "refused_by": list(work.refused_by),
        "failed_requests": work.failed_requests,
        "answer_time": round_seconds(work.answer_time),
        "irregular_tables": list(work.irregular_tables),
    }


def _list_quotes(quotes: Sequence[str]) -> list[str]:
    # A private key is only recognized with all its lines.
    lines = _redact("\n".join(quotes)).split("\n")
    return [shorten(line, _MAX_QUOTE_CHARACTERS) for line in lines if line.strip()]


def _sanitize(text: str) -> str:
    return one_line(_redact(text))


def _redact(text: str) -> str:
    return Secrets().redact(clean(text))


def _wrap(text: str, first: str = "", rest: str = "") -> list[str]:
    return textwrap.wrap(text, WIDTH, initial_indent=first, subsequent_indent=rest, break_on_hyphens=False)
