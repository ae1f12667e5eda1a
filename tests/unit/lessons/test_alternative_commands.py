"""The output checks of the lessons accept other commands that answer the step, and refuse those that do not."""

import pytest

from pghalab.course.captured_values import fill_params
from pghalab.course.checks.output import is_printed
from pghalab.course.output_diff.compare import compare_step, describe_differences
from pghalab.course.templating import LabNames
from tests.support.course.shipped import shipped_course

MEMBERS = "| pgha2  | pgha2 | Leader  | running   |  2 |\n| pgha4  | pgha4 | Replica | streaming |  2 |\n"
MEMBER_KEY = "/pgha/pgha_patroni_cluster/members/pgha1\n"
READ_ONLY = 'connection to server at "pgha3" (192.168.50.12), port 5432 failed: session is read-only\n'
REFUSED = "ERROR:  cannot execute INSERT in a read-only transaction"
NO_SPACE = 'ERROR:  could not extend file "base/5/16418": No space left on device\n'
SOCKET = "ESTAB 0      43     192.168.50.13:57788 192.168.50.11:"
ENDED = " application_name | pg_terminate_backend\n------------------+----------------------\n pgha3            | t\n"
THIRD_ROW = ENDED + " pgha2 | t\n       | f\n(3 rows)\n\nWARNING:  PID 2363 is not a PostgreSQL backend process"

RIGHT = [
    ("etcd-write", "OK\ncolour\nblue"),
    ("replication-look", "postgres|t\ntemplate0|t\n" + REFUSED),
    ("replication-look-again", " foobar | UTF8\n template0 | UTF8\n in_hot_standby\n----\n on"),
    ("replication-senders", "replicator|pgha2|streaming\nreplicator|pgha3|streaming"),
    ("failover-list", 'pgha2\n[{"Member": "pgha2", "Role": "Leader", "State": "running"}]'),
    ("answers-reconnect", THIRD_ROW),
    ("inherited-list", '[{"Cluster": "billing", "Role": "Leader"}, {"Tags": {"nofailover": true}}]'),
    ("inherited-etcd", "| http://10.0.0.10:2379 |   true | 2.3ms |       |\n" * 5),
    ("sites-compare", "f|719\nf|2073"),
    ("sites-compare", " f\n(1 row)\n\n pg_is_in_recovery \n-------------------\n f\n(1 row)"),
    ("sites-positions", " 10.0.0.10 | t   | 0/B0000A0\n(1 row)\n\n 10.0.0.14 | t   | 0/B0000A0\n(1 row)"),
    ("lost-all-check", "P00  ERROR: [068]: archive_command '/bin/true' must contain pgbackrest"),
    ("why-history", '[[1, 83886240, "no recovery target specified", "2026-12-26T10:41:20+00:00", "pgha2"]]'),
    ("subscribers-copy", "shop|t|f"),
    ("subscribers-copy", "slot_name | shop\ntemporary | f\nactive    | f\nsynced    | t"),
    ("answers-no-space", NO_SPACE + '{"state": "running", "role": "primary"}'),
    ("answers-no-space", NO_SPACE + MEMBERS),
    ("servers-list", " count \n-------\n  1000\n(1 row)\n" + MEMBERS),
    ("servers-clients", "pgha4\n" + READ_ONLY),
    ("servers-clients", READ_ONLY + 'You are connected to database "postgres" as user "postgres" on host "pgha4"'),
    ("servers-left", " pgha4     |        | physical  |        |          | f         | f\n" + MEMBER_KEY),
    ("hang-ask", "pgha1:5432 - no response\n" + MEMBERS),
    ("hang-tree", "postgres postgres [local] COPY\nINFO: updated leader lock during switchover: demote"),
    ("lag-stages", " application_name | sent_lsn  | flush_lsn | replay_lsn\n(2 rows)"),
    ("lag-stages", "-[ RECORD 1 ]--\nreplay_lsn | 0/5000060\n-[ RECORD 2 ]--\nreplay_lsn | 0/5000000"),
    ("lag-startup", "wait_event_type  | Lock\nwait_event       | relation"),
    ("lag-measure", " search    | test_decoding | logical   |      5 | postgres | f         | f"),
    ("lag-checkpoint", "CHECKPOINT\n wal_status \n------------\n lost"),
    ("app-sockets", SOCKET + '5432 users:(("python3",pid=812,fd=3)) timer:(on,51sec,8)'),
    ("app-sockets", SOCKET + "postgresql timer:(on,51sec,8)"),
]
WRONG = [
    ("etcd-write", "OK\n"),
    ("leader-roles", "    - host all bubba 192.168.50.0/24 md5\n  username: postgres\n  username: replicator"),
    ("hba-rules-before", "    - host all bubba,replicator 192.168.50.0/24 md5"),
    ("replication-look", " postgres\n template0\n pg_is_in_recovery\n----\n f\n" + REFUSED),
    ("replication-look-again", " 5 | postgres | f | t\n 6 | foobar | f | t\n 4 | template0 | t | f"),
    ("replication-senders", MEMBERS + "| pgha3  | pgha3 | Replica | streaming |  2 |"),
    ("answers-reconnect", ENDED + "(1 row)"),
    ("inherited-etcd", "http://10.0.0.10:2379 is healthy\n" * 4 + "http://10.0.0.14:2379 is unhealthy"),
    ("sites-compare", "f|719\nt|2073"),
    ("sites-positions", " 10.0.0.10 | t   | 0/B0000A0\n(1 row)\n\n 10.0.0.14 | t   | 0/B0000A\n(1 row)"),
    ("sites-positions", "10.0.0.14|f|0/B0000A0\n10.0.0.10|t|0/B0000A0"),
    ("sites-positions", "10.0.0.14|t|0/B0000A0\n10.0.0.14|t|0/B0000A0"),
    ("sites-positions", "10.0.0.10|t|0/B0000A0\n10.0.0.11|t|0/B0000A0"),
    ("why-logs", "INFO: promoted self to leader by acquiring session lock\nWARNING: Request failed to pgha2: GET"),
    ("lost-all-check", "/bin/true\nP00  ERROR: [037]: check command requires option: pg1-path"),
    ("subscribers-copy", "slot_name | shop\ntemporary | t\nsynced    | t"),
    ("answers-delayed-drop", "postgres=# DROP TABLE invoices;\nERROR:  cannot execute DROP TABLE in a read-only"),
    ("servers-left", MEMBER_KEY + "| 29111f285fc78706 | started | pgha4 | http://192.168.50.13:2380 |"),
    ("hang-ask", MEMBERS + "/tmp:5432 - no response"),
    ("rewind-log", "grep: /var/log/patroni.log: No such file or directory"),
    ("lag-stages", " state | application_name | to_send | to_write | to_replay\n(0 rows)"),
    ("lag-measure", "ignore_slots:\n- name: search"),
]


def passes(step_id, printed):
    checks = [check for check in shipped_course().step(step_id).checks if check.name == "output"]
    assert checks
    values = {"hanging_leader": "pgha1", "former_leader": "pgha1"}
    return all(is_printed(fill_params(check.params, values), printed) for check in checks)


@pytest.mark.parametrize(("step_id", "printed"), RIGHT)
def test_other_form_of_the_answer_passes(step_id, printed):
    assert passes(step_id, printed)


@pytest.mark.parametrize(("step_id", "printed"), WRONG)
def test_output_without_the_answer_fails(step_id, printed):
    assert not passes(step_id, printed)


@pytest.mark.parametrize("step_id", sorted({step_id for step_id, _ in RIGHT + WRONG}))
def test_output_of_the_lesson_passes(step_id):
    assert passes(step_id, shipped_course().step(step_id).expect)


def list_differences(step_id, printed):
    return describe_differences(compare_step(shipped_course().step(step_id), printed, LabNames()))


def test_third_connection_for_replication_is_no_difference():
    assert list_differences("answers-reconnect", THIRD_ROW) == []


def test_new_leader_may_have_the_address_of_the_examples_old_one():
    printed = shipped_course().step("two-compare").expect.replace("50.10", "50.11").replace("50.12", "50.10")
    assert list_differences("two-compare", printed) == []
