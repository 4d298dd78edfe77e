"""Insert, wait for and run Coppice jobs over the HTTP API."""

from ._async_client import AsyncClient
from ._builders import chain, job, wait_for
from ._client import Client, Inserted, ResultRow
from ._document import Backoff, Duration, JobDocument, Need, WaitFor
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
from ._job import Children, DeadChild, Job, Result, Tick
from ._outcomes import Cancel, FanOut, Fatal, Interrupted, NotDone, RetryAfter, Skip, Snooze
from ._responses import AttemptLog, JobInfo, SentSignal
from ._sql import InsertedTx
from ._typed import convert
from ._worker import Worker

__all__ = [
    "APIError",
    "AsyncClient",
    "AttemptLog",
    "Backoff",
    "Cancel",
    "Children",
    "Client",
    "CoppiceError",
    "DeadChild",
    "Duration",
    "FanOut",
    "Fatal",
    "Inserted",
    "InsertedTx",
    "Interrupted",
    "Job",
    "JobCancelledError",
    "JobDeadError",
    "JobDocument",
    "JobInfo",
    "JobSkippedError",
    "JobStalledError",
    "Need",
    "NotDone",
    "Result",
    "ResultRow",
    "RetryAfter",
    "SentSignal",
    "Skip",
    "Snooze",
    "Tick",
    "UnavailableError",
    "WaitFor",
    "WaitTimeoutError",
    "Worker",
    "chain",
    "convert",
    "job",
    "wait_for",
]
