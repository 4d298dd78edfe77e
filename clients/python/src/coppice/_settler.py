"""Recording outcomes in batches."""

from __future__ import annotations

import queue
from collections.abc import Callable

from ._attempt import Attempt
from ._errors import APIError
from ._http import Abort, Transport, log

_MAX_ITEMS = 1_000
_MAX_BYTES = 1 << 20  # a batch ends with the item that exceeds it


class Settler:
    """Keeps one request in flight, with the outcomes that have gathered meanwhile. It passes each attempt to `done` once."""

    def __init__(self, transport: Transport, abort: Abort, done: Callable[[list[Attempt]], None]) -> None:
        self._transport, self._abort, self._done = transport, abort, done
        self._pending: queue.SimpleQueue[Attempt | None] = queue.SimpleQueue()

    def add(self, attempt: Attempt, outcome: bytes) -> None:
        attempt.outcome = outcome
        self._pending.put(attempt)

    def close(self) -> None:
        self._pending.put(None)

    def run(self) -> None:
        while True:
            batches: dict[str, list[Attempt]] = {}  # by registration
            count = size = 0
            while count == 0 or (count < _MAX_ITEMS and size < _MAX_BYTES and not self._pending.empty()):
                attempt = self._pending.get()
                if attempt is None:
                    return
                if attempt.stale:
                    self._done([attempt])
                    continue
                batches.setdefault(attempt.worker, []).append(attempt)
                count, size = count + 1, size + len(attempt.outcome or b"")
            for batch in batches.values():
                self._send(batch)

    def _item(self, attempt: Attempt) -> bytes:
        """Returns the outcome, which says whether a log follows, so that the server can tell if that is lost."""
        item = attempt.outcome or b""
        return item[:-1] + b',"logged":true}' if attempt.log is not None else item

    def _send(self, batch: list[Attempt]) -> None:
        body = b'{"outcomes":[' + b",".join(self._item(attempt) for attempt in batch) + b"]}"
        try:
            responses = self._transport.request("POST", batch[0].worker + "/settle", body, abort=self._abort)["outcomes"]
        except APIError as error:
            if error.type in ("stale-claim", "worker-gone"):
                responses = [{"status": "stale"}] * len(batch)
            elif error.status not in (400, 413, 422):
                raise
            elif len(batch) == 1:
                responses = [{"status": "invalid", "error": error.detail}]
            else:  # find the item that is to blame
                self._send(batch[: len(batch) // 2])
                self._send(batch[len(batch) // 2 :])
                return
        done = []
        for attempt, response in zip(batch, responses):
            if response["status"] == "try_again":
                self._pending.put(attempt)
            elif response["status"] == "invalid" and not attempt.refused:
                attempt.refused = True
                self.add(attempt, attempt.fatal(f"the server refused the outcome: {response.get('error')}"))
            else:
                if response["status"] == "stale":
                    log.warning("coppice: %s is no longer held by this worker", attempt)
                elif response.get("error"):
                    log.warning("coppice: %s failed: %s", attempt, response["error"])
                    attempt.log_status = "failed"
                done.append(attempt)
        self._done(done)  # together, so that one claim fills their slots
        if all(response["status"] == "try_again" for response in responses):
            self._abort.event.wait(0.1)
