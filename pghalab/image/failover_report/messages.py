"""Classify the relevant log messages of Patroni 2.1 to 4.1, PostgreSQL, etcd and the operating system."""

import re
from functools import lru_cache
from typing import NamedTuple, Optional, Tuple

PATRONI = "Patroni"
POSTGRES = "PostgreSQL"
ETCD = "etcd"
SYSTEM = "system"


class Rule(NamedTuple):
    """A regular expression for one kind of log message, and the text that the report prints for it.

    `pattern` is matched against the message in lower case. Its first group fills `{detail}` in `meaning`.
    """

    kind: str
    pattern: str
    meaning: str = ""


# The reasons in Patroni's ha.py for which a leader stops accepting writes.
REASONS = (
    Rule("requested", r"(switchover|manual failover): demot", "stepped down on request"),
    Rule("offline", r"demot\w+ self because dcs is not accessible", "went read-only: no answer from {store}"),
    Rule("unrenewed", r"failed to update leader lock(?! in)", "could not renew the leader key"),
    Rule("unrenewed", r"because failed to update leader lock", "gave up: the leader key was not renewed"),
    Rule("unrenewed", r"after failing to update leader lock", "stayed primary without the key, because it is paused"),
    Rule("lost", r"demot\w+ self because i do not have the lock", "stopped PostgreSQL: it had lost the leader key"),
    Rule("lost", r"demot\w+ self after trying and failing to obtain", "stopped PostgreSQL: it had lost the leader key"),
    Rule("lost", r"demot\w+ self because i am not the healthiest", "stopped PostgreSQL: it had lost the leader key"),
    Rule("lost", r"lost (?:lock while starting up|leader lock during|leader before promote)", "lost the leader key"),
    Rule("lost", r"while starting up because leader key was lost", "lost the leader key"),
    Rule("lost", r"demoting (?:master|primary) during ", "lost the leader key"),
    Rule("nofailover", r"demoting self because i am not allowed to become", "stepped down: it may not be the leader"),
    Rule("standby", r"cannot be a real \w+ in (?:a )?standby cluster", "stepped down: this is a standby cluster"),
    Rule("standby", r"demoting to a standby cluster", "stepped down: this is a standby cluster"),
    Rule("watchdog", r"self because watchdog could not be activated", "gave up: the watchdog does not work"),
    Rule("pre_promote", r"because the pre-promote script failed", "gave up: the pre_promote script failed"),
    Rule("data", r"voluntarily as data dir (empty|not accessible)", "gave the key back: data directory {detail}"),
    Rule("system_id", r"voluntarily due to the system id mismatch", "gave the key back: wrong system ID"),
    Rule("not_primary", r"removed leader lock because postgres is not running as", "gave the key back: not a primary"),
    Rule("paused", r"removed leader lock because postgres is not running", "gave the key back: PostgreSQL is down"),
    Rule("failed", r"crashed\. failing over|to fail over after a crash", "gave up: PostgreSQL had crashed"),
    Rule("failed", r"after trying and failing to start postgres", "gave the key back: PostgreSQL does not start"),
    Rule("slow_start", r"(?:startup|crash recovery) is taking too long", "gave up: PostgreSQL starts too slowly"),
    Rule("slow_start", r"because of startup timeout", "gave up: PostgreSQL starts too slowly"),
    Rule("slow_start", r"start has timed out, but continuing", "waited for PostgreSQL: no replica can take over"),
    Rule("restarting", r"starting primary after failure|as readonly because i had", "started PostgreSQL again"),
    Rule("restarting", r"lock during doing crash recovery", "ran the crash recovery of PostgreSQL"),
    Rule("restarting", r"lock during restarting after failure", "started PostgreSQL again"),
    Rule("restart", r"updated leader lock during (?:scheduled )?restart\b", "restarted PostgreSQL on request"),
    Rule("session", r"leader but not owner of the session", "removed its own leader key, left by an earlier session"),
    # These do not say why. They count only if no line above does.
    Rule("demoted", r"demoting self \(([\w-]+)\)", "began to step down ({detail})"),
    Rule("demoted", r"starting after demotion", "started as a standby after a demotion"),
    Rule("demoted", r"leader key released", "gave the leader key back"),
)
_PATRONI = (
    Rule("leads", r"i am .{0,99}the (?:standby )?leader with the lock", "was still the leader"),
    Rule("leads", r"as a leader because failsafe mode is enabled", "stayed the leader in failsafe mode"),
    Rule("follows", r"and following a (?:standby )?leader \(([^)]+)\)"),
    Rule("follows", r"i am a secondary and i am following"),
    Rule("vacant", r"lock owner: none;", "found no leader key"),
    Rule("owner", r"lock owner: ([^;\s]+);"),
    *REASONS,
    Rule("promoted", r"promoted self to (?:a standby )?leader by acquiring", "BECAME THE LEADER"),
    Rule("promoted", r"acquired session lock as a leader", "BECAME THE LEADER"),
    Rule("returned", r"leader because i had the session lock", "LEADS AGAIN"),
    Rule("promoting", r"updated leader lock during promote", "had the key, but was still being promoted"),
    Rule("unclean", r"doing crash recovery in a single user mode", "began the crash recovery of a former primary"),
    Rule("bootstrap", r"initialized a new cluster|bootstrap a new|leader to bootstrap"),
    Rule("vacant", r"following new leader after trying and failing", "lost the race for the leader key"),
    Rule("vacant", r"continue to run as \w+ without lock", "stayed primary without the key, because it is paused"),
    Rule("unfit", r"my wal position exceeds maximum replication lag", "may not lead: it lags too far behind"),
    Rule("unfit", r"my timeline \d+ is behind", "may not lead: its timeline is behind"),
    Rule("unfit", r"wal position of (\S+) is ahead of my", "may not lead: {detail} has received more WAL"),
    Rule("unfit", r"primary \((\S+)\) is still alive", "may not lead: {detail} still runs as a primary"),
    Rule("unfit", r"because i am not allowed to promote", "may not lead: it has the tag nofailover"),
    Rule("unfit", r"watchdog device is not usable", "may not lead: its watchdog does not work"),
    Rule("unfit", r"not healthy enough for leader race", "may not lead: its PostgreSQL is not ready"),
    Rule("unfit", r"pause: no action\. i am \([^)]+\)$", "may not lead: Patroni is paused"),
    Rule("declined", r"following a different leader because", "did not take the key"),
    Rule("chosen", r"cleaning up failover key after acquiring", "was chosen by a switchover or manual failover"),
    Rule("down", r"postgresql is not running|pause: postgres is not running", "found PostgreSQL stopped"),
    Rule("down", r"failed to start postgres", "could not start PostgreSQL"),
    Rule("no_space", r"\[errno 28\] no space left on device", "could not write a file: a disk is full"),
    Rule("stalled", r"querycanceled\w*: .* statement timeout", "PostgreSQL did not answer Patroni's query in time"),
    Rule("refused", r"request failed to ([^\s:]+).*connection refused",
         "{detail}: the machine answers, Patroni does not"),
    Rule("hanging", r"request failed to ([^\s:]+).*read ?timed? ?out",
         "{detail}: accepts connections, but does not answer"),
    Rule("silent", r"request failed to ([^\s:]+).*(?:connect ?timeout|no route to host|is unreachable)",
         "{detail}: the machine does not answer"),
    Rule("no_status", r"request failed to ([^\s:]+)", "{detail}: no status from its Patroni"),
    Rule("conflict", r"concurrent update of", "{store} refused the update: the key had been changed"),
    Rule("denied", r"(certificate.verify.failed|certificate.(?:has.)?expired|authentication failed, invalid user|"
         r"etcdserver: (?:permission denied|invalid auth token)|database space exceeded|acl not found|"
         r"reason: (?:unauthorized|forbidden)|(?<=^error: )permission denied)",
         "was refused by {store}: {detail}"),
    Rule("electing", r"not a primary lessor|etcdserver: (?:no leader|leader changed)|no cluster leader",
         "{store} had no leader"),
    Rule("store_error", r"(etcdserver: (?:request timed out|too many requests)|raft internal error|"
         r"rpc error making call)",
         "{store} answered with an error: {detail}"),
    Rule("expired", r"requested lease not found|invalid session", "its session in {store} had expired"),
    Rule("unreachable", r"error communicating with dcs|dcs is not accessible", "cannot reach {store}"),
    Rule("unreachable", r"no more machines in the cluster|is not responding properly", "cannot reach {store}"),
    Rule("unreachable", r"no more api server nodes", "cannot reach {store}"),
    Rule("tried", r"request to server (\S+) failed", "a request to {store} failed"),
    Rule("tried", r"failed to get (?:list of machines|\"kubernetes\" endpoint) from", "a request to {store} failed"),
    # Patroni retries its queries to PostgreSQL with the same words.
    Rule("tried", r"retry got exception(?!: '?(?:connection problems|cluster is being restarted))",
         "a request to {store} failed"),
    Rule("tried", r"connection dropped|zookeeper connection lost|error: get_cluster", "a request to {store} failed"),
    Rule("tried", r"unexpected error from kubernetes api|error: refresh_(?:session|lease)",
         "a request to {store} failed"),
    # Patroni recovers from these errors at once.
    Rule("other", r"error: (?:invalid auth token|watchprefix failed)"),
    Rule("overdue", r"loop time exceeded"),
    Rule("started", r"no postgresql configuration items changed", "Patroni started, or read its settings"),
    Rule("spawned", r"postmaster pid="),
    Rule("position", r"local timeline=\d+ lsn=([0-9a-f]+/[0-9a-f]+)"),
    Rule("rewound", r"running pg_rewind from (?!dbname)(\S+)", "pg_rewind copies {detail}"),
    Rule("diverged", r"servers diverged at wal location ([0-9a-f]+/[0-9a-f]+)"),
)  # fmt: skip
_POSTGRES = (
    Rule("full", r"(?:pani[ck]|fatal): .*(?:no space left on device|kein speicherplatz mehr)", "the disk is full"),
    Rule("crash", r"pani[ck]: +(.{1,120})", "PostgreSQL gave up: {detail}"),
    Rule("crash", r"(?<=\) was )(terminated by signal \d+[\w: ]*)", "a process of PostgreSQL was {detail}"),
    Rule("crash", r"due to (unexpected postmaster exit)", "the main process of PostgreSQL had ended"),
    Rule("fatal", r"fatal: +((?:could not (?:access|open|load|create|map|write|bind|locate)|configuration file|"
         r"data directory|lock file|invalid value).{0,120})", "PostgreSQL failed: {detail}"),
    Rule("shutdown", r"received (?:fast|smart) shutdown request", "PostgreSQL received a request to stop"),
    Rule("booting", r"database system was (?:shut down|interrupted)"),
    Rule("timeline", r"selected new timeline id"),
    Rule("ready", r"database system is ready to accept connections"),
)  # fmt: skip
_ETCD = (
    Rule("minority", r"quorum is not active", "this etcd member lost the majority"),
    Rule("election", r"lost leader \w+ at term", "etcd began an election"),
    Rule("slow", r"slow fdatasync|sync duration of|failed to send out heartbeat on time",
         "etcd is slow: disk or processor"),
    Rule("lonely", r"peer (?:\w+ )?became inactive", "lost another etcd member"),
)  # fmt: skip
_UNIT = r"(?:[\w.-]*\.)?patroni(?:@[\w.-]+)?\.service"
_SYSTEM = (
    Rule("ordered", rf"stopping (?:{_UNIT}|patroni\.*$|runners to orchestrate a high-av)",
         "systemd began to stop Patroni"),
    Rule("killed", _UNIT + r": main process exited, code=(?:killed|dumped), status=(\S+)",
         "Patroni was killed: {detail}"),
    Rule("memory", r"out of memory: kill(?:ed)? process \d+ \((postgres|postmaster|patroni)\)",
         "out of memory: the kernel killed {detail}"),
    Rule("booted", r"kernel: .{0,20}linux version", "the machine started"),
)  # fmt: skip
_SIGNS = [
    (program, sign, re.compile(sign.pattern))
    for program, signs in ((PATRONI, _PATRONI), (POSTGRES, _POSTGRES), (ETCD, _ETCD), (SYSTEM, _SYSTEM))
    for sign in signs
]
REASON_KINDS = frozenset(sign.kind for sign in REASONS)
ROUTINE_KINDS = frozenset(("leads", "follows", "owner", "other"))
VACANT_KINDS = ("vacant", "unfit", "declined")
REPEATING_KINDS = ROUTINE_KINDS.union(
    (*VACANT_KINDS, "down", "tried", "overdue", "position", "refused", "hanging", "silent", "no_status"),
    ("slow", "lonely", "promoting", "unclean", "no_space", "stalled", "error"),
)
"""The kinds of messages that can repeat for days, and so fill a log."""
OTHER = Rule("other", "")
"""Any other line of Patroni. It shows that Patroni was running."""
UNKNOWN_ERROR = Rule("error", "")

TRIGGERS = (
    b"emot", b"romot", b"session lock", b"leader key", b"Leader key", b"leader lock", b"r: None", b"healthiest",
    b"DCS", b"No more ", b"is not running", b"crash", b"after failure", b"start has", b"startup timeout",
    b"standby cluster", b"pid=", b"leader node", b"Stopping ", b"[Errno 28]",
)  # fmt: skip
"""Substrings for a fast prefilter. Each outage leaves one of them in Patroni's log, or changes the leader."""

_PROGRAMS = (
    (PATRONI, re.compile(r"^INFO:  std(?:out|err)=")),
    (POSTGRES, re.compile(r"\b[A-ZА-Я]{3,14}:  \S|\b(?:LOG|FATAL|PANIC|DETAIL|HINT): ")),
    (SYSTEM, re.compile(r"^(?:systemd|kernel): ")),
    (PATRONI, re.compile(r"^(?:DEBUG|INFO|WARNING|ERROR|CRITICAL):")),
    (ETCD, re.compile(r"^etcd: |^[IWEC] \| |^raft\d{4}/")),
)
_OWN_NAME = re.compile(r"Lock owner: [^;]+; I am ([^\s\"',`]+)|no action\. +I am \(([^)]+)\)")
_STORES = (
    ("Consul", re.compile(r"[:=]8500\b|dcs[/.]consul|Consul")),
    (
        "the Kubernetes API",
        re.compile(r"/api/v1/namespaces|:443\b|dcs[/.]kubernetes|Concurrent update of|K8s|Kubernetes"),
    ),
    ("ZooKeeper", re.compile(r"kazoo|Zoo[Kk]eeper|:2181\b")),
    ("etcd", re.compile(r"[:=]2379\b|[Ee]tcd")),
)
FOREIGN_LEVEL = re.compile(r"\b(?:FEHLER|PANIK|TIPP|ERREUR|PANIQUE|ERRORE|СООБЩЕНИЕ|ОШИБКА|ВАЖНО):  ")


class Message(NamedTuple):
    """The classification of a log line.

    `own_name` is the member name that Patroni gives for itself in the line, and `store` the DCS that the line mentions.
    """

    program: str
    sign: Optional[Rule]
    detail: str
    own_name: str
    store: str


def is_statement(row: bytes) -> bool:
    """Return whether a line quotes SQL. Such lines are most of a log, and their text proves nothing."""
    return b"statement: " in row or b"duration: " in row or b"STATEMENT: " in row or b" execute " in row


@lru_cache(maxsize=4096)
def classify(text: str) -> Message:
    """Return the program that wrote a message, and its meaning."""
    program = next((program for program, pattern in _PROGRAMS if pattern.search(text)), "")
    program, sign, detail = _find_pattern(text, program)
    name = _OWN_NAME.search(text) if program == PATRONI else None
    is_about_store = program in (PATRONI, "") and not (sign and sign.kind in ROUTINE_KINDS - {"other"})
    store = next((store for store, pattern in _STORES if pattern.search(text)), "") if is_about_store else ""
    own_name = (name[1] or name[2]) if name else ""
    return Message(program, sign, detail, own_name, store)


def _find_pattern(text: str, writer: str) -> Tuple[str, Optional[Rule], str]:
    lower = text.lower()
    # Patroni quotes PostgreSQL's errors, and a line of an unknown format can be from any program.
    programs = {PATRONI: (PATRONI, POSTGRES), "": (PATRONI, POSTGRES, ETCD, SYSTEM)}.get(writer, (writer,))
    for program, sign, pattern in _SIGNS:
        parts = pattern.search(lower) if program in programs else None
        if parts:
            detail = text[parts.start(1) : parts.end(1)] if pattern.groups else ""
            return program, sign, detail
    if writer != PATRONI:
        return writer, None, ""
    fallback = UNKNOWN_ERROR if text.startswith(("ERROR", "CRITICAL")) else OTHER
    return writer, fallback, ""
