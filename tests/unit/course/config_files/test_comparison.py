"""The comparison names each wrong line, and nothing that only looks different."""

import pytest
import yaml

from pghalab.course.config_files.comparison import MAX_FILE_CHARACTERS, compare
from pghalab.course.config_files.setup_scripts import render_etcd_yaml, render_patroni_yaml
from tests.support.course.wrong_lines import list_wrong_lines

FILES = {"etcd.yaml": render_etcd_yaml, "patroni.yaml": render_patroni_yaml}


@pytest.fixture
def reference(lab):
    return render_patroni_yaml(lab, lab.nodes["pgha2"])


def load(text):
    try:
        return yaml.load(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    except yaml.YAMLError:
        return None


def correct(text, differences):
    lines = text.splitlines()
    for difference in reversed(differences):
        start = difference.line - bool(difference.actual)
        assert tuple(lines[start : start + len(difference.actual)]) == difference.actual
        lines[start : start + len(difference.actual)] = difference.expected
    return "\n".join(lines)


@pytest.mark.parametrize("path", FILES)
def test_each_generated_mistake_is_one_difference_that_corrects_it(lab, path):
    right, other = (FILES[path](lab, lab.nodes[name]) for name in ("pgha2", "pgha1"))
    mistakes = list_wrong_lines(right, other)
    assert {mistake.kind for mistake in mistakes} >= {"deleted", "misspelt", "indented", "changed", "copied"}
    for mistake in mistakes:
        text = mistake.apply(right)
        differences = compare(path, text, right)
        if load(text) == load(right):
            assert differences == (), mistake
            continue
        assert [difference.expected for difference in differences] == [(mistake.right,)], mistake
        assert differences[0].key[-1].removeprefix("- ") == mistake.key[-1], mistake
        if mistake.wrong is not None:
            assert (differences[0].line, differences[0].actual) == (mistake.number, (mistake.wrong,)), mistake
        assert load(correct(text, differences)) == load(right), mistake


VARIANTS = {
    "sorted": lambda text: yaml.safe_dump(load(text)),
    "four spaces": lambda text: yaml.safe_dump(load(text), indent=4),
    "quotes": lambda text: text.replace("ttl: 30", 'ttl: "30"').replace("'on'", "on").replace("INFO", "'INFO'"),
    "comments": lambda text: "# mine\n---\n" + text.replace("\n", "  # note\n"),
    "windows": lambda text: "\ufeff" + text.replace("\n", "\r\n"),
    "one line": lambda text: text.replace("\n    checkpoint: fast", " {checkpoint: fast}"),
    "merge key": lambda text: text.replace("  nosync: false", "  <<: {nosync: no}"),
}


@pytest.mark.parametrize("variant", VARIANTS)
@pytest.mark.parametrize("wrong", ["data-dir: ", "  data_dir: ", "data_dir:", "\tdata_dir: ", 'data_dir: "'])
def test_only_the_mistake_is_found_in_a_file_that_looks_different(reference, variant, wrong):
    text = VARIANTS[variant](reference)
    assert compare("patroni.yaml", text, reference) == ()
    text = text.replace("data_dir: ", wrong)
    (difference,) = compare("patroni.yaml", text, reference)
    assert wrong in text.splitlines()[difference.line - 1]
    assert compare("patroni.yaml", correct(text, [difference]), reference) == ()


def test_several_mistakes_are_all_found(reference):
    text = reference.replace("restapi:\n", "").replace("etcd3:", "etcd:").replace("  bin_dir", "   bin_dir")
    text = text.replace("name: pgha2", "name: pgha1").replace("  nosync", " nosync") + "watchdog:\n  mode: required\n"
    differences = compare("patroni.yaml", text, reference)
    assert [one.key[-1] for one in differences] == ["name", "restapi", "etcd3", "bin_dir", "nosync", "watchdog"]
    assert load(correct(text, differences)) == load(reference)


@pytest.mark.parametrize("text", ["", "words", "- a\n- [b]", "\0", "a: &a [*a]", "[" * 30, "a: b\x85c: |\n d"])
def test_any_other_content_differs(reference, text):
    assert compare("patroni.yaml", text, reference)


def test_large_file_and_broken_reference_are_not_compared(reference):
    assert compare("patroni.yaml", "a: b\n" * MAX_FILE_CHARACTERS, reference) == ()
    assert compare("patroni.yaml", reference, "a: [") == ()


@pytest.mark.parametrize(
    ("actual", "reference", "differs"),
    [
        ("tags: {nofailover: 'false'}", "tags: {nofailover: false}", True),
        ("tags: {nofailover: no}", "tags: {nofailover: false}", False),
        ("password: 012345", "password: '012345'", True),
        ("password: 12345", "password: '12345'", False),
        ("ttl: !!bool x", "ttl: 30", True),
    ],
)
def test_quotes_count_where_they_change_the_value(actual, reference, differs):
    assert bool(compare("patroni.yaml", actual, reference)) is differs
