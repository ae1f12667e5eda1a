"""Classify the relevant log messages of Patroni 2.1 to 4.1, PostgreSQL, etcd and the operating system."""

import re
from functools import lru_cache
from typing import NamedTuple, Optional, Tuple

PATRONI = "Patroni"
POSTGRES = "PostgreSQL"
ETCD = "etcd"
SYSTEM = "system"


class Sign(NamedTuple):
    """A regular expression for one kind of log message, and the text that the report prints for it.

    `pattern` is matched against the message in lower case. Its first group fills `{detail}` in `meaning`.
    """

    kind: str
    pattern: str
    meaning: str = ""


# The reasons in Patroni's ha.py for which a leader stops accepting writes.
REASONS = (
    Sign("requested", r"(switchover|manual failover): demot", "stepped down on request"),
    Sign("offline", r"demot\w+ self because dcs is not accessible", "went read-only: no answer from {store}"),
    Sign("unrenewed", r"failed to update leader lock(?! in)", "could not renew the leader key"),
    Sign("unrenewed", r"because failed to update leader lock", "gave up: the leader key was not renewed"),
    Sign("unrenewed", r"after failing to update leader lock", "stayed primary without the key, because it is paused"),
    Sign("lost", r"demot\w+ self because i do not have the lock", "stopped PostgreSQL: it had lost the leader key"),
    Sign("lost", r"demot\w+ self after trying and failing to obtain", "stopped PostgreSQL: it had lost the leader key"),
    Sign("lost", r"demot\w+ self because i am not the healthiest", "stopped PostgreSQL: it had lost the leader key"),
    Sign("lost", r"lost (?:lock while starting up|leader lock during|leader before promote)", "lost the leader key"),
    Sign("lost", r"while starting up because leader key was lost", "lost the leader key"),
    Sign("lost", r"demoting (?:master|primary) during ", "lost the leader key"),
    Sign("nofailover", r"demoting self because i am not allowed to become", "stepped down: it may not be the leader"),
    Sign("standby", r"cannot be a real \w+ in (?:a )?standby cluster", "stepped down: this is a standby cluster"),
    Sign("standby", r"demoting to a standby cluster", "stepped down: this is a standby cluster"),
    Sign("watchdog", r"self because watchdog could not be activated", "gave up: the watchdog does not work"),
    Sign("pre_promote", r"because the pre-promote script failed", "gave up: the pre_promote script failed"),
    Sign("data", r"voluntarily as data dir (empty|not accessible)", "gave the key back: data directory {detail}"),
    Sign("system_id", r"voluntarily due to the system id mismatch", "gave the key back: wrong system ID"),
    Sign("not_primary", r"removed leader lock because postgres is not running as", "gave the key back: not a primary"),
    Sign("paused", r"removed leader lock because postgres is not running", "gave the key back: PostgreSQL is down"),
    Sign("failed", r"crashed\. failing over|to fail over after a crash", "gave up: PostgreSQL had crashed"),
    Sign("failed", r"after trying and failing to start postgres", "gave the key back: PostgreSQL does not start"),
    Sign("slow_start", r"(?:startup|crash recovery) is taking too long", "gave up: PostgreSQL starts too slowly"),
    Sign("slow_start", r"because of startup timeout", "gave up: PostgreSQL starts too slowly"),
    Sign("slow_start", r"start has timed out, but continuing", "waited for PostgreSQL: no replica can take over"),
    Sign("restarting", r"starting primary after failure|as readonly because i had", "started PostgreSQL again"),
    Sign("restarting", r"lock during doing crash recovery", "ran the crash recovery of PostgreSQL"),
    Sign("restarting", r"lock during restarting after failure", "started PostgreSQL again"),
    Sign("restart", r"updated leader lock during (?:scheduled )?restart\b", "restarted PostgreSQL on request"),
    Sign("session", r"leader but not owner of the session", "removed its own leader key, left by an earlier session"),
    # These do not say why. They count only if no line above does.
    Sign("demoted", r"demoting self \(([\w-]+)\)", "began to step down ({detail})"),
    Sign("demoted", r"starting after demotion", "started as a standby after a demotion"),
    Sign("demoted", r"leader key released", "gave the leader key back"),
)
_PATRONI = (
    Sign("leads", r"i am .{0,99}the (?:standby )?leader with the lock", "was still the leader"),
    Sign("leads", r"as a leader because failsafe mode is enabled", "stayed the leader in failsafe mode"),
    Sign("follows", r"and following a (?:standby )?leader \(([^)]+)\)"),
    Sign("follows", r"i am a secondary and i am following"),
    Sign("vacant", r"lock owner: none;", "found no leader key"),
    Sign("owner", r"lock owner: ([^;\s]+);"),
    *REASONS,
    Sign("promoted", r"promoted self to (?:a standby )?leader by acquiring", "BECAME THE LEADER"),
    Sign("promoted", r"acquired session lock as a leader", "BECAME THE LEADER"),
    Sign("returned", r"leader because i had the session lock", "LEADS AGAIN"),
    Sign("promoting", r"updated leader lock during promote", "had the key, but was still being promoted"),
    Sign("unclean", r"doing crash recovery in a single user mode", "began the crash recovery of a former primary"),
    Sign("bootstrap", r"initialized a new cluster|bootstrap a new|leader to bootstrap"),
    Sign("vacant", r"following new leader after trying and failing", "lost the race for the leader key"),
    Sign("vacant", r"continue to run as \w+ without lock", "stayed primary without the key, because it is paused"),
    Sign("unfit", r"my wal position exceeds maximum replication lag", "may not lead: it lags too far behind"),
    Sign("unfit", r"my timeline \d+ is behind", "may not lead: its timeline is behind"),
    Sign("unfit", r"wal position of (\S+) is ahead of my", "may not lead: {detail} has received more WAL"),
    Sign("unfit", r"primary \((\S+)\) is still alive", "may not lead: {detail} still runs as a primary"),
    Sign("unfit", r"because i am not allowed to promote", "may not lead: it has the tag nofailover"),
    Sign("unfit", r"watchdog device is not usable", "may not lead: its watchdog does not work"),
    Sign("unfit", r"not healthy enough for leader race", "may not lead: its PostgreSQL is not ready"),
    Sign("unfit", r"pause: no action\. i am \([^)]+\)$", "may not lead: Patroni is paused"),
    Sign("declined", r"following a different leader because", "did not take the key"),
    Sign("chosen", r"cleaning up failover key after acquiring", "was chosen by a switchover or manual failover"),
    Sign("down", r"postgresql is not running|pause: postgres is not running", "found PostgreSQL stopped"),
    Sign("down", r"failed to start postgres", "could not start PostgreSQL"),
    Sign("no_space", r"\[errno 28\] no space left on device", "could not write a file: a disk is full"),
    Sign("stalled", r"querycanceled\w*: .* statement timeout", "PostgreSQL did not answer Patroni's query in time"),
    Sign("refused", r"request failed to ([^\s:]+).*connection refused",
         "{detail}: the machine answers, Patroni does not"),
    Sign("hanging", r"request failed to ([^\s:]+).*read ?timed? ?out",
         "{detail}: accepts connections, but does not answer"),
    Sign("silent", r"request failed to ([^\s:]+).*(?:connect ?timeout|no route to host|is unreachable)",
         "{detail}: the machine does not answer"),
    Sign("no_status", r"request failed to ([^\s:]+)", "{detail}: no status from its Patroni"),
    Sign("conflict", r"concurrent update of", "{store} refused the update: the key had been changed"),
    Sign("denied", r"(certificate.verify.failed|certificate.(?:has.)?expired|authentication failed, invalid user|"
         r"etcdserver: (?:permission denied|invalid auth token)|database space exceeded|acl not found|"
         r"reason: (?:unauthorized|forbidden)|(?<=^error: )permission denied)",
         "was refused by {store}: {detail}"),
    Sign("electing", r"not a primary lessor|etcdserver: (?:no leader|leader changed)|no cluster leader",
         "{store} had no leader"),
    Sign("store_error", r"(etcdserver: (?:request timed out|too many requests)|raft internal error|"
         r"rpc error making call)",
         "{store} answered with an error: {detail}"),
    Sign("expired", r"requested lease not found|invalid session", "its session in {store} had expired"),
    Sign("unreachable", r"error communicating with dcs|dcs is not accessible", "cannot reach {store}"),
    Sign("unreachable", r"no more machines in the cluster|is not responding properly", "cannot reach {store}"),
    Sign("unreachable", r"no more api server nodes", "cannot reach {store}"),
    Sign("tried", r"request to server (\S+) failed", "a request to {store} failed"),
    Sign("tried", r"failed to get (?:list of machines|\"kubernetes\" endpoint) from", "a request to {store} failed"),
    # Patroni retries its queries to PostgreSQL with the same words.
    Sign("tried", r"retry got exception(?!: '?(?:connection problems|cluster is being restarted))",
         "a request to {store} failed"),
    Sign("tried", r"connection dropped|zookeeper connection lost|error: get_cluster", "a request to {store} failed"),
    Sign("tried", r"unexpected error from kubernetes api|error: refresh_(?:session|lease)",
         "a request to {store} failed"),
    # Patroni recovers from these errors at once.
    Sign("other", r"error: (?:invalid auth token|watchprefix failed)"),
    Sign("overdue", r"loop time exceeded"),
    Sign("started", r"no postgresql configuration items changed", "Patroni started, or read its settings"),
    Sign("spawned", r"postmaster pid="),
    Sign("position", r"local timeline=\d+ lsn=([0-9a-f]+/[0-9a-f]+)"),
    Sign("rewound", r"running pg_rewind from (?!dbname)(\S+)", "pg_rewind copies {detail}"),
    Sign("diverged", r"servers diverged at wal location ([0-9a-f]+/[0-9a-f]+)"),
)  # fmt: skip
_POSTGRES = (
    Sign("full", r"(?:pani[ck]|fatal): .*(?:no space left on device|kein speicherplatz mehr)", "the disk is full"),
    Sign("crash", r"pani[ck]: +(.{1,120})", "PostgreSQL gave up: {detail}"),
    Sign("crash", r"(?<=\) was )(terminated by signal \d+[\w: ]*)", "a process of PostgreSQL was {detail}"),
    Sign("crash", r"due to (unexpected postmaster exit)", "the main process of PostgreSQL had ended"),
    Sign("fatal", r"fatal: +((?:could not (?:access|open|load|create|map|write|bind|locate)|configuration file|"
         r"data directory|lock file|invalid value).{0,120})", "PostgreSQL failed: {detail}"),
    Sign("shutdown", r"received (?:fast|smart) shutdown request", "PostgreSQL received a request to stop"),
    Sign("booting", r"database system was (?:shut down|interrupted)"),
    Sign("timeline", r"selected new timeline id"),
    Sign("ready", r"database system is ready to accept connections"),
)  # fmt: skip
_ETCD = (
    Sign("minority", r"quorum is not active", "this etcd member lost the majority"),
    Sign("election", r"lost leader \w+ at term", "etcd began an election"),
    Sign("slow", r"slow fdatasync|sync duration of|failed to send out heartbeat on time",
         "etcd is slow: disk or processor"),
    Sign("lonely", r"peer (?:\w+ )?became inactive", "lost another etcd member"),
)  # fmt: skip
_UNIT = r"(?:[\w.-]*\.)?patroni(?:@[\w.-]+)?\.service"
_SYSTEM = (
    Sign("ordered", rf"stopping (?:{_UNIT}|patroni\.*$|runners to orchestrate a high-av)",
         "systemd began to stop Patroni"),
    Sign("killed", _UNIT + r": main process exited, code=(?:killed|dumped), status=(\S+)",
         "Patroni was killed: {detail}"),
    Sign("memory", r"out of memory: kill(?:ed)? process \d+ \((postgres|postmaster|patroni)\)",
         "out of memory: the kernel killed {detail}"),
    Sign("booted", r"kernel: .{0,20}linux version", "the machine started"),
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
OTHER = Sign("other", "")
"""Any other line of Patroni. It shows that Patroni was running."""
UNKNOWN_ERROR = Sign("error", "")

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
    sign: Optional[Sign]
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
    program, sign, detail = _find_sign(text, program)
    name = _OWN_NAME.search(text) if program == PATRONI else None
    is_about_store = program in (PATRONI, "") and not (sign and sign.kind in ROUTINE_KINDS - {"other"})
    store = next((store for store, pattern in _STORES if pattern.search(text)), "") if is_about_store else ""
    own_name = (name[1] or name[2]) if name else ""
    return Message(program, sign, detail, own_name, store)


def _find_sign(text: str, writer: str) -> Tuple[str, Optional[Sign], str]:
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
