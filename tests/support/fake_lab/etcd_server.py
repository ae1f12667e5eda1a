"""An etcd member that gives a test's answers over gRPC.

They are written in the form of etcd's JSON API, as in the recordings.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from functools import cache, partial
from typing import Any

import grpc
from etcd3 import etcdrpc as rpc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.message import Message

CALLS = ("Status", "MemberList", "Range", "LeaseTimeToLive")
KINDS = descriptor_pb2.FieldDescriptorProto
NEWER = {
    "StatusResponse": {
        "raftAppliedIndex": (7, KINDS.TYPE_UINT64, KINDS.LABEL_OPTIONAL),
        "errors": (8, KINDS.TYPE_STRING, KINDS.LABEL_REPEATED),
        "isLearner": (10, KINDS.TYPE_BOOL, KINDS.LABEL_OPTIONAL),
    },
    "Member": {"isLearner": (5, KINDS.TYPE_BOOL, KINDS.LABEL_OPTIONAL)},
}
"""Fields that etcd sends and etcd3 does not know, from etcd's rpc.proto."""


@cache
def newer_message(name: str) -> type[Message]:
    """Return a message with only the newer fields."""
    file = descriptor_pb2.FileDescriptorProto(name=f"{name}.proto", syntax="proto3")
    kind = file.message_type.add(name=name)
    for field, (number, of, label) in NEWER[name].items():
        kind.field.add(name=field, number=number, type=of, label=label)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


def parse(answer: Mapping[str, Any], into: Message) -> Message:
    """Fill a message from JSON, with the fields that etcd3 does not know."""
    json_format.ParseDict(answer, into, ignore_unknown_fields=True)
    for listed, member in zip(answer.get("members", ()), getattr(into, "members", ()), strict=True):
        parse(listed, member)
    name = into.DESCRIPTOR.name
    if name in NEWER:
        newer = json_format.ParseDict(answer, newer_message(name)(), ignore_unknown_fields=True)
        into.MergeFromString(newer.SerializeToString())
    return into


class Member(rpc.KVServicer, rpc.WatchServicer, rpc.LeaseServicer, rpc.ClusterServicer, rpc.MaintenanceServicer):
    """Answers each call by its name with the JSON of a response, or with an error's code and text."""

    def __init__(self, answers: Mapping[str, Any]) -> None:
        self.answers = dict(answers)
        self.asked: list[Message] = []
        self.metadata: dict[str, str] = {}
        """The metadata of the last watch."""
        self.watches: asyncio.Queue[asyncio.Queue[Mapping[str, Any]]] = asyncio.Queue()
        """The open watches; each sends what a test puts into it."""
        self.port = 0

        for name in CALLS:
            setattr(self, name, partial(self._answer, name))

    async def _answer(self, name: str, request: Message, context: Any) -> Message:
        self.asked.append(request)
        answer = self.answers[name]
        if isinstance(answer, tuple):
            await context.abort(*answer)
        return parse(answer, getattr(rpc, f"{name}Response")())

    async def Watch(self, requests: AsyncIterator[Message], context: Any) -> AsyncIterator[Message]:
        """Confirm a watch, and send its responses."""
        self.metadata = dict(context.invocation_metadata())
        self.asked.append(await anext(requests))
        responses: asyncio.Queue[Mapping[str, Any]] = asyncio.Queue()
        responses.put_nowait({"created": True})
        self.watches.put_nowait(responses)
        while True:
            yield parse(await responses.get(), rpc.WatchResponse())


@asynccontextmanager
async def etcd_server(answers: Mapping[str, Any]) -> AsyncIterator[Member]:
    """Run a member with the given answers."""
    # Tests ping more often than a server allows.
    server = grpc.aio.server(options=(("grpc.http2.max_ping_strikes", 0),))
    member = Member(answers)
    rpc.add_KVServicer_to_server(member, server)
    rpc.add_WatchServicer_to_server(member, server)
    rpc.add_LeaseServicer_to_server(member, server)
    rpc.add_ClusterServicer_to_server(member, server)
    rpc.add_MaintenanceServicer_to_server(member, server)
    member.port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        yield member
    finally:
        await server.stop(None)
