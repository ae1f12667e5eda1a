"""Secrets are removed in every notation and from split streams; other text stays."""

from __future__ import annotations

import random
import time

import pytest

from pghalab.redact import (
    MARK,
    MAX_LINE_CHARACTERS,
    MAX_SECRET_CHARACTERS,
    OVERLAP_CHARACTERS,
    Secrets,
    StreamRedactor,
    list_secrets,
)
from tests.support.course.shipped import shipped_course
from tests.support.paths import ROOT

SCRIPTS = ROOT / "pghalab" / "image" / "rootfs"
OWN = "Tr0ub4dor&3"
ODD = "o'b:r\\ien"
BEGIN = "-----BEGIN OPENSSH PRIVATE KEY-----"
END = "-----END OPENSSH PRIVATE KEY-----"
_KEY = f"{BEGIN}\nb3BlbnNzaC1rZXktdjEAAAAABG5vbmU\nAAAABG5vbmUAAAAA==\n{END}"


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("PGPASSWORD=hunter2 psql -h x", "PGPASSWORD=(removed) psql -h x"),
        ('PGPASSWORD="a b" psql; ls', 'PGPASSWORD="(removed)" psql; ls'),
        ("PGPASSWORD=abc; ls", "PGPASSWORD=(removed); ls"),
        ("export PATRONI_SUPERUSER_PASSWORD=$ecret", "export PATRONI_SUPERUSER_PASSWORD=(removed)"),
        ("psql 'host=a password=hunter2 user=b'", "psql 'host=a password=(removed) user=b'"),
        (r"password = 'it\'s' host=a", "password = '(removed)' host=a"),
        ("psql postgresql://bob:hunter2@pgha1:5432/db", "psql postgresql://bob:(removed)@pgha1:5432/db"),
        ("etcd http://root:p@ss@pgha1:2379/x", "etcd http://root:(removed)@pgha1:2379/x"),
        ("https://h/?password=a&sslmode=require", "https://h/?password=(removed)&sslmode=require"),
        ("http://127.0.0.1:8000/?token=Zm9vYmFyYmF6", "http://127.0.0.1:8000/?token=(removed)"),
        ("      password: hunter2", "      password: (removed)"),
        ("  password: 'it''s'", "  password: '(removed)'"),
        ('{"user": "a", "password": "a b"}', '{"user": "a", "password": "(removed)"}'),
        ("psql --password hunter2 db", "psql --password (removed) db"),
        ("etcdctl --user root:hunter2 get x", "etcdctl --user root:(removed) get x"),
        ("curl -u postgres:hunter2 http://x", "curl -u postgres:(removed) http://x"),
        ("alter role shop password 'abc' login;", "alter role shop password '(removed)' login;"),
        ("alter role shop password 'never ended", "alter role shop password (removed)"),
        ("bob | SCRAM-SHA-256$4096:c2FsdA==$a2V5:c2Vy | t", "bob | SCRAM-SHA-256(removed) | t"),
        (f"bob | md5{'0a' * 16} | t", "bob | md5(removed) | t"),
        ("*:*:*:postgres:hunter2", "*:*:*:postgres:(removed)"),
        (r"localhost:5432:db:bob:x\:y", "localhost:5432:db:bob:(removed)"),
        ("echo '*:*:*:bob:hunter2' >> ~/.pgpass", "echo '*:*:*:bob:(removed)' >> ~/.pgpass"),
        ("Authorization: Bearer abc123456", "Authorization: Bearer (removed)"),
        ("Authorization: Basic cG9zdGdyZXM6aHVudGVy", "Authorization: Basic (removed)"),
        (f"it says {OWN} here", "it says (removed) here"),
        ("quoted: o''b:r\\ien o%27b%3Ar%5Cien o'b\\:r\\\\ien", "quoted: (removed) (removed) (removed)"),
        ("pass\x1b[31mword=hun\x1b[0mter2 x", "pass\x1b[31mword=(removed) x"),
        (f"x {OWN[:4]}\x1b[K{OWN[4:]} y", "x (removed) y"),
        (_KEY, f"{BEGIN}\n(removed)\n(removed)\n{END}"),
        (f"{BEGIN}\\nMIIE\\n{END}", f"{BEGIN}(removed){END}"),
        (f"{BEGIN}\nMIIEvQ\n\nno key any more", f"{BEGIN}\n(removed)\n\nno key any more"),
        ("MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7VJTUt9Us8cKj", MARK),
    ],
)  # fmt: skip
def test_secret_is_removed(text, told):
    secrets = Secrets([OWN, ODD])
    assert secrets.redact(text) == told
    assert secrets.redact(told) == told


@pytest.mark.parametrize(
    "text",
    [
        "initial-cluster-token: pgha-token",
        "ETCD_INITIAL_CLUSTER_TOKEN=pgha-token",
        '{"auth-token":"simple","initial-cluster-token":"pgha-token"}',
        "password_encryption: scram-sha-256",
        "host all all 127.0.0.1/32 scram-sha-256",
        "Password for user postgres: ",
        'FATAL:  password authentication failed for user "postgres"',
        "pgpass: /var/lib/postgresql/patroni.pgpass",
        "password: (not shown)",
        "create role shop login password '...'",
        "alter role bubba password :'password';",
        "PGPASSWORD=$PGHALAB_PASSWORD psql",
        "docker run -u 1000:1000 x",
        "sudo -u postgres psql",
        "http://pgha1:2379,http://pgha2:2379",
        "link/ether 02:42:c0:a8:32:0a",
        "key: /service/pgha/leader",
        "the leader key in etcd = the truth",
        "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
    ],
)
def test_other_text_stays(text):
    assert Secrets([OWN, "postgres"]).redact(text) == text


def test_course_has_no_secret():
    secrets = Secrets(["postgres", "bubba", OWN])
    for step in shipped_course().steps:
        for text in (step.expect, step.kind.target.command):
            assert secrets.redact(text) == text, step.id
    for file in SCRIPTS.glob("*.sh"):
        assert secrets.redact(file.read_text()) == file.read_text(), file


def test_common_word_is_a_secret_only_in_context():
    secrets = Secrets(["postgres"])
    assert secrets.redact("su - postgres; psql -U postgres") == "su - postgres; psql -U postgres"
    assert secrets.redact("PGPASSWORD=postgres psql -U postgres") == "PGPASSWORD=(removed) psql -U postgres"
    assert Secrets(["ab1"]).redact("ab1ab1") == "ab1ab1"
    assert Secrets(["lab1"]).redact("lab10 lab1") == "lab10 (removed)"


def test_stream_is_redacted_like_the_whole_text():
    text = (
        f"one\nPGPASSWORD=hunter2 psql\r\n  password: 'it''s'\r{OWN}\n{_KEY}\n"
        f"a\x1b[31mb {OWN[:3]}\x1b[0m{OWN[3:]}\n*:*:*:postgres:x\npostgres://a:{OWN}@h"
    )
    secrets = Secrets([OWN])
    whole = secrets.redact(text)
    assert OWN not in whole and "hunter2" not in whole and "b3Blbn" not in whole
    for seed in range(30):
        random.seed(seed)
        stream = StreamRedactor(secrets)
        told = []
        at = 0
        while at < len(text):
            size = random.choice((1, 2, 3, 7, 50))
            told.append(stream.feed(text[at : at + size]))
            at += size
        assert "".join([*told, stream.close()]) == whole, seed


@pytest.mark.parametrize("before", [0, MAX_LINE_CHARACTERS - 5, 3 * MAX_LINE_CHARACTERS])
@pytest.mark.parametrize("secret", ["password=hunter2", f"x={OWN}"])
def test_long_line_is_redacted_in_parts(before, secret):
    stream = StreamRedactor(Secrets([OWN]))
    line = "." * before + f" {secret} " + "." * 4 * MAX_LINE_CHARACTERS
    told = ""
    held = 0
    for at in range(0, len(line), 997):
        told += stream.feed(line[at : at + 997])
        held = max(held, min(len(line), at + 997) - len(told))
    assert held <= MAX_LINE_CHARACTERS + OVERLAP_CHARACTERS + 997
    assert told + stream.close() == line.replace("hunter2", MARK).replace(OWN, MARK)


def test_endless_secret_is_removed():
    stream = StreamRedactor(Secrets())
    told = stream.feed("password=") + "".join(stream.feed("x" * 1000) for _ in range(3 * MAX_SECRET_CHARACTERS // 1000))
    assert told == "password=(removed)"
    assert stream.feed("xx yy\n") == " yy\n"


def test_json_values_are_redacted():
    value = {"command": f"echo {OWN}", "n": 1, "list": [None, True, f"PGPASSWORD={OWN}"], "in": {"a": "password=x"}}
    assert Secrets([OWN]).redact_json(value) == {
        "command": "echo (removed)",
        "n": 1,
        "list": [None, True, "PGPASSWORD=(removed)"],
        "in": {"a": "password=(removed)"},
    }


def test_spans_of_secrets():
    text = f"a\nPGPASSWORD={OWN} x\n\x1b[1m{OWN}\x1b[0m"
    assert [text[start:end] for start, end in Secrets([OWN]).spans(text)] == [OWN, OWN]


@pytest.mark.parametrize(
    "piece",
    ["password='", "://", "-----BEGIN ", "\x1b[31m", "a:5432:", "eyJaaaaaaaaaa.", "password=\\", "\n"],
)
def test_time_is_linear(piece):
    text = piece * (400_000 // len(piece))
    secrets = Secrets([OWN, ODD])
    began = time.process_time()
    secrets.redact(text)
    stream = StreamRedactor(secrets)
    for at in range(0, len(text), 4096):
        stream.feed(text[at : at + 4096])
    stream.close()
    # It takes about a second. Quadratic time would be minutes.
    assert time.process_time() - began < 30


def test_placeholder_of_a_generated_file_is_no_secret():
    accounts = {"replication": {"password": "#FIXME"}, "superuser": {"password": "hunter2-x"}}
    secrets = Secrets(list_secrets({"scope": "#FIXME", "authentication": accounts}))
    assert secrets.redact("scope is #FIXME, not hunter2-x") == "scope is #FIXME, not (removed)"
