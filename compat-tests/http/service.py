"""A web service that records its requests, and responds as the test says."""

from __future__ import annotations

import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@dataclass
class Request:
    path: str
    headers: Message
    body: bytes


@dataclass
class Response:
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


class Service(ThreadingHTTPServer):
    request_queue_size = 128
    url: str
    requests: list[Request]
    #: `None` closes the connection without a response.
    respond: Callable[[Request], Response | None]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Service

    def handle(self) -> None:
        with suppress(OSError):  # Tests kill the client.
            super().handle()

    def do_POST(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        request = Request(self.path, self.headers, self.rfile.read(length))
        self.server.requests.append(request)
        response = self.server.respond(request) if len(request.body) == length else None
        if response is None:
            self.close_connection = True
            return
        self.send_response(response.status)
        for name, value in {"Content-Length": str(len(response.body)), **response.headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)

    do_GET = do_POST

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def serving(
    respond: Callable[[Request], Response | None] = lambda _: Response(),
    port: int = 0,
    tls: ssl.SSLContext | None = None,
) -> Iterator[Service]:
    with Service(("127.0.0.1", port), Handler) as service:
        if tls:
            service.socket = tls.wrap_socket(service.socket, server_side=True)
        service.url = f"{'https' if tls else 'http'}://127.0.0.1:{service.server_port}"
        service.requests = []
        service.respond = respond
        threading.Thread(target=service.serve_forever, args=[0.02]).start()
        try:
            yield service
        finally:
            service.shutdown()
