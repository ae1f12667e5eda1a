"""The kinds of alerts that the health checks can raise."""

from enum import StrEnum


class AlertKind(StrEnum):
    """The kind of an alert.

    Do not change the values, which are public: `pghalab status --json` prints them as `kind` under `troubles`.
    """

    NODE_DOWN = "node"
    """A container is not running, or has no SSH connection."""
    WRONG_ADDRESS = "address"
    """A container has lost its IP address, or has another one."""
    FIREWALL = "firewall"

    NO_QUORUM = "quorum"
    ETCD_MEMBER_DOWN = "etcd-member"
    ETCD_MEMBER_UNSTARTED = "etcd-unstarted"
    """A member was added to etcd's member list, but has never started."""
    ETCD_FOREIGN_MEMBER = "etcd-stranger"
    """The etcd on a node belongs to another cluster."""
    ETCD_FORMING = "etcd-waits"
    """The first members are waiting for a majority."""
    ETCD_QUORUM_UNKNOWN = "etcd-unheard"
    ETCD_ALARM = "etcd-alarm"
    ETCD_UNREACHABLE = "etcd-address"
    """Another node cannot reach a member at an address that it advertises."""

    NO_LEADER = "leader"
    LEADER_SILENT = "leader-silent"
    """The holder of the leader key does not answer."""
    LEADER_READ_ONLY = "leader-read-only"
    NO_WRITABLE_SERVER = "no-writer"
    SPLIT_BRAIN = "writers"
    READ_ONLY_DEFAULT = "read-only"
    """The primary has `default_transaction_read_only` on."""
    CLIENTS_REFUSED = "refusal"
    """No new client can write to the primary, for example because its disk is full."""
    CONNECTIONS_EXHAUSTED = "connections"
    SYNC_WAIT = "sync-wait"
    """Commits are waiting for a synchronous standby."""
    APPLICATION_LOGIN = "login"
    """The application's role cannot log in to a server."""
    STANDBY_SOURCE = "standby-source"
    """The leader of a standby cluster is receiving no WAL."""

    MEMBER_DOWN = "member"
    """Patroni or PostgreSQL is not working on a server of the cluster."""
    OTHER_CLUSTER = "other-cluster"
    """A server accepts writes in a separate cluster."""
    ARCHIVE_FAILING = "archive"
    REPLICA_NOT_STREAMING = "replica"
    ALL_REPLICAS_DELAYED = "delayed"

    NO_REPLICA = "no-replica"
    NO_CANDIDATE = "no-candidate"
    """There are replicas, but Patroni's rules let none of them take over."""
    NOFAILOVER = "nofailover"
    """Every replica has the tag `nofailover`."""
    PAUSED = "paused"
    """Patroni is in maintenance mode."""
    REST_API_UNREACHABLE = "rest-api"
    FAILOVER_LOGIN = "successor"
    """A login of Patroni or of a replica would fail after a failover."""
    REWIND_LOGIN = "rewind"
    CONFIG_NOT_LOADED = "unloaded"
    """patroni.yaml was edited, but not reloaded."""

    UNKNOWN = "unseen"
    """A source could not be read, or a sign of health could not be observed."""
