"""Once-only steps. The server knows which are in flight, and makes a dead letter of a job that fails during one."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import Callable
from typing import Any

from . import _json
from ._claim import Claim
from ._errors import APIError, CoppiceError, UnavailableError
from ._outcomes import Interrupted, NotDone

_END_RETRIES = 30  # seconds for which an interrupted handler still tries to record a step's end


class Step:
    def __init__(self, attempt: Claim, name: str) -> None:
        self._attempt, self._name = attempt, name
        self._begun = False
        self._result: Any = None

    def run(self, function: Callable[[], object]) -> Any:
        self._begin()
        if self._begun:
            try:
                value = function()
                if inspect.iscoroutine(value):
                    value.close()
                    raise NotDone(TypeError(f"step {self._name!r} is asynchronous: use await job.once_async"))
            except NotDone as error:
                self._withdraw()
                raise self._inner(error) from error.__cause__
            self._record(value)
        return self._result

    async def run_async(self, function: Callable[[], object]) -> Any:
        try:
            await _to_the_end(self._begin)
        except asyncio.CancelledError:
            if self._begun:
                await _to_the_end(self._withdraw)
            raise
        if self._begun:
            try:
                value = function()
                if inspect.isawaitable(value):
                    value = await value
            except NotDone as error:
                await _to_the_end(self._withdraw)
                raise self._inner(error) from error.__cause__
            await _to_the_end(lambda: self._record(value))
        return self._result

    def _body(self, **fields: object) -> bytes:
        return _json.encode({"claim": self._attempt.facts["claim"], "name": self._name, **fields})

    def _begin(self) -> None:
        attempt = self._attempt
        if attempt.reason is not None:
            raise Interrupted(attempt.reason)
        token = object()
        if attempt.steps.setdefault(self._name, token) is not token:
            raise RuntimeError(f"step {self._name!r} has already begun in this attempt, and may have taken effect")
        try:
            response = attempt.request("POST", "steps/begin", self._body())
        except Interrupted:
            self._withdraw()  # a try may have arrived
            raise
        except APIError:
            del attempt.steps[self._name]
            raise
        if response["status"] == "done":
            del attempt.steps[self._name]
            self._result = response.get("result")
            return
        if response["status"] == "cancel":
            attempt.interrupt("cancelled")
        if attempt.reason is not None:
            self._withdraw()
            raise Interrupted(attempt.reason)
        self._begun = True

    def _record(self, value: object) -> None:
        body = self._body(done=True, result=value)
        self._attempt.request("POST", "steps/end", body, last_tries=_END_RETRIES)
        del self._attempt.steps[self._name]
        self._result = _json.decode(body)["result"]  # as later attempts will get it

    def _withdraw(self) -> None:
        attempt, body = self._attempt, self._body(done=False)
        with contextlib.suppress(APIError, Interrupted):
            try:
                attempt.transport.request("POST", attempt.path("steps/end"), body, timeout=5, retry_for=0)
                del attempt.steps[self._name]
            except UnavailableError:  # the name stays taken: that try may arrive late, and would withdraw a new beginning
                attempt.request("POST", "steps/end", body, last_tries=_END_RETRIES)

    def _inner(self, error: NotDone) -> BaseException:
        """Returns what to raise instead, since an enclosing step must not take the error for its own.

        A once-only job does, if its handler lets the error pass.
        """
        inner = error.error if isinstance(error.error, BaseException) else CoppiceError(error.error)
        self._attempt.not_done.append(inner)
        return inner


async def _to_the_end(function: Callable[[], None]) -> None:
    """Calls the function in a thread, and postpones a cancellation until it has returned."""
    future, cancellation = asyncio.get_running_loop().run_in_executor(None, function), None
    while not future.done():
        try:
            await asyncio.wait([future])
        except asyncio.CancelledError as error:
            cancellation = error
    failure = future.exception()
    if raised := cancellation or failure:
        raise raised
