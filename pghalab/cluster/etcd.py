"""Read etcd's status, member list and keys through the member on a node, and watch a key prefix.

The `etcd3` library has the gRPC stubs of etcd's API as of 2019. Newer message fields are read from protobuf's unknown
fields.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterable, Mapping
from contextlib import aclosing, asynccontextmanager
from functools import cache
from itertools import cycle
from typing import Any, Final, TypeVar
from weakref import WeakKeyDictionary

from pghalab.cluster import http
from pghalab.cluster.http import NoAnswer, ServiceNotRunning
from pghalab.cluster.models import Etcd, EtcdEndpoint, EtcdMember, Reading, build_etcd_view, select_own_cluster
from pghalab.cluster.polling import ServiceTracker
from pghalab.image.node_programs import discovery
from pghalab.lab.host import environment
from pghalab.lab.polling import wait_for_event
from pghalab.lab.types import LabError, Node

T = TypeVar("T")
log = logging.getLogger(__name__)

PORT: Final = discovery.ETCD_PORT
PEER_PORT: Final = discovery.ETCD_PEER_PORT
TIMEOUT_SECONDS: Final = 3.0
"""The timeout of one request."""
ASK_PEER_AFTER_SECONDS: Final = 0.7
"""Seconds without an answer after which a member is also asked over its peer port."""
_SERVICE: Final = "etcd"
_NO_USER: Final = "user name is empty"
"""Part of etcd's error if authentication is enabled (`etcdctl auth enable`)."""
WAITING_TEXT: Final = "is waiting for a majority of the members"
FIRST_PAUSE_SECONDS: Final = 0.5
MAX_PAUSE_SECONDS: Final = 5.0
"""The bounds of the exponential backoff between rounds over all nodes, while no member serves the watch."""
MEMBERS_EVERY: Final = 15.0
"""Seconds between two requests for the member list, while no member changes."""
FIRST_ANSWERS_TIMEOUT_SECONDS: Final = 3.0
"""How long to wait for the other members after the first one has answered, before they count as not answering."""
CONFIRM_AFTER_SECONDS: Final = 0.3
PUBLISH_AFTER_SECONDS: Final = 1.0
"""The debounce delays: until a changed state is polled again, and until a flapping state is published anyway."""
CHANNEL_OPTIONS: Final = (
    # Otherwise the path of the socket is sent as the name of the host.
    ("grpc.default_authority", "localhost"),
    # Notice a silent member during a watch. etcd closes connections that ping more often than every 5 s.
    ("grpc.keepalive_time_ms", 6000),
    ("grpc.keepalive_timeout_ms", 3000),
    ("grpc.http2.ping_timeout_ms", 3000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.http2.bdp_probe", 0),
    # By default, calls fail without a new attempt to connect for up to 2 minutes after a failure.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
)

# The numbers of the newer fields in etcd's rpc.proto.
_STATUS_APPLIED_INDEX: Final = 7
_STATUS_ERRORS: Final = 8
_STATUS_IS_LEARNER: Final = 10
_MEMBER_IS_LEARNER: Final = 5

_channels: WeakKeyDictionary[Node, Any] = WeakKeyDictionary()
"""The cached gRPC channel to the member on each node. It ends with the node's SSH tunnel."""


async def fetch_endpoint(node: Node) -> EtcdEndpoint:
    """Return the member's status, which needs no majority.

    Raises NodeUnreachable, ServiceNotRunning or NoAnswer.
    """
    rpc = _import_etcd3()
    async with _connect(node) as channel, http.enforce_timeout(node, _SERVICE, TIMEOUT_SECONDS):
        status = await rpc.MaintenanceStub(channel).Status(rpc.StatusRequest())
    newer = _read_newer_fields(status)
    errors = "; ".join(error.decode() for error in newer.get(_STATUS_ERRORS, ()))
    if not errors and not status.leader:
        errors = "etcdserver: no leader"
    return EtcdEndpoint(
        node=node.name,
        endpoint=f"{node.name}:{PORT}",
        member_id=f"{status.header.member_id:x}",
        version=status.version,
        db_size=status.dbSize,
        is_leader=status.leader == status.header.member_id,
        is_learner=_STATUS_IS_LEARNER in newer,
        raft_term=status.raftTerm,
        raft_index=status.raftIndex,
        raft_applied_index=newer.get(_STATUS_APPLIED_INDEX, [0])[0],
        errors=errors,
        cluster_id=f"{status.header.cluster_id:x}",
    )


async def fetch_member(node: Node) -> tuple[EtcdEndpoint, tuple[EtcdMember, ...] | None]:
    """Return the member's status, and its member list if it waits for the cluster's first majority.

    Before that majority, the client port accepts connections but does not answer, so the peer port is asked after
    `ASK_PEER_AFTER_SECONDS`. Raises NodeUnreachable, ServiceNotRunning or NoAnswer.
    """

    async def ask_client_port() -> tuple[EtcdEndpoint, tuple[EtcdMember, ...] | None]:
        return await fetch_endpoint(node), None

    async def ask_peer_port() -> tuple[EtcdEndpoint, tuple[EtcdMember, ...] | None] | None:
        return await fetch_waiting_member(node) if await has_never_had_quorum(node) else None

    return await _ask_both_ports(ask_client_port(), ask_peer_port)


async def fetch_waiting_member(node: Node) -> tuple[EtcdEndpoint, tuple[EtcdMember, ...]]:
    """Return the status and the member list of a member that waits for a majority, over its peer port.

    Until a member has joined, which needs a majority, only its peer port answers. Call this only if the client port
    did not answer. Raises NodeUnreachable, ServiceNotRunning or NoAnswer.
    Source: `peerMembersHandler` and the wait for `ReadyNotify` before clients are served, in etcd's server/embed.
    """
    reply = await _request_as_peer(node, "/members")
    cluster_id = reply.headers.get("x-etcd-cluster-id") or None
    row = EtcdEndpoint(node.name, f"{node.name}:{PORT}", errors=WAITING_TEXT, cluster_id=cluster_id, waits=True)
    return row, _parse_members(reply.json())


async def has_never_had_quorum(node: Node) -> bool:
    """Whether the member's cluster never had a majority; raises as `fetch_waiting_member` does."""
    version = (await _request_as_peer(node, "/version")).json()
    return isinstance(version, dict) and version.get("etcdcluster") == "not_decided"


async def _request_as_peer(node: Node, path: str) -> http.HttpReply:
    """Send a request to the member's peer port."""
    reply = await http.get(node, PEER_PORT, path, service=_SERVICE, timeout=TIMEOUT_SECONDS)
    try:
        if reply.status != 200 or not reply.json():
            raise ValueError
    except ValueError:
        raise NoAnswer(f"etcd answers other members with HTTP {reply.status}", node=node.name) from None
    return reply


async def fetch_lease_ttl(node: Node, key: str) -> int | None:
    """Return the seconds until a key expires unless its lease is renewed; None without a key or a lease.

    Needs a majority; raises as `fetch_endpoint` does.
    """
    rpc = _import_etcd3()
    async with _connect(node) as channel, http.enforce_timeout(node, _SERVICE, TIMEOUT_SECONDS):
        answer = await rpc.KVStub(channel).Range(rpc.RangeRequest(key=key.encode()))
        if not answer.kvs or not answer.kvs[0].lease:
            return None
        request = rpc.LeaseTimeToLiveRequest(ID=answer.kvs[0].lease)
        lease = await rpc.LeaseStub(channel).LeaseTimeToLive(request)
        return max(0, int(lease.TTL))


async def fetch_members(node: Node) -> tuple[EtcdMember, ...]:
    """Return the member list as this member knows it, which needs no majority; raises as `fetch_endpoint` does.

    A member that waits for a majority is asked over its peer port.
    """

    async def ask_peer_port() -> tuple[EtcdMember, ...]:
        return _parse_members((await _request_as_peer(node, "/members")).json())

    return await _ask_both_ports(_list_members(node), ask_peer_port)


async def _ask_both_ports(client_port: Coroutine[Any, Any, T], ask_peer_port: Callable[[], Awaitable[T | None]]) -> T:
    """Return the answer of the client port, or of the peer port if the client port stays silent."""
    request = asyncio.create_task(client_port)
    try:
        await asyncio.wait({request}, timeout=ASK_PEER_AFTER_SECONDS)
        # After a failed connection, gRPC reports a silent member at once.
        if not request.done() or isinstance(request.exception(), NoAnswer):
            with contextlib.suppress(LabError):
                answer = await ask_peer_port()
                if answer is not None and (not request.done() or request.exception() is not None):
                    return answer
        return await request
    finally:
        request.cancel()
        await asyncio.gather(request, return_exceptions=True)


async def _list_members(node: Node) -> tuple[EtcdMember, ...]:
    rpc = _import_etcd3()
    async with _connect(node) as channel, http.enforce_timeout(node, _SERVICE, TIMEOUT_SECONDS):
        listed = await rpc.ClusterStub(channel).MemberList(rpc.MemberListRequest())
    return _sort_members(
        EtcdMember(
            member_id=f"{member.ID:x}",
            name=member.name,
            peer_urls=tuple(member.peerURLs),
            client_urls=tuple(member.clientURLs),
            is_learner=_MEMBER_IS_LEARNER in _read_newer_fields(member),
        )
        for member in listed.members
    )


def _parse_members(listed: Iterable[Mapping[str, Any]]) -> tuple[EtcdMember, ...]:
    """Parse the member list of the peer port."""
    return _sort_members(
        EtcdMember(
            member_id=f"{member['id']:x}",
            name=str(member.get("name", "")),
            peer_urls=tuple(member.get("peerURLs", ())),
            client_urls=tuple(member.get("clientURLs", ())),
            is_learner=bool(member.get("isLearner", False)),
        )
        for member in listed
    )


def _sort_members(members: Iterable[EtcdMember]) -> tuple[EtcdMember, ...]:
    return tuple(sorted(members, key=lambda member: (member.name, member.member_id)))


async def check_health(node: Node) -> bool:
    """Whether the member has no alarm and serves reads that need a majority; raises as `fetch_endpoint` does."""
    reply = await http.get(node, PORT, "/health", service=_SERVICE, timeout=TIMEOUT_SECONDS)
    try:
        return reply.status == 200 and str(reply.json().get("health")) == "true"
    except (ValueError, AttributeError):
        return False


async def get_prefix(node: Node, prefix: str, *, serializable: bool = False) -> dict[str, str]:
    """Return the keys below a prefix with their values.

    A `serializable` read needs no majority but may return old values.
    Raises NodeUnreachable, ServiceNotRunning, NoAnswer, or LabError with etcd's message.
    """
    rpc = _import_etcd3()
    key, range_end = _prefix_range(prefix)
    request = rpc.RangeRequest(key=key, range_end=range_end, serializable=serializable)
    async with _connect(node) as channel, http.enforce_timeout(node, _SERVICE, TIMEOUT_SECONDS):
        answer = await rpc.KVStub(channel).Range(request)
    return dict(map(_decode_item, answer.kvs))


async def follow_prefix(node: Node, prefix: str) -> AsyncGenerator[dict[str, str], None]:
    """Yield the keys below a prefix with their values, first the current ones and then again after every change.

    Raises as `get_prefix` does, also when the member stops, is silent or loses its leader.
    """
    rpc = _import_etcd3()
    key, range_end = _prefix_range(prefix)
    async with _connect(node) as channel:
        async with http.enforce_timeout(node, _SERVICE, TIMEOUT_SECONDS):
            answer = await rpc.KVStub(channel).Range(rpc.RangeRequest(key=key, range_end=range_end))
        values = dict(map(_decode_item, answer.kvs))
        # Without `hasleader`, a member without a leader keeps the watch open but sends no changes.
        watch = rpc.WatchStub(channel).Watch(metadata=(("hasleader", "true"),))
        create = rpc.WatchCreateRequest(key=key, range_end=range_end, start_revision=answer.header.revision + 1)
        try:
            await watch.write(rpc.WatchRequest(create_request=create))
            async for response in watch:  # the first one confirms the watch
                if response.canceled:
                    raise _explain_refusal(node, response.cancel_reason)
                for event in response.events:
                    name, value = _decode_item(event.kv)
                    if event.type == event.DELETE:
                        values.pop(name, None)
                    else:
                        values[name] = value
                yield dict(values)
        finally:
            watch.cancel()
    raise NoAnswer("etcd ended the watch", node=node.name)


class PrefixWatch:
    """Watches the keys below a prefix, and switches to another node's member when the watch fails.

    The callback `received` is called in the event loop with all keys, at the start and after every change. The callback
    `lost` is called with the error if those keys may be stale: no node serves the watch, or two nodes in a row failed.
    `may_serve` takes a node's name, and returns whether its member may be used.
    """

    def __init__(
        self,
        nodes: Mapping[str, Node],
        prefix: str,
        received: Callable[[Mapping[str, str]], None],
        lost: Callable[[LabError], None],
        may_serve: Callable[[str], bool] = lambda _: True,
    ) -> None:
        self._may_serve = may_serve
        self._nodes = list(nodes.values())
        self._prefix = prefix
        self._received = received
        self._lost = lost
        self._retry = asyncio.Event()
        self.node: str | None = None
        """The node whose member serves the watch."""

    def retry_now(self) -> None:
        """Retry at once if no member serves the watch."""
        if self.node is None:
            self._retry.set()

    async def run(self) -> None:
        """Watch until cancelled."""
        failures = 0
        followed = reported = False
        for node in cycle(self._nodes):
            if failures % len(self._nodes) == 0:
                # Cleared before a round instead of after it, because a member may start after it was tried.
                self._retry.clear()
            try:
                if not self._may_serve(node.name):
                    raise LabError(f"etcd on {node.name} belongs to another cluster", node=node.name)
                async with aclosing(follow_prefix(node, self._prefix)) as updates:
                    async for values in updates:
                        self.node = node.name
                        self._received(values)
            except LabError as error:
                if self.node is not None:
                    log.info("the watch through %s ended: %s", node.name, error)
                    self.node = None
                    failures = 0
                    followed = True
                    reported = False
                    continue
                failures += 1
                log.debug("no watch through %s: %s", node.name, error)
                if not reported and (followed or failures == len(self._nodes)):
                    reported = True
                    self._lost(error)
            if failures % len(self._nodes) == 0:
                rounds = failures // len(self._nodes)
                pause = min(MAX_PAUSE_SECONDS, FIRST_PAUSE_SECONDS * 2 ** min(rounds - 1, 8))
                await wait_for_event(self._retry, pause)


@cache
def _import_etcd3() -> Any:
    """Return etcd's gRPC stubs and messages. They are imported lazily, because that takes 0.3 s."""
    environment.prepare_grpc()
    from etcd3 import etcdrpc

    return etcdrpc


@asynccontextmanager
async def _connect(node: Node) -> AsyncGenerator[Any, None]:
    """Return the connection to a node's member, and convert the errors of its calls to LabError."""
    import grpc

    tunnel = await http.open_tunnel(node, PORT)
    if node not in _channels:
        _channels[node] = grpc.aio.insecure_channel(f"unix:{tunnel.socket}", options=CHANNEL_OPTIONS)
    try:
        yield _channels[node]
    except grpc.aio.AioRpcError as error:
        log.debug("%s: %r", node.name, error)
        reason = error.details() or error.code().name
        if error.code() is grpc.StatusCode.UNAVAILABLE and not reason.startswith("etcdserver:"):
            raise http.explain_failure(node, _SERVICE, tunnel.failure or OSError(0, "the connection ended")) from error
        raise _explain_refusal(node, reason) from error


def _read_newer_fields(message: Any) -> dict[int, list[Any]]:
    """Return the values of the fields that etcd3 does not know, by their number in etcd's rpc.proto."""
    from google.protobuf.unknown_fields import UnknownFieldSet

    fields: dict[int, list[Any]] = {}
    for field in UnknownFieldSet(message):
        fields.setdefault(field.field_number, []).append(field.data)
    return fields


def _explain_refusal(node: Node, reason: str) -> LabError:
    """Return the error for a call that etcd refuses, or a watch that it ends."""
    if _NO_USER in reason:
        reason += "; `etcdctl --user root auth disable` allows access without a user"
    return LabError(reason if reason.startswith("etcdserver:") else f"etcd refused: {reason}", node=node.name)


def _prefix_range(prefix: str) -> tuple[bytes, bytes]:
    """Return the first key of a prefix, and the first key after it."""
    return prefix.encode(), (prefix[:-1] + chr(ord(prefix[-1]) + 1)).encode()


def _decode_item(item: Any) -> tuple[str, str]:
    """Return a key and its value."""
    return item.key.decode("utf-8", "replace"), item.value.decode("utf-8", "replace")


class EtcdMemberReader:
    """Polls the etcd members, and stores the last status of each and the member list of their cluster."""

    def __init__(self, nodes: Mapping[str, Node], services: ServiceTracker) -> None:
        self._nodes = nodes
        self._services = services
        self._rows = {name: EtcdEndpoint(name, f"{name}:{PORT}") for name in nodes}
        self._members_by_cluster: dict[str | None, tuple[EtcdMember, ...]] = {}
        self._listed_at: dict[str | None, float] = {}
        """When the member list was read, by cluster ID; missing if it must be read again."""
        self._own_cluster_id: str | None = None
        self._reached_at = (time.monotonic(), time.time())
        self._published_state: tuple[object, ...] = ()
        self._previous_state: tuple[object, ...] = ()
        self._changing_since = 0.0
        self._awaited = set(nodes)
        """The members that have neither answered nor failed yet."""
        self._awaited_until = math.inf

    async def poll(self, name: str) -> bool:
        """Ask one member; return whether it answers and has a leader."""
        node = self._nodes[name]
        try:
            row, listed = await self._fetch_status(node)
        except LabError as failure:
            error = await self._services.verify_refusal("etcd", name, failure)
            if self._services.mark_failed("etcd", name, error):
                refused = isinstance(error, ServiceNotRunning)
                row = EtcdEndpoint(name, f"{name}:{PORT}", errors=error.what, refused=refused)
                self._invalidate_list_if_changed(row)
                self._rows[name] = row
                if node.link != "connecting":
                    self._awaited.discard(name)
            return False
        self._invalidate_list_if_changed(row)
        if self._has_freshest_member_list(row):
            if not listed:
                listed = await self._fetch_list_if_due(node, row.cluster_id)
            if listed:
                self._members_by_cluster[row.cluster_id] = listed
                self._listed_at[row.cluster_id] = time.monotonic()
        self._rows[name] = row
        self._awaited.discard(name)
        self._awaited_until = min(self._awaited_until, time.monotonic() + FIRST_ANSWERS_TIMEOUT_SECONDS)
        self._services.mark_answered("etcd", name, "waiting" if row.waits else "running")
        return row.follows

    async def _fetch_status(self, node: Node) -> tuple[EtcdEndpoint, tuple[EtcdMember, ...] | None]:
        """Ask a member over its client port, or over its peer port while it waits for a majority.

        If its cluster once had a majority, the peer port is asked only after two client requests without an answer.
        """
        try:
            return await fetch_member(node)
        except NoAnswer:
            if self._services.failures("etcd", node.name):
                with contextlib.suppress(LabError):
                    return await fetch_waiting_member(node)
            raise

    def invalidate_member_list(self) -> None:
        """Invalidate the cached member list, so that the next poll reads it again."""
        self._listed_at.clear()

    def _invalidate_list_if_changed(self, row: EtcdEndpoint) -> None:
        """Invalidate the member list if a member started, stopped or was promoted, or lost or regained its leader."""
        old = self._rows[row.node]
        if (old.member_id, old.is_learner, old.follows) != (row.member_id, row.is_learner, row.follows):
            self.invalidate_member_list()

    def _has_freshest_member_list(self, row: EtcdEndpoint) -> bool:
        """Whether no other member of the cluster is likely to have a newer member list than this one.

        A member that starts replays its log, and meanwhile lists the members of an earlier time. A member without a
        leader may have missed a change.
        """
        if row.cluster_id not in self._members_by_cluster:
            return True
        others = [
            other for other in self._rows.values() if other.node != row.node and other.cluster_id == row.cluster_id
        ]
        return all((row.follows, not row.waits) >= (other.follows, not other.waits) for other in others if other.runs)

    async def _fetch_list_if_due(self, node: Node, cluster: str | None) -> tuple[EtcdMember, ...] | None:
        if time.monotonic() - self._listed_at.get(cluster, float("-inf")) <= MEMBERS_EVERY:
            return None
        try:
            return await fetch_members(node)
        except LabError:
            return None

    def awaits_first_answers(self) -> bool:
        """Whether some members have answered, while the first request to others is still pending.

        Until then, the number of live members would be too low.
        """
        return bool(self._awaited) and time.monotonic() < self._awaited_until < math.inf

    def is_stable(self) -> bool:
        """Debounce the members' state: return whether it may be published.

        A changed state must be the same in two calls in a row, or have kept changing for `PUBLISH_AFTER_SECONDS`.
        """
        state = tuple((row.runs, row.follows, row.is_leader, row.cluster_id) for row in self._rows.values())
        now = time.monotonic()
        previous = self._previous_state
        self._previous_state = state
        if state == self._published_state:
            self._changing_since = 0.0
            return True
        if not self._changing_since:
            self._changing_since = now
        if self._published_state and state != previous and now - self._changing_since < PUBLISH_AFTER_SECONDS:
            return False
        self._published_state = state
        self._changing_since = 0.0
        return True

    def reading(self) -> Etcd:
        """Return the etcd cluster's state with its age and error; the value is None until a member has answered."""
        rows = tuple(self._rows.values())
        self._own_cluster_id = select_own_cluster(rows, self._own_cluster_id)
        listed = self._members_by_cluster.get(self._own_cluster_id, ())
        if not listed and not any(row.runs for row in rows):
            return Reading(None, None, time.monotonic())
        value = build_etcd_view(rows, listed, self._own_cluster_id)
        if any(node.link == "up" for node in self._nodes.values()):
            self._reached_at = (time.monotonic(), time.time())
            return Reading(value, None, *self._reached_at)
        return Reading(value, "no node can be reached", *self._reached_at)

    def get_working_member(self, name: str) -> EtcdMember | None:
        """Return a node's entry in the member list; None unless its member is in the lab's cluster and has a leader."""
        listed = self._members_by_cluster.get(self._own_cluster_id, ()) if self.serves_keys(name) else ()
        return next((member for member in listed if member.member_id == self._rows[name].member_id), None)

    def is_in_own_cluster(self, name: str) -> bool:
        """Whether the member on this node belongs to the lab's etcd cluster; also True if that is unknown."""
        return self._own_cluster_id is None or self._rows[name].cluster_id in (None, self._own_cluster_id)

    def serves_keys(self, name: str) -> bool:
        """Whether the member can read the cluster's current keys, for which it needs a leader."""
        return self.is_in_own_cluster(name) and self._rows[name].follows
