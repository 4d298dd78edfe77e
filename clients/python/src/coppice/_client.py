"""Inserting jobs, and waiting for them."""

from __future__ import annotations

import math
import os
import re
import time
import uuid
from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Any

from . import _json
from ._document import JobDocument
from ._errors import JobCancelledError, JobDeadError, JobSkippedError, JobStalledError, UnavailableError, WaitTimeoutError
from ._http import Transport


@dataclass(frozen=True)
class Inserted:
    """What an insert did."""

    id: int
    """The job or root; for a duplicate, the live job that holds its dedup key."""
    ids: list[int]
    """In the order of the document; 0 for a job that was skipped."""
    inserted: int
    """The number of new jobs."""
    duplicate: bool
    """A live job holds the dedup key. The next three fields describe that job."""
    replaced: bool
    closing: bool
    stalled: bool


class Client:
    """A connection to the API, which threads may share.

    `url` and `token` default to COPPICE_API_URL and COPPICE_API_TOKEN. An insert is repeated for up to `retry_for` seconds
    while the server is unavailable.
    """

    def __init__(self, url: str | None = None, token: str | None = None, *, retry_for: float = 60) -> None:
        url = os.environ.get("COPPICE_API_URL") if url is None else url
        token = os.environ.get("COPPICE_API_TOKEN") if token is None else token
        if not url:
            raise ValueError("no URL: pass the address of coppice serve, or set COPPICE_API_URL")
        if not token:
            raise ValueError("no token: pass one from coppice token create, or set COPPICE_API_TOKEN")
        self._transport = Transport(url, token)
        self._retry_for = retry_for

    def __repr__(self) -> str:
        return f"Client({self._transport.url!r})"

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        self._transport.close()

    def insert(self, job: JobDocument, *, idempotency_key: str | None = None) -> Inserted:
        """Inserts a job, or a tree if it has children, once however often the request is repeated.

        With your own `idempotency_key`, a later call with the same key and job inserts nothing either, for 24 hours.
        """
        if not isinstance(job, dict):
            raise TypeError(f'a job is a dict such as {{"kind": "resize", "args": {{}}}}, not {type(job).__name__}')
        is_tree = job.get("children") is not None or job.get("open") is not None
        return _inserted(self._post("/trees" if is_tree else "/jobs", job, idempotency_key))

    def insert_many(self, jobs: Iterable[JobDocument], *, idempotency_key: str | None = None) -> list[Inserted]:
        """Inserts jobs and trees in one transaction: all or none."""
        listed = list(jobs)
        return [_inserted(one) for one in self._post("/jobs/batch", {"jobs": listed}, idempotency_key)["jobs"]] if listed else []

    def wait(self, job: Inserted | int, *, timeout: float | None = None) -> Any:
        """Returns a job's result, or None if it has none. It keeps waiting while the server is unavailable.

        Raises JobDeadError, JobCancelledError, JobStalledError, JobSkippedError, WaitTimeoutError after `timeout` seconds, or
        an APIError of type "not-found" if the job is unknown or its history was not kept.
        """
        id = job.id if isinstance(job, Inserted) else int(job)
        deadline = time.monotonic() + (math.inf if timeout is None else timeout)

        def left() -> float:
            return max(deadline - time.monotonic(), 0)

        def path() -> str:
            return f"/jobs/{id}/outcome?wait={min(left(), 20):.3f}"

        while True:
            try:
                response = self._transport.request("GET", path, timeout=min(left(), 20) + 5, retry_for=left())
            except UnavailableError as error:
                raise WaitTimeoutError(id) from error
            outcome, text = response["outcome"], response.get("error", "")
            if outcome == "completed":
                return response.get("result")
            if outcome == "dead":
                raise JobDeadError(id, response.get("reason", ""), text)
            if outcome == "cancelled":
                raise JobCancelledError(id, text)
            if outcome == "skipped":
                raise JobSkippedError(id, text)
            if outcome == "stalled":
                raise JobStalledError(id, response["stalled_by"])
            if left() == 0:
                raise WaitTimeoutError(id)

    def _post(self, path: str, body: object, key: str | None) -> Any:
        if key is not None and not re.fullmatch(r"[ -~]{1,255}", key):
            raise ValueError("an idempotency key has 1 to 255 printable ASCII characters")
        return self._transport.request("POST", path, _json.encode(body), key=key or str(uuid.uuid4()), retry_for=self._retry_for)


def _inserted(response: dict[str, Any]) -> Inserted:
    return Inserted(**{field.name: response[field.name] for field in fields(Inserted)})
