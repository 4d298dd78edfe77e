"""Inserting jobs, waiting for them, and reading and changing them."""

from __future__ import annotations

import math
import os
import re
import tempfile
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, fields
from typing import Any, TypedDict, TypeVar, cast, overload
from urllib.parse import quote

from . import _json, _sql, _trace
from ._builders import checked, given
from ._claim import current
from ._document import JobDocument
from ._errors import (
    APIError,
    CoppiceError,
    JobCancelledError,
    JobDeadError,
    JobSkippedError,
    JobStalledError,
    UnavailableError,
    WaitTimeoutError,
)
from ._http import Abort, Transport
from ._responses import AttemptLog, JobInfo, SentSignal
from ._sql import InsertedTx
from ._typed import from_json

_T = TypeVar("_T")
PENDING = object()


@dataclass(frozen=True)
class Inserted:
    """What an insert did."""

    id: int
    """The job or root; for a duplicate, the job that holds its dedup key."""
    ids: list[int]
    """In the order of the document; 0 for a job that was skipped."""
    inserted: int
    """The number of new jobs."""
    duplicate: bool
    """Another job holds the dedup key. The next three fields describe that job."""
    replaced: bool
    closing: bool
    stalled: bool


class ResultRow(TypedDict):
    """A child, in any state."""

    id: int
    key: str | None
    kind: str
    state: str
    args: Any
    result: Any
    error: str | None


class Client:
    """A connection to the API, which threads and forked processes may share.

    `url` and `token` default to COPPICE_API_URL and COPPICE_API_TOKEN. A request is repeated for up to `retry_for` seconds
    while the server is unavailable. `trace_context` returns the "traceparent" and "tracestate" for an insert; the default is
    OpenTelemetry's current span, or else the context of the running job.
    """

    def __init__(
        self, url: str | None = None, token: str | None = None, *, retry_for: float = 60, trace_context: _trace.Source | None = None
    ) -> None:
        url = os.environ.get("COPPICE_API_URL") if url is None else url
        token = os.environ.get("COPPICE_API_TOKEN") if token is None else token
        if not url:
            raise ValueError("no URL: pass the address of coppice serve, or set COPPICE_API_URL")
        if not token:
            raise ValueError("no token: pass one from coppice token create, or set COPPICE_API_TOKEN")
        self._transport = Transport(url, token)
        self._retry_for = retry_for
        self._trace_context = trace_context
        self._settings = _sql.ServerSettings()
        self._abort: Abort | None = None  # AsyncClient makes each call on a copy that has one

    def __repr__(self) -> str:
        return f"Client({self._transport.url!r})"

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        self._transport.close()

    def insert(self, job: JobDocument, *, idempotency_key: str | None = None, tenant: str | int | None = None) -> Inserted:
        """Inserts a job, or a tree if it has children, once however often the request is repeated.

        With your own `idempotency_key`, a later call with the same key and job inserts nothing either, for 24 hours.
        `tenant` selects the node in a cluster, which requires it. A single server ignores it.
        """
        is_tree = checked(job).get("children") is not None or job.get("open") is not None
        return _inserted(self._post("/trees" if is_tree else "/jobs", job, idempotency_key, tenant))

    def insert_many(
        self, jobs: Iterable[JobDocument], *, idempotency_key: str | None = None, tenant: str | int | None = None
    ) -> list[Inserted]:
        """Inserts jobs and trees in one transaction: all or none."""
        listed = list(jobs)
        return [_inserted(one) for one in self._post("/jobs/batch", {"jobs": listed}, idempotency_key, tenant)["jobs"]] if listed else []

    def insert_tx(
        self,
        connection: object,
        job: JobDocument,
        *,
        schema: str | None = None,
        allow_plaintext: bool = False,
        tenant: str | int | None = None,
    ) -> InsertedTx:
        """Inserts a job or tree in the transaction of a connection, cursor or session of psycopg, psycopg2, Django or SQLAlchemy.

        The database cannot encrypt args, so it raises CoppiceError if the server would, unless `allow_plaintext` is set. `schema`
        defaults to the server's. With both, the server is not contacted, so pass `tenant` only to a cluster. An invalid job raises the
        driver's error.
        """
        return _sql.insert(connection, *self._for_sql(job, schema, allow_plaintext, tenant))

    @overload
    def wait(self, job: Inserted | InsertedTx | int, *, timeout: float | None = None) -> Any: ...
    @overload
    def wait(self, job: Inserted | InsertedTx | int, *, timeout: float | None = None, result_type: type[_T]) -> _T: ...
    def wait(self, job: Inserted | InsertedTx | int, *, timeout: float | None = None, result_type: Any = Any) -> Any:
        """Returns a job's result as `result_type`, or None if it has none. It keeps waiting while the server is unavailable.

        Raises JobDeadError, JobCancelledError, JobStalledError, JobSkippedError, WaitTimeoutError after `timeout` seconds, or
        an APIError of type "not-found" if the job is unknown or its history was not kept.
        """
        id, deadline = job_id(job), time.monotonic() + (math.inf if timeout is None else timeout)
        if attempt := current.get():
            attempt.note_blocking(id)
        try:
            while True:
                result = self._poll(id, result_type, lambda: max(deadline - time.monotonic(), 0), hold=20)
                if result is not PENDING:
                    return result
        finally:
            if attempt:
                attempt.note_blocking(None)

    def get(self, job: Inserted | InsertedTx | int) -> JobInfo:
        """Returns a job that is live, dead or in the history."""
        return cast(JobInfo, self._request("GET", f"/jobs/{job_id(job)}"))

    def logs(self, job: Inserted | InsertedTx | int) -> list[AttemptLog]:
        """Returns the kept logs of a job's attempts, oldest first."""
        return list(self._request("GET", f"/jobs/{job_id(job)}/logs")["attempts"])

    def results(self, job: Inserted | InsertedTx | int, *, partial: bool = False) -> Iterator[ResultRow]:
        """Yields a job's children, oldest first. If some are no longer stored, it raises APIError unless `partial` is set."""

        def rows() -> Iterator[Any]:
            # With a file, a broken download can be repeated, and the server does not drop a slow caller.
            with tempfile.SpooledTemporaryFile(8 << 20) as file:
                yield self._request("GET", f"/trees/{job_id(job)}/results{'?partial=true' if partial else ''}", into=file)
                file.seek(0)
                for row in map(_json.decode, file):
                    if isinstance(row["result"], list) and row["result"][:1] == ["coppice.encrypted"]:
                        raise APIError(409, "encrypted-job", f"job {row['id']} has completed, but its result is encrypted")
                    yield row

        started = rows()
        next(started)  # downloads now
        return started

    def cancel(self, job: Inserted | InsertedTx | int, *, reason: str | None = None) -> None:
        """Cancels a job and its descendants. Running ones are asked to stop. It raises APIError if the job has ended otherwise."""
        try:
            self._request("POST", f"/jobs/{job_id(job)}/cancel", given(below=True, reason=reason))
        except APIError as error:
            if error.type != "job-not-live" or self.get(job)["state"] != "cancelled":  # an earlier try may have done it
                raise

    def signal(
        self,
        job: Inserted | InsertedTx | int,
        name: str | None = None,
        payload: object = None,
        *,
        reject: bool = False,
        reason: str | None = None,
    ) -> SentSignal:
        """Completes the step at or below `job` that waits for `name`, with `payload` as its result. `reject` makes it a dead letter."""
        body = given(name=name, payload=payload, reject=reject, reason=reason)
        return cast(SentSignal, self._request("POST", f"/jobs/{job_id(job)}/signal", body))

    def retry(
        self,
        job: Inserted | InsertedTx | int,
        *,
        only: bool = False,
        reopen: bool = False,
        detach: bool = False,
        again: bool = False,
        release: bool = False,
        allow: Sequence[str] = (),
        allow_undone: bool = False,
        reason: str | None = None,
    ) -> int:
        """Retries a dead or stalled job with its tree, and returns the number of restored jobs: 0 if it is neither.

        The options are those of `coppice dlq retry`. A refusal raises CoppiceError. To retry a dead job is to say that its once-only
        work has not happened. To say so of the job that stalls another, name that job, or pass `allow=["undecided"]`.
        """
        options = given(only=only, reopen=reopen, detach=detach, again=again, release=release, allow_undone=allow_undone, reason=reason)
        codes = [allow] if isinstance(allow, str) else list(allow)
        found = self.get(job)
        id = found["id"] if found["state"] == "dead" else found.get("stalled_by", found["id"])
        if id != found["id"] and "undecided" not in codes and self.get(id).get("step_in_flight"):
            raise CoppiceError(
                f"job {found['id']} waits for job {id}, whose once-only work may have happened; complete that job, or else retry it"
            )
        body = {"ids": [id], **{name: value for name, value in {**options, "allow": codes}.items() if value}}
        response = self._request("POST", "/dead-letters/retry", body)
        for refusal in response["refusals"]:
            if refusal["because"] != "not_dead":
                raise CoppiceError(refusal["sentence"])
        if response.get("shortfall") and not response["refusals"]:
            raise CoppiceError(f"the retry is incomplete: {response['shortfall']}")
        return int(response["jobs"])

    def _poll(self, id: int, result_type: Any, left: Callable[[], float], hold: float) -> Any:
        """Returns the result, or PENDING if time is left. The server may hold the request for `hold` seconds."""

        def path() -> str:
            return f"/jobs/{id}/outcome?wait={min(left(), hold):.3f}"

        try:
            response = self._transport.request("GET", path, timeout=min(left(), 20) + 5, retry_for=min(left(), 30), abort=self._abort)
        except UnavailableError as error:
            if left() == 0:
                raise WaitTimeoutError(id) from error
            return PENDING
        outcome, text = response["outcome"], response.get("error", "")
        if outcome == "completed":
            return from_json(result_type, response.get("result"), "result")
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
        return PENDING

    def _for_sql(self, job: JobDocument, schema: str | None, allow_plaintext: bool, tenant: str | int | None) -> tuple[str, str]:
        document = _json.encode(_trace.add(checked(job), _trace.current(self._trace_context))).decode()
        schema, cluster = self._settings.target(self._request, schema, allow_plaintext)
        if tenant is None and cluster:
            raise CoppiceError("an insert into a cluster needs a tenant")
        return _sql.statement_for(schema, None if tenant is None or cluster is False else str(tenant)), document

    def _post(self, path: str, body: object, key: str | None, tenant: str | int | None) -> Any:
        if tenant is not None:
            path += "?tenant=" + quote(str(tenant), safe="")
        if key is not None and not re.fullmatch(r"[ -~]{1,255}", key):
            raise ValueError("an idempotency key has 1 to 255 printable ASCII characters")
        return self._request(
            "POST", path, body, headers={"Idempotency-Key": key or str(uuid.uuid4()), **_trace.current(self._trace_context)}
        )

    def _request(self, method: str, path: str, body: object = None, at_most: float = math.inf, **options: Any) -> Any:
        data = None if body is None else _json.encode(body)
        try:
            return self._transport.request(method, path, data, retry_for=min(self._retry_for, at_most), abort=self._abort, **options)
        except APIError as error:
            if error.type != "no-such-route":
                raise
            raise APIError(
                error.status, error.type, f"the server is older than this client, or the URL is wrong: {error.detail}"
            ) from None


def job_id(job: Inserted | InsertedTx | int) -> int:
    return job.id if isinstance(job, (Inserted, InsertedTx)) else int(job)


def _inserted(response: dict[str, Any]) -> Inserted:
    return Inserted(**{field.name: response[field.name] for field in fields(Inserted)})
