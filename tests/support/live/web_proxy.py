"""A web proxy on localhost, which can demand a login or damage packages."""

import contextlib
import select
import socket
import threading
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        if self.server.needs_login:
            self.send_error(407)
            return
        url = urlsplit(self.path)
        with contextlib.closing(HTTPConnection(url.netloc)) as connection:
            connection.request("GET", url.path)
            response = connection.getresponse()
            body = response.read()
        self.send_response(response.status)
        self.send_header("Content-Length", str(len(body)))
        if location := response.getheader("Location"):
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(body[::-1] if self.server.damages and url.path.endswith(".deb") else body)

    def do_CONNECT(self):
        self.server.requests.append(self.path)
        host, port = self.path.split(":")
        address = self.server.tls_address or (host, int(port))
        # A client that distrusts the certificate resets the connection.
        with socket.create_connection(address) as upstream, contextlib.suppress(ConnectionResetError):
            self.send_response(200)
            self.end_headers()
            peers = {upstream: self.connection, self.connection: upstream}
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    data = source.recv(1 << 16)
                    if not data:
                        return
                    peers[source].sendall(data)

    def log_message(self, *_):
        """Nothing is printed."""


class Proxy(ThreadingHTTPServer):
    needs_login = False
    damages = False
    tls_address = None
    """A server that answers in the place of every HTTPS server."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests = []


@contextlib.contextmanager
def serve(server):
    """Run a server in a thread."""
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
