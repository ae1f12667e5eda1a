"""A near spelling of the lesson's word is pointed at, and nothing else is."""

import pytest

from pghalab.course.command_lines import split_commands
from pghalab.course.diagnostics.typos import MAX_SHOWN_CHARACTERS, find_typo, find_uncorrected_typo
from tests.support.course.shipped import shipped_course

SETTING = "patronictl edit-config --pg max_connections=150 --force"
RESTART = "patronictl restart pgha_patroni_cluster pgha2 --force"


def test_marks_stand_below_the_word():
    typo = find_typo("patronictl edit-config -p max_conections=150 --force", SETTING)
    assert typo.to_diagnosis("pgha1").advice.splitlines() == [
        "  patronictl edit-config -p max_conections=150 --force",
        "                            ^^^^^^^^^^^^^^ the lesson has max_connections",
    ]


def test_long_line_is_cut_around_the_word():
    command = f"psql {'-X ' * 40}-c checkpoint {'-q ' * 40}"
    line, marks = find_typo(command.replace("checkpoint", "chekpoint"), command).to_diagnosis("pgha1").evidence
    assert line[marks.index("^") : marks.rindex("^") + 1] == "chekpoint"
    assert len(line) <= MAX_SHOWN_CHARACTERS + 2


@pytest.mark.parametrize(
    ("command", "right", "wrong"),
    [
        ("killall -9 patroni postgres", "killall", "kilall"),
        ("patronictl edit-config -s synchronous_mode=true", "synchronous_mode", "syncronous_mode"),
        (RESTART, "pgha_patroni_cluster", "pgha-patroni-cluster"),
        (RESTART, "pgha2", "pgah2"),
        (RESTART, "--force", "-force"),
        ("etcdctl get /pgha/pgha_patroni_cluster/leader", "leader", "leeder"),
        ("patronictl edit-config --pg shared_buffers=160MB", "160MB", "160mb"),
        ("cat > file <<END\n  option httpchk\nEND", "httpchk", "httpckh"),
        ("sudo systemctl start patroni", "sudo", "sduo"),
        ("psql -U postgres -c 'select 1'", "postgres", "Postgres"),
    ],
)
def test_misspelt_word_is_found(command, right, wrong):
    typo = find_typo(command.replace(right, wrong), command)
    assert (typo.word, typo.expected) == (wrong, right)


@pytest.mark.parametrize(
    ("typed", "command"),
    [
        (RESTART.replace("pgha2", "pgha3"), RESTART),
        (SETTING.replace("150", "15"), SETTING),
        (SETTING.replace("max_connections=150", "max_connection=null"), SETTING),
        (SETTING.replace("--pg", "-s"), SETTING),
        ("grep max_connection postgresql.conf", SETTING),
        ("kill -9 123", "pkill -9 patroni"),
        ("sudo systemctl restart patroni", "sudo systemctl start patroni"),
        ('psql -c "SELECT 1"', 'psql -c "select 1"'),
        ("psql <<END\nSELECT 1;\nEND", "psql <<END\nselect 1;\nEND"),
        ("psql -tAc 'select 1'", "psql -Atc 'select 1'"),
        ("", SETTING),
        ("ls", ""),
    ],
)
def test_other_node_number_or_way_is_no_typo(typed, command):
    assert find_typo(typed, command) is None


def test_typo_counts_until_its_line_is_typed_again():
    command = "chmod 600 users.txt\npgbouncer -d pgbouncer.ini"
    typed = ["chmod 600 user.txt", "pgbouncer -d pgbouncer.ini"]
    assert find_uncorrected_typo(typed, command)[0] == 0
    assert find_uncorrected_typo([*typed, "chmod 600 users.txt"], command) is None


def test_typo_is_found_if_the_right_word_also_stands_elsewhere():
    command = "nohup etcd > /var/log/etcd/etcd.log &"
    mistake = command.replace("/log/", "/logs/")
    assert find_uncorrected_typo([mistake, mistake], command)[1].word == "logs"
    assert find_uncorrected_typo([mistake, command], command) is None


def test_removing_the_result_of_a_typo_is_no_new_one():
    command = 'psql -c "create database foobar"'
    mistake = command.replace("foobar", "fobar")
    removal = mistake.replace("create", "drop")
    assert find_uncorrected_typo([mistake, removal], command)[0] == 0
    assert find_uncorrected_typo([mistake, command, removal], command) is None


def test_no_line_of_a_lesson_is_a_typo():
    for step in shipped_course().steps:
        command = step.kind.target.command
        assert find_uncorrected_typo(split_commands(command), command) is None, step.id
