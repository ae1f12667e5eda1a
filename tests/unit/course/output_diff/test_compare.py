import json
import re
import time
from itertools import groupby

import pytest

from pghalab.course.authoring.output_recorder import suggest_rules
from pghalab.course.output_diff.compare import (
    MAX_LINE_CHARACTERS,
    MAX_LINES,
    compare,
    describe_differences,
    parse_lines,
)
from pghalab.course.output_diff.models import summarize
from pghalab.course.output_diff.rules import MAX_RULES, NONE, TYPES, MatchRules, RuleError, mask_values, read_rules
from pghalab.course.parsing.lint import find_unused_rules
from pghalab.course.templating import LabNames
from tests.support.course.expected_outputs import STATUS, STEPS, node
from tests.support.paths import RECORDINGS
from tests.support.substitution import substitute

RECORDING = json.loads((RECORDINGS / "printed.json").read_text(encoding="utf-8"))
PRINTED = RECORDING["printed"]
LAB = LabNames(RECORDING["prefix"], RECORDING["subnet"])
LIST = STEPS["replicas-list-final"].expect


def beside(expected, printed, *rules, names=None, nodes=()):
    return compare(expected, printed, read_rules(rules), names or LabNames(), nodes)


def verdicts(comparison):
    return [row.verdict for row in comparison.rows]


def only(comparison):
    (row,) = [row for row in comparison.rows if row.verdict != "same"]
    return row


# Recorded outputs of a lab with other names and another subnet


@pytest.mark.parametrize("step", ["switchover-pgha2", "switchover-pgha1", "failover-list"])
@pytest.mark.parametrize("order", ["132", "213", "231", "312", "321"])
def test_lessons_accept_any_leader(step, order):
    """On a route, the first failure has moved the leader before these steps."""
    expected = STEPS[step].expect
    lines = re.sub(r"pgha([123])", lambda name: f"pgha{order[int(name[1]) - 1]}", expected).splitlines()
    # patronictl sorts its members by name.
    groups = groupby(lines, lambda line: line.startswith("| pgha"))
    printed = [line for are_members, group in groups for line in (sorted(group) if are_members else group)]
    assert describe_differences(compare(expected, printed, STEPS[step].match, LabNames())) == []


def add_pending_restart(table):
    """Add the two columns that patronictl prints in lesson 24."""
    recorded = next(step.expect for step in STEPS.values() if "Pending restart reason" in step.expect).splitlines()
    start = recorded[1].index(" Pending restart")
    title, headings, border, member = (line[start:] for line in recorded[:4])
    lines = table.splitlines()
    ends = [title, headings, border, *[member] * (len(lines) - 4), border]
    return "\n".join(line + end for line, end in zip(lines, ends, strict=True))


@pytest.mark.parametrize("step", ["sites-promote", "sites-demote", "sites-back"])
@pytest.mark.parametrize("pending_restart", [False, True])
def test_tables_of_a_changing_site_compare_each_member(step, pending_restart):
    def fits(printed):
        return compare(STEPS[step].expect, printed, STEPS[step].match, LabNames()).fits

    table = add_pending_restart(STEPS[step].expect) if pending_restart else STEPS[step].expect
    assert fits(table)
    assert fits(table.replace("streaming", "starting "))
    assert not fits(table.replace("Replica", "Leader "))
    assert not fits(re.sub("(Standby )?Leader", "Replica", table))
    for member in table.splitlines(keepends=True)[3:-1]:
        assert not fits(table.replace(member, "")), member


def has_fitting_roles(step, *roles, pending_restart=False):
    table = re.sub("Replica|Standby Leader", "{}", STEPS[step].expect).format(*roles)
    if pending_restart:
        table = add_pending_restart(table)
    return compare(STEPS[step].expect, table, STEPS[step].match, LabNames()).fits


def test_either_server_may_lead_a_demoted_site_but_not_both():
    assert has_fitting_roles("sites-demote", "Standby Leader", "Replica")
    assert has_fitting_roles("sites-demote", "Standby Leader", "Replica", pending_restart=True)
    assert not has_fitting_roles("sites-demote", "Standby Leader", "Standby Leader")
    assert not has_fitting_roles("sites-demote", "Leader", "Replica")


def test_new_site_must_have_the_standby_leader_whose_link_is_cut_later():
    assert not has_fitting_roles("sites-list", "Standby Leader", "Replica")


def test_recorded_outputs_are_as_expected():
    for step, printed in PRINTED.items():
        comparison = compare(STEPS[step].expect, printed, STEPS[step].match, LAB)
        assert summarize(comparison).startswith("as expected"), (step, describe_differences(comparison))


@pytest.mark.parametrize("step", ["etcd-status", "etcd-yaml-rest", "leader-roles"])
def test_missing_and_extra_lines_do_not_fit(step):
    lines = PRINTED[step].rstrip("\n").split("\n")
    rules = STEPS[step].match
    for number, line in enumerate(lines):
        if not line.strip() or set(line) <= set("+- ") or rules.adapt_to(LAB).find_free_rule(line):
            continue
        without = "\n".join([*lines[:number], *lines[number + 1 :]])
        # Of a table whose headings are gone nothing fits; of any other line exactly this one is missing.
        assert not compare(STEPS[step].expect, without, rules, LAB).fits or rules.more_lines, line
        added = "\n".join([*lines[:number], "zsh: unheard of", *lines[number:]])
        assert not compare(STEPS[step].expect, added, rules, LAB).fits or rules.more_lines, line


# Values


@pytest.mark.parametrize(
    ("type", "text"),
    [
        ("time", "2026-11-25T11:00:46.457171+00:00"),
        ("time", "2026-11-25 13:50:24.990204+00"),
        ("time", "Dec  1 05:07:23 2027"),
        ("time", "Dec 22 05:07:23"),
        ("time", "00:00:02.008735"),
        ("time", "2026-11-23 02:32:20,617"),
        ("time", "2026-11-25T10:56:56.599475Z"),
        ("duration", "10.969066ms"),
        ("pointer", "0xc0003e6000"),
        ("lsn", "0/5428038"),
        ("lsn", "1A/FF"),
        ("system", "7711189186669076972"),
        ("id", "c96171b99f7cfa68"),
        ("id", "a835c51231313c5"),
        ("size", "20 kB"),
        ("size", "1.2 MB"),
        ("version", "3.5.16"),
        ("version", "17.12-0+deb13u1"),
        ("bool", "true"),
        ("number", "17"),
        ("node", "pgha3"),
        ("address", "192.168.50.12"),
        ("state", "creating replica"),
    ],
)
def test_values_have_types(type, text):  # noqa: A002
    assert mask_values(text, TYPES, LabNames()).values == ((type, text),)


@pytest.mark.parametrize("text", ["pghalab", "deadbeef", "192.168.51.1", "10.0.0.0/8", "v3", "5s", "1/0x", "stopped"])
def test_similar_texts_are_no_values(text):
    assert mask_values(text, set(TYPES) - {"number"}, LabNames()).values == ()


@pytest.mark.parametrize(
    ("expected", "printed", "verdict"),
    [
        ("term 2 at 10:00:00", "term 2 at 11:22:33", "allowed"),
        ("term 2", "term 3", "differs"),
        ("archive_timeout: 600s", "archive_timeout: 60s", "differs"),
        ("address 192.168.50.10 here", "address 192.168.50.11 here", "differs"),
        ("pgha1 is dead", "pgha2 is dead", "differs"),
        ("target 0xc0003e6000", "target 0xc0001", "allowed"),
        ("started with pid=501", "started with pid=7", "allowed"),
        ("a   b", " a b", "same"),
        ("version 17.12", "version 17.13", "allowed"),
        ("10.0.0.1", "10.0.0.2", "missing"),
    ],
)
def test_only_some_types_may_differ(expected, printed, verdict):
    assert verdicts(beside(expected, printed))[0] == verdict


# Rules


@pytest.mark.parametrize(
    ("rules", "expected", "printed", "fits"),
    [
        (["typed number"], "term 2", "term 3", True),
        (["typed number in lines with term"], "term 2\nrow 2", "term 3\nrow 2", True),
        (["typed number in lines with term"], "term 2\nrow 2", "term 2\nrow 3", False),
        (["typed node, address"], "pgha1 at 192.168.50.10", "pgha3 at 192.168.50.12", True),
        (["typed node"], "pgha1 at 192.168.50.10", "pgha3 at 192.168.50.12", False),
        (["equal time"], "at 10:00:00", "at 10:00:01", False),
        (["free order"], "a\nb\nc 10:00:00", "c 11:00:00\na\nb", True),
        (["free order"], "a\nb", "b\nb", False),
        ([], "a\nb", "b\na", False),
        (["free more lines"], "a\nb", "a\nx\nb\ny", True),
        (["free more lines"], "a\nb", "a\nx", False),
        (["free more columns"], " a\n---\n x", " a | b | c | d\n---+---+---+---\n x | y | y | y", True),
        (["free more columns"], " a | b\n---+---\n x | y", " a | b | c\n---+---+---\n x | z | y", False),
        (["free more columns"], " a | b\n---+---\n x | y", " a | c | d\n---+---+---\n x | y | z", False),
        (["free more columns"], " a | b\n---+---\n x | y", " a\n---\n x", False),
        ([], " a\n---\n x", " a | b\n---+---\n x | y", False),
        (["free in lines with warn"], "a\nwarn: x", "a", True),
        (["free in lines with warn"], "a\nwarn: x", "warn: 1\nwarn: 2\na", True),
        (["free in lines with warn"], "a\nwarn: x", "a\nerror", False),
    ],
)
def test_rules_allow_differences(rules, expected, printed, fits):
    assert beside(expected, printed, *rules).fits is fits


def test_rules_use_the_names_of_the_lab():
    names = LabNames("rcrd", "192.168.60")
    assert beside("to 192.168.50.11 a", "to 192.168.60.12 b", "free in lines with 192.168.50.", names=names).fits
    assert beside("to pgha1", "to rcrd1", names=names).fits
    assert not beside("to pgha1", "to pgha1", names=names).fits


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        ("typed nmber", "unknown type `nmber`; known are node, address"),
        ("anything goes", "`anything goes` is not a rule"),
        ("free", "is not a rule"),
        ("free in colum State", "write `free in column HEADING` or"),
        ("typed number in row 3", "is not a rule"),
        ({"typed": "number"}, "a rule must be a line of text"),
    ],
)
def test_invalid_rule_is_reported(rule, words):
    with pytest.raises(RuleError, match=re.escape(words)):
        read_rules([rule])
    with pytest.raises(RuleError, match="more than"):
        read_rules(["typed number"] * (MAX_RULES + 1))


@pytest.mark.parametrize(
    ("rule", "words"),
    [
        ("free in column Colour", "no table has the column `Colour`"),
        ("typed number in lines with sum", "no line contains `sum`"),
        ("typed lsn in lines with Leader", "has the type `lsn`"),
        ("typed state in column State", ""),
        ("free in lines with Maintenance mode", ""),
        ("typed number in lines with Leader", ""),
    ],
)
def test_unused_rule_is_reported(rule, words):
    found = find_unused_rules(LIST, read_rules([rule]))
    assert [words in each for each in found] == ([True] if words else [])


def test_missing_rule_is_suggested():
    assert suggest_rules(beside("pgha1: term 2", "pgha2: term 3")) == ["typed node, number"]
    assert suggest_rules(
        beside(LIST, substitute(LIST, {"streaming |  1 |   0/5000060": "running   |  1 |   0/5000060"}, count=1))
    ) == ["typed state in column State"]
    assert suggest_rules(beside("one", "two")) == []


# Tables


def test_table_rows_match_in_any_order_and_width():
    rows = [line for line in STATUS.split("\n") if "pgha" in line]
    reordered = substitute(STATUS, {"\n".join(rows): "\n".join(reversed(rows))})
    comparison = beside(STATUS, substitute(reordered, {"  2 |": "  2  |", "13 |": "1300 |"}))
    assert comparison.fits
    assert {row.about for row in comparison.rows if row.verdict == "allowed"} == {f"pgha{n}:2379" for n in range(1, 6)}
    assert {each.column for row in comparison.rows for each in row.differences} == {"RAFT INDEX", "RAFT APPLIED INDEX"}


def test_another_etcd_leader_fits_but_not_none_or_two():
    other = substitute(substitute(STATUS, {" true": "false"}), {"|     false": "|      true"}, count=1)
    comparison = beside(STATUS, other)
    assert comparison.fits
    changed = [row for row in comparison.rows if row.verdict == "allowed"]
    assert [row.about for row in changed] == ["pgha1:2379", "pgha2:2379"]
    assert {row.note for row in changed} == {"another member won the election, which is fine"}
    no_leader = beside(STATUS, substitute(STATUS, {" true": "false"}))
    assert (only(no_leader).verdict, only(no_leader).note) == ("differs", "the cluster has no leader")
    assert not beside(STATUS, substitute(STATUS, {"false |      false": " true |      false"}, count=1)).fits


def test_another_patroni_leader_fits():
    leader = "| pgha1 | Leader  | running  "
    replica = "| pgha1 | Replica | streaming"
    streaming = "| pgha2 | Replica | streaming |  1 |   0/5000060 |   0 |  0/5000060 |   0 |"
    leading = "| pgha2 | Leader  | running   |  2 |             |     |            |     |"
    other = substitute(LIST, {leader: replica, streaming: leading})
    comparison = beside(LIST, other)
    assert comparison.fits
    assert [row.note for row in comparison.rows if row.verdict == "allowed"] == [
        "another node is the leader, which is fine"
    ] * 2


def test_different_state_is_explained():
    comparison = beside(LIST, substitute(LIST, {"Replica | streaming": "Replica | stopped  "}, count=1))
    assert only(comparison).verdict == "differs"
    assert only(comparison).note == "PostgreSQL on pgha2 is not running"


@pytest.mark.parametrize(
    ("expected", "printed", "note"),
    [
        ("term 2 of 9", "term 3 of 9", "`3` instead of `2`"),
        ("a=1,b=2,c=3", "a=1,c=3", "nothing instead of `b=2,`"),
        ("at 10:00:00 term 2", "at 11:00:00 term 3", "`3` instead of `2`"),
        ("a 2 at 10:00:00 b 2", "a 3 at 11:00:00 b 3", "`3 at 11:00:00 b 3` instead of `2 at 10:00:00 b 2`"),
        ("wal_keep_size: 4096", "loop_wait: 10", ""),
        ("one two three " + "x" * 200, "one two four " + "y" * 200, ""),
    ],
)
def test_different_part_of_a_line_is_named(expected, printed, note):
    row = only(beside(expected, printed))
    assert (row.verdict, row.note) == ("differs", note)


@pytest.mark.parametrize(
    ("state", "note"),
    [
        ({"etcd": "no answer"}, "pgha4 is missing: its etcd does not answer"),
        ({"etcd": "stopped"}, "pgha4 is missing: its etcd is not running"),
        ({"container": "exited"}, "pgha4 is missing: its container is exited"),
        ({}, ""),
        ({"etcd": "unknown"}, ""),
    ],
)
def test_missing_row_is_explained_by_node_state(state, note):
    without = "\n".join(line for line in STATUS.split("\n") if "pgha4" not in line)
    nodes = tuple(node(f"pgha{number}", **(state if number == 4 else {})) for number in range(1, 6))
    row = only(beside(STATUS, without, nodes=nodes))
    assert (row.verdict, row.about, row.note) == ("missing", "pgha4:2379", note)


def test_missing_node_of_a_smaller_lab_is_explained():
    expected = STEPS["names-dns"].expect
    rules = NONE
    printed = substitute(expected, {"\n192.168.50.13   pgha4\n192.168.50.14   pgha5": ""})
    nodes = tuple(node(f"pgha{number}") for number in range(1, 4))
    missing = [row for row in compare(expected, printed, rules, LabNames(), nodes).rows if row.verdict != "same"]
    assert [row.note for row in missing] == ["this lab has no node pgha4", "this lab has no node pgha5"]


def test_missing_section_is_explained():
    expected = STEPS["back-processes"].expect
    lines = expected.split("\n")
    start = lines.index("--- pgha3")
    end = lines.index("--- pgha4")
    nodes = tuple(node(f"pgha{number}", container="paused" if number == 3 else "running") for number in range(1, 6))
    comparison = beside(expected, "\n".join([*lines[:start], *lines[end:]]), nodes=nodes)
    missing = [row for row in comparison.rows if row.verdict == "missing"]
    assert [row.expected for row in missing] == lines[start:end]
    assert {row.note for row in missing} == {"pgha3 is missing: its container is paused"}


def test_different_heading_is_one_difference():
    renamed = beside(LIST, substitute(LIST, {"Replay LSN": "Applied LSN"}))
    assert not renamed.fits
    assert "differs" in verdicts(renamed)
    assert sum(row.verdict != "same" for row in renamed.rows) == 1
    assert not beside(LIST, substitute(LIST, {"pgha_patroni_cluster": "other"})).fits


def test_missing_replica_is_named_if_any_node_fits():
    step = STEPS["replication-senders"]
    lines = step.expect.split("\n")
    without = substitute("\n".join(line for line in lines if " pgha2 " not in line), {"(2 rows)": "(1 row)"})
    comparison = compare(step.expect, without, step.match, LabNames())
    assert [row.about for row in comparison.rows if row.verdict == "missing"] == ["pgha2"]
    other = substitute(step.expect, {"pgha2": "pgha1", "192.168.50.11": "192.168.50.10"})
    assert compare(step.expect, other, step.match, LabNames()).fits


def test_psql_table_has_empty_cells_and_title():
    databases = parse_lines(STEPS["replication-look-again"].expect.partition("\n\n pg_is")[0].split("\n"))
    roles = STEPS["leader-roles"].expect
    assert [line.cells[0] for line in databases if line.cells] == ["", "postgres", "foobar", "template1", "template0"]
    assert beside(roles, substitute(roles, {"      List of roles": "List of roles"})).fits
    assert only(beside(roles, substitute(roles, {"Superuser\n": "\n"}))).about == "bubba"


# Explanations of error messages


@pytest.mark.parametrize(
    ("printed", "note"),
    [
        ("Error: context deadline exceeded", "no quorum"),
        ("Failed to get the status of endpoint pgha5:2379 (context deadline exceeded)", "this member did not answer"),
        ("bash: etcdctll: command not found", "command was not found"),
        ("psql: error: connection to server at pgha2 failed: Connection refused", ""),
        ("dial tcp 127.0.0.1:2379: connect: connection refused", "service is not running"),
        ("cat: /pgha/config/etcd.yaml: No such file or directory", "the file does not exist"),
        ("mkdir: cannot create directory: Permission denied", "wrong user"),
        ("ERROR:  cannot execute CREATE DATABASE in a read-only transaction", "a replica"),
    ],
)
def test_known_error_messages_are_explained(printed, note):
    rows = beside("OK", printed).rows
    assert [row.verdict for row in rows] == ["missing", "extra"]
    assert note in rows[1].note
    assert bool(rows[1].note) == bool(note)


def test_retried_etcd_request_fits():
    log = '{"level":"warn","ts":"2026-12-19T18:31:05.1Z","logger":"etcd-client","caller":"v3/retry_interceptor.go:63",'
    log += '"msg":"retrying of unary invoker failed","target":"etcd-endpoints://0xc0003e6000/127.0.0.1:2379",'
    log += '"attempt":0,"error":"rpc error: code = Unavailable desc = etcdserver: leader changed"}'
    tried = beside("3 of 5\nOK", f"3 of 5\n{log}\nOK")
    assert tried.fits and "which is fine" in tried.rows[1].note
    assert not beside("3 of 5\nOK", f"3 of 5\n{log}\nError: etcdserver: leader changed").fits


# In one line


@pytest.mark.parametrize(
    ("expected", "printed", "words"),
    [
        ("a", "a", "as expected"),
        ("at 10:00:00", "at 10:00:01", "as expected; 1 value differs, as allowed"),
        ("at 10:00:00 11:00:00", "at 10:00:01 12:00:00", "as expected; 2 values differ, as allowed"),
        ("one two\nb", "one three\nb", "1 line differs"),
        ("a\nb", "a", "1 line is missing"),
        ("a", "a\nb\nc", "2 extra lines"),
        ("", "", "as expected"),
    ],
)
def test_summary(expected, printed, words):
    assert summarize(beside(expected, printed)) == words


# Hostile output


@pytest.mark.parametrize(
    "printed",
    [
        "x\n" * 100_000,
        "a" * 5_000_000,
        "0" * 1_000_000,
        ("1" * 999 + "\n") * 1000,
        "|" * 100_000,
        "+--+\n" * 50_000,
        " a | b\n---+---\n" * 20_000,
        ("f0" * 500 + "\n") * 1000,
        "\x1b]0;x\x07\x1b[2J" * 10_000,
        "\0id\0\n" * 5000,
        "| a |\n" * 10_000,
        "12:00:0" * 100_000,
        ": \n" * 50_000,
    ],
    ids=range(13),
)
def test_hostile_output_is_compared_quickly(printed):
    expected = "\n".join([STATUS, LIST, *(f"line {number} of it" for number in range(MAX_LINES))])
    started = time.process_time()
    comparison = compare(expected, printed, MatchRules(any_order=False), LabNames())
    assert time.process_time() - started < 2
    assert len(comparison.rows) <= 2 * MAX_LINES
    assert all(len(row.printed or "") <= MAX_LINE_CHARACTERS for row in comparison.rows)
    assert all("\x1b" not in (row.printed or "") and "\0" not in (row.printed or "") for row in comparison.rows)
    assert not comparison.fits
