"""The probes /healthz and /readyz."""

from __future__ import annotations

import contextlib
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler

from ._errors import CoppiceError
from ._http import log


@contextlib.contextmanager
def serve_probes(address: tuple[str, int], probes: dict[str, Callable[[], bool]]) -> Iterator[None]:
    class Handler(BaseHTTPRequestHandler):
        timeout = 10

        def do_GET(self) -> None:
            probe = probes.get(self.path.partition("?")[0])
            status, body = (404, b"not found\n") if probe is None else (200, b"ok\n") if probe() else (503, b"not ready\n")
            self.send_response_only(status)
            self.send_header("Content-Type", "text/plain; charset=utf-8")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            if self.command == "GET":
                self.wfile.write(body)

        do_HEAD = do_GET

        def handle(self) -> None:
            with contextlib.suppress(ConnectionError):
                super().handle()

        def log_message(self, format: str, *args: object) -> None:
            """Probes are too frequent to log."""

    class Server(socketserver.ThreadingTCPServer):  # HTTPServer would wait for a DNS lookup of its own name
        address_family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        allow_reuse_address = daemon_threads = True

    try:
        server = Server(address, Handler)
    except OSError as error:
        raise CoppiceError(f"cannot serve health probes on {address[0]}:{address[1]}: {error}") from error
    with server:
        threading.Thread(target=server.serve_forever, args=(0.1,), name="coppice-health", daemon=True).start()
        try:
            log.info("coppice: serving health probes on %s:%d", *server.server_address[:2])
            yield
        finally:
            server.shutdown()
