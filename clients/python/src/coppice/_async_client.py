"""The client for asyncio. The standard library has no asynchronous HTTP, so Client's requests run in a few threads."""

from __future__ import annotations

import asyncio
import contextvars
import copy
import functools
import math
import os
import random
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any, TypeVar, overload

from . import _sql, _trace
from ._client import PENDING, Client, Inserted, ResultRow, job_id
from ._document import JobDocument
from ._errors import WaitTimeoutError
from ._http import Abort
from ._sql import InsertedTx

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    _P = ParamSpec("_P")

_T = TypeVar("_T")
_THREADS = {"request": 12, "wait": 4, "sql": 2}  # apart, so that no request queues behind waits, and no transaction behind an outage
_POLLS_PER_SECOND = 200  # of all the long waits of a client


def _awaitable(method: Callable[Concatenate[Client, _P], _T]) -> Callable[Concatenate[AsyncClient, _P], Coroutine[Any, Any, _T]]:
    @functools.wraps(method)
    async def call(self: AsyncClient, /, *args: _P.args, **options: _P.kwargs) -> _T:
        return await self._start(lambda client: method(client, *args, **options))

    return call


class AsyncClient:
    """Client, for asyncio. Any number of tasks and event loops may share one.

    Cancelling a call ends its request, which may have been applied. Cancelling a wait leaves the job as it is.
    """

    def __init__(
        self, url: str | None = None, token: str | None = None, *, retry_for: float = 60, trace_context: _trace.Source | None = None
    ) -> None:
        self._client = Client(url, token, retry_for=retry_for, trace_context=trace_context)
        self._transport = self._client._transport
        self._pools: dict[tuple[int, str], ThreadPoolExecutor] = {}  # by process, because threads do not survive a fork
        self._waits: set[object] = set()

    def __repr__(self) -> str:
        return f"Async{self._client!r}"

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the idle connections and threads."""
        self._pools = {}  # a pool's threads end once it is unreferenced and has no work
        self._client.close()

    insert = _awaitable(Client.insert)
    insert_many = _awaitable(Client.insert_many)
    get = _awaitable(Client.get)
    cancel = _awaitable(Client.cancel)
    signal = _awaitable(Client.signal)
    retry = _awaitable(Client.retry)
    logs = _awaitable(Client.logs)

    async def insert_tx(
        self,
        connection: object,
        job: JobDocument,
        *,
        schema: str | None = None,
        allow_plaintext: bool = False,
        tenant: str | int | None = None,
    ) -> InsertedTx:
        """Like Client.insert_tx, with an asynchronous connection, cursor or session of psycopg, asyncpg or SQLAlchemy."""
        arguments = await self._start(lambda client: client._for_sql(job, schema, allow_plaintext, tenant), "sql")
        return await _sql.insert_async(connection, *arguments)

    async def results(self, job: Inserted | InsertedTx | int, *, partial: bool = False) -> AsyncIterator[ResultRow]:
        """Like Client.results, for `async for`."""
        rows = await self._start(lambda client: client.results(job, partial=partial))
        for row in rows:
            yield row
            await asyncio.sleep(0)

    @overload
    async def wait(self, job: Inserted | InsertedTx | int, *, timeout: float | None = None) -> Any: ...
    @overload
    async def wait(self, job: Inserted | InsertedTx | int, *, timeout: float | None = None, result_type: type[_T]) -> _T: ...
    async def wait(self, job: Inserted | InsertedTx | int, *, timeout: float | None = None, result_type: Any = Any) -> Any:
        """Like Client.wait. It polls at growing intervals, as the server would, and holds no thread or connection in between."""
        id, deadline = job_id(job), time.monotonic() + (math.inf if timeout is None else timeout)

        def left() -> float:
            return max(deadline - time.monotonic(), 0)

        pause, overtime = 0.01, 5  # even with no time left, it reads the outcome once
        self._waits.add(left)
        try:
            while True:
                poll = self._start(lambda client: client._poll(id, result_type, left, hold=0), "wait")
                try:
                    if not (await asyncio.wait([poll], timeout=left() + overtime))[0]:
                        raise WaitTimeoutError(id)
                finally:
                    poll.cancel()
                if poll.result() is not PENDING:
                    return poll.result()
                await asyncio.sleep(min(pause * random.uniform(0.8, 1), left()))
                pause, overtime = min(pause * 2, max(0.5, len(self._waits) / _POLLS_PER_SECOND)), 1
        finally:
            self._waits.discard(left)

    def _start(self, function: Callable[[Client], _T], pool: str = "request") -> asyncio.Future[_T]:
        client, abort, queued = copy.copy(self._client), Abort(), time.monotonic()
        client._abort = abort

        def run() -> _T:
            client._retry_for -= time.monotonic() - queued
            return function(client)

        key = (os.getpid(), pool)
        threads = self._pools.get(key) or self._pools.setdefault(key, ThreadPoolExecutor(_THREADS[pool], f"coppice-{pool}"))
        future = asyncio.wrap_future(threads.submit(contextvars.copy_context().run, run))
        future.add_done_callback(lambda _: abort.set() if future.cancelled() else None)
        return future
