"""Insert, wait for and run Coppice jobs over the HTTP API."""

from ._client import Client, Inserted
from ._document import Backoff, Duration, JobDocument, WaitFor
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
from ._job import Children, DeadChild, Job, Result
from ._outcomes import Cancel, FanOut, Fatal, Interrupted, RetryAfter, Skip, Snooze
from ._worker import Worker

__all__ = [
    "APIError",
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
    "Interrupted",
    "Job",
    "JobCancelledError",
    "JobDeadError",
    "JobDocument",
    "JobSkippedError",
    "JobStalledError",
    "Result",
    "RetryAfter",
    "Skip",
    "Snooze",
    "UnavailableError",
    "WaitFor",
    "WaitTimeoutError",
    "Worker",
]
