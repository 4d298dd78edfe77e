"""Requests to the API: kept-alive connections, and repeats with backoff."""

from __future__ import annotations

import contextlib
import http.client
import logging
import math
import os
import random
import re
import shutil
import socket
import ssl
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import IO, Any
from urllib.parse import quote, urlsplit

from . import _json
from ._errors import APIError, CoppiceError, UnavailableError

log = logging.getLogger("coppice")

_TRANSIENT_PROBLEMS = ("locked", "conflict", "idempotency-key-in-use")
_MAX_IDLE_CONNECTIONS = 16


class Aborted(Exception):
    """A request was ended by its Abort."""


class Abort:
    """Ends requests from another thread."""

    def __init__(self) -> None:
        self.event = threading.Event()
        self._lock = threading.Lock()
        self._sockets: set[socket.socket] = set()

    def set(self) -> None:
        with self._lock:
            self.event.set()
            for sock in self._sockets:
                with contextlib.suppress(OSError):
                    socket.socket.shutdown(sock, socket.SHUT_RDWR)  # SSLSocket's own would change state under its reader

    @contextlib.contextmanager
    def watching(self, sock: socket.socket) -> Iterator[None]:
        with self._lock:
            if self.event.is_set():
                raise Aborted
            self._sockets.add(sock)
        try:
            yield
        finally:
            with self._lock:
                self._sockets.discard(sock)


class Transport:
    """Sends requests to one server. It follows no redirect and uses no proxy. It is safe for threads, and after a fork."""

    def __init__(self, url: str, token: str) -> None:
        parts = urlsplit(url.strip())
        if parts.scheme not in ("http", "https") or not parts.hostname or "@" in parts.netloc or parts.query or parts.fragment:
            raise ValueError("the URL must look like http://HOST:PORT or https://HOST/PREFIX, without credentials or a query")
        self._token = token.strip()
        if not re.fullmatch(r"[!-~]+", self._token):
            raise ValueError("the token is empty, or has spaces or characters outside ASCII")
        prefix = quote(parts.path, safe="/%:@+,=").rstrip("/").removesuffix("/api/v1")
        self.url = f"{parts.scheme}://{parts.netloc}{prefix}"
        self._base = prefix + "/api/v1"
        self._tls = ssl.create_default_context() if parts.scheme == "https" else None
        self._host, self._port = parts.hostname, parts.port or (443 if self._tls else 80)
        self._idle: list[http.client.HTTPConnection] = []  # append and pop are atomic
        self._pid = os.getpid()
        weakref.finalize(self, _close_all, self._idle)

    def close(self) -> None:
        _close_all(self._idle)

    def request(
        self,
        method: str,
        path: str | Callable[[], str],
        body: bytes | None = None,
        *,
        headers: dict[str, str] | None = None,
        into: IO[bytes] | None = None,
        timeout: float = 45,
        retry_for: float = math.inf,
        abort: Abort | None = None,
    ) -> Any:
        """Returns the decoded response. `timeout` limits the silence in one try, and no try starts after `retry_for`.

        A response in JSON Lines replaces the contents of `into`.
        """
        headers = {
            "Authorization": "Bearer " + self._token,
            "User-Agent": "coppice-python",
            "Content-Type": "application/json",
            **(headers or {}),
        }
        abort, first = abort or Abort(), True
        deadline, backoff, warned = time.monotonic() + retry_for, 0.05, -math.inf
        while True:
            pause, reused = backoff * random.uniform(0.5, 1), first and bool(self._idle)
            first = False
            try:
                response, data = self._exchange(
                    method, self._base + (path() if callable(path) else path), body, headers, timeout, abort, into
                )
            except ssl.SSLCertVerificationError as error:
                raise CoppiceError(f"cannot trust {self.url}: {error.verify_message}; SSL_CERT_FILE names other authorities") from None
            except (OSError, http.client.HTTPException) as error:
                if abort.event.is_set():
                    raise Aborted from None
                failure = self._redact(f"{type(error).__name__}: {error}")
                self.close()  # the idle connections are probably broken too
                if reused and isinstance(error, (ConnectionError, ssl.SSLError)):
                    continue  # the server had closed it, so this was no real try
            else:
                decoded, refusal = self._read(response, data)
                if refusal is None:
                    return decoded
                if refusal.status < 500 and refusal.status not in (408, 429) and refusal.type not in _TRANSIENT_PROBLEMS:
                    raise refusal
                failure = str(refusal)
                with contextlib.suppress(ValueError):
                    pause = max(pause, min(int(response.getheader("Retry-After", "")), 60))
            now = time.monotonic()
            if abort.event.is_set():
                raise Aborted
            if now >= deadline:
                raise UnavailableError(f"{self.url} is unavailable: {failure}")
            if backoff > 0.1 and now - warned > 30:
                log.warning("coppice: %s is unavailable, trying again: %s", self.url, failure)
                warned = now
            if abort.event.wait(min(pause, deadline - now)):
                raise Aborted
            backoff = min(backoff * 2, 2)

    def _exchange(
        self, method: str, path: str, body: bytes | None, headers: dict[str, str], timeout: float, abort: Abort, into: IO[bytes] | None
    ) -> tuple[http.client.HTTPResponse, bytes]:
        connection = self._connection(timeout)
        try:
            connection.sock.settimeout(timeout)
            with abort.watching(connection.sock):
                # A server that refuses a large body responds before it has read it.
                with contextlib.suppress(BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
                    connection.request(method, path, body, headers)
                response = connection.getresponse()
                data = _download(response, into) if into and response.status == 200 else response.read()
        except BaseException:
            connection.close()
            raise
        if response.will_close or response.status == 413 or abort.event.is_set() or len(self._idle) >= _MAX_IDLE_CONNECTIONS:
            connection.close()
        else:
            self._idle.append(connection)
        return response, data

    def _connection(self, timeout: float) -> http.client.HTTPConnection:
        if self._pid != os.getpid():  # the connections are the parent's
            self.close()
            self._pid = os.getpid()
        with contextlib.suppress(IndexError):
            return self._idle.pop()
        connection = (
            http.client.HTTPSConnection(self._host, self._port, timeout=min(timeout, 10), context=self._tls)
            if self._tls
            else http.client.HTTPConnection(self._host, self._port, timeout=min(timeout, 10))
        )
        try:
            connection.connect()
        except BaseException:
            connection.close()
            raise
        return connection

    def _read(self, response: http.client.HTTPResponse, data: bytes) -> tuple[Any, APIError | None]:
        try:
            decoded = _json.decode(data)
        except ValueError:
            decoded = None
        status = response.status
        if 300 <= status < 400:
            return None, APIError(status, "", f"{self.url} redirects, and redirects are not followed; use the final URL")
        if not isinstance(decoded, dict):
            hint = f"{self.url} did not respond as the API does; check the URL and its prefix"
            return None, APIError(status, "", hint if status < 300 or status in (404, 405) else self._redact(response.reason))
        if status < 300:
            return decoded, None
        problem = self._redact(str(decoded.get("type", "")).partition("urn:coppice:problem:")[2])
        return None, APIError(status, problem, self._redact(str(decoded.get("detail", response.reason))))

    def _redact(self, text: str) -> str:
        return text.replace(self._token, "[token]") if len(self._token) >= 8 else text  # a shorter one would match words


def _download(response: http.client.HTTPResponse, file: IO[bytes]) -> bytes:
    """Copies JSON Lines to a file, and returns an empty object in their place. Any other content yields nothing."""
    file.seek(0)
    file.truncate()
    shutil.copyfileobj(response, file)
    if response.length:
        raise http.client.IncompleteRead(b"", response.length)
    return b"{}" if re.search("ndjson|jsonl", response.getheader("Content-Type", "")) else b""


def _close_all(connections: list[http.client.HTTPConnection]) -> None:
    with contextlib.suppress(IndexError):
        while True:
            connections.pop().close()
