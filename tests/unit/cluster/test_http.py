"""HTTP requests to services on a node."""

import asyncio
import datetime
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from pghalab.cluster import http
from pghalab.lab.types import LabError
from tests.support.fake_lab.node import FakeNode
from tests.support.fake_lab.servers import http_server, port_of


async def served(answer):
    async def one(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        if answer:
            writer.write(answer)
            await writer.drain()
            writer.close()
        else:
            await asyncio.Event().wait()

    server = await asyncio.start_server(one, "127.0.0.1", 0)
    return server, FakeNode("pgha1", ports={8008: port_of(server)})


async def test_reply_has_status_body_and_headers():
    server, node = await served(b'HTTP/1.1 503 No\r\nX-Role: replica\r\nContent-Length: 14\r\n\r\n{"state": "a"}')
    reply = await http.get(node, 8008, "/patroni", service="Patroni")
    assert (reply.status, reply.headers["x-role"]) == (503, "replica")
    assert reply.json() == {"state": "a"}
    server.close()


async def test_refused_connection_and_timeout_differ():
    with pytest.raises(http.ServiceNotRunning, match="Patroni is not running on pgha1"):
        await http.get(FakeNode("pgha1"), 8008, "/patroni", service="Patroni")
    server, node = await served(b"")
    with pytest.raises(http.NoAnswer, match=r"does not answer within 0\.2 s"):
        await http.get(node, 8008, "/patroni", service="Patroni", timeout=0.2)
    server.close()


async def test_request_goes_to_the_named_host():
    asked = []
    with http_server({"/config": (200, b"{}")}, asked) as port:
        node = FakeNode("pgha1", ports={8008: port})
        await http.get(node, 8008, "/config", service="Patroni")
        await http.get(node, 8008, "/config", service="Patroni", host="192.168.50.10")
    assert asked == [("/config", b"")] * 2
    assert node.connected == [("localhost", 8008), ("192.168.50.10", 8008)]


@pytest.fixture(scope="module")
def server_tls(tmp_path_factory):
    """Return the settings of a server with a new certificate."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "pgha1")])
    now = datetime.datetime.now(datetime.UTC)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(now)
        .not_valid_after(now + datetime.timedelta(days=1))
        .sign(key, hashes.SHA256())
    )
    file = tmp_path_factory.mktemp("tls") / "pgha1.pem"
    private = (serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    file.write_bytes(
        key.private_bytes(serialization.Encoding.PEM, *private) + certificate.public_bytes(serialization.Encoding.PEM)
    )
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(file)
    return context


async def test_service_may_begin_and_stop_to_use_tls(server_tls):
    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b'HTTP/1.0 200 OK\r\n\r\n{"tls": true}')
        writer.close()

    async def ask():
        return (await http.get(node, 8008, "/patroni", service="Patroni", timeout=60)).json()

    encrypted = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=server_tls)
    node = FakeNode("pgha1")
    with http_server({"/patroni": (200, b'{"tls": false}')}) as plain:
        for port, answer in ((plain, {"tls": False}), (port_of(encrypted), {"tls": True}), (plain, {"tls": False})):
            node.ports[8008] = port
            assert await ask() == answer
            node.connected.clear()
            assert [await ask() for _ in range(3)] == [answer] * 3
            assert len(node.connected) == 3, "only the first request tries both"
        node.ports[8008] = port_of(encrypted)
        assert await asyncio.gather(*(ask() for _ in range(6))) == [{"tls": True}] * 6
    del node.ports[8008]
    with pytest.raises(http.ServiceNotRunning):
        await ask()
    encrypted.close()


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (b"SSH-2.0-OpenSSH_9.6\r\n", "Patroni gave no answer: "),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n{}", "Patroni gave no answer: "),
        (b"HTTP/1.1 200 OK\r\nX: " + b"x" * 200_000, "Patroni gave no answer: "),
        (
            b"HTTP/1.0 200 OK\r\n\r\n" + b"x" * (http.MAX_BODY_BYTES + 1),
            f"Patroni gave no answer: it is longer than {http.MAX_BODY_BYTES} bytes",
        ),
    ],
)
async def test_invalid_reply_is_no_answer(answer, message):
    server, node = await served(answer)
    with pytest.raises(http.NoAnswer) as caught:
        await http.get(node, 8008, "/patroni", service="Patroni", timeout=10)
    assert caught.value.what.startswith(message) and len(caught.value.what) > len("Patroni gave no answer: ")
    server.close()


async def test_failed_tunnel_makes_the_node_unreachable(monkeypatch):
    node = FakeNode("pgha1")
    node.link = "down"
    with pytest.raises(http.NodeUnreachable) as caught:
        await http.open_tunnel(node, 8008)
    assert (caught.value.what, caught.value.node) == ("no connection to pgha1", "pgha1")
    node.link_reason = "it is paused."
    with pytest.raises(http.NodeUnreachable, match=r"it is paused\."):
        await http.open_tunnel(node, 8008)
    node.link = "up"

    async def refused(port, host="localhost", *, tls=False):
        raise LabError("its sessions are taken", fix="Wait.", kind="busy")

    monkeypatch.setattr(node, "tunnel", refused)
    with pytest.raises(http.NodeUnreachable) as caught:
        await http.open_tunnel(node, 8008)
    error = caught.value
    assert (error.what, error.fix, error.kind, error.node) == ("its sessions are taken", "Wait.", "busy", "pgha1")


@pytest.mark.parametrize(
    ("error", "kind", "text"),
    [
        (ConnectionRefusedError(), http.ServiceNotRunning, "etcd is not running on pgha1"),
        (ValueError("one\ntwo"), http.NoAnswer, "etcd gave no answer: one"),
        (OSError(104, "Connection reset by peer"), http.NoAnswer, "etcd gave no answer: Connection reset by peer"),
        (EOFError(), http.NoAnswer, "etcd gave no answer: EOFError"),
    ],
)
def test_reason_of_a_failed_connection(error, kind, text):
    node = FakeNode("pgha1")
    failure = http.explain_failure(node, "etcd", error)
    assert (type(failure), failure.what) == (kind, text)
    node.link = "down"
    node.link_reason = "it is gone"
    failure = http.explain_failure(node, "etcd", error)
    assert (type(failure), failure.what, failure.node) == (http.NodeUnreachable, "it is gone", "pgha1")


async def test_link_lost_during_a_request_makes_the_node_unreachable():
    for reason, said in (("it is paused", "it is paused"), ("", "no connection to pgha1")):
        node = FakeNode("pgha1", link_reason=reason)

        async def fall(reader, writer):
            node.link = "down"  # noqa: B023
            await asyncio.Event().wait()

        server = await asyncio.start_server(fall, "127.0.0.1", 0)
        node.ports[8008] = port_of(server)
        with pytest.raises(http.NodeUnreachable) as caught:
            await http.get(node, 8008, "/patroni", service="Patroni", timeout=0.2)
        assert (caught.value.what, caught.value.node) == (said, "pgha1")
        server.close()
