"""The errors that the client raises. They keep their fields in `args`, so that they can be pickled."""

from __future__ import annotations


class CoppiceError(Exception):
    """The base of the errors about a request or a job."""


class APIError(CoppiceError):
    """The server refused a request. `type` names the problem, such as "invalid-job"; it is empty if a proxy responded."""

    def __init__(self, status: int, type: str, detail: str) -> None:
        super().__init__(status, type, detail)
        self.status, self.type, self.detail = status, type, detail

    def __str__(self) -> str:
        return f"HTTP {self.status}{' ' if self.type else ''}{self.type}: {self.detail}"


class UnavailableError(CoppiceError):
    """No try of a request succeeded in time. The request may have been applied."""


class JobDeadError(CoppiceError):
    """The job is a dead letter."""

    def __init__(self, id: int, reason: str, error: str) -> None:
        super().__init__(id, reason, error)
        self.id, self.reason, self.error = id, reason, error

    def __str__(self) -> str:
        return f"job {self.id} is dead ({self.reason}): {self.error}"


class JobCancelledError(CoppiceError):
    """The job was cancelled."""

    def __init__(self, id: int, reason: str) -> None:
        super().__init__(id, reason)
        self.id, self.reason = id, reason

    def __str__(self) -> str:
        return f"job {self.id} was cancelled: {self.reason or 'no reason given'}"


class JobSkippedError(CoppiceError):
    """The job was skipped by its handler, or by the guard of a Go worker."""

    def __init__(self, id: int, reason: str) -> None:
        super().__init__(id, reason)
        self.id, self.reason = id, reason

    def __str__(self) -> str:
        return f"job {self.id} was skipped: {self.reason}"


class JobStalledError(CoppiceError):
    """The job cannot go on until the dead letter `stalled_by` is retried or deleted."""

    def __init__(self, id: int, stalled_by: int) -> None:
        super().__init__(id, stalled_by)
        self.id, self.stalled_by = id, stalled_by

    def __str__(self) -> str:
        return f"job {self.id} is stalled by dead letter {self.stalled_by}; see: coppice dlq show {self.stalled_by}"


class WaitTimeoutError(CoppiceError, TimeoutError):
    """The job did not end in time. It is not cancelled."""

    def __init__(self, id: int) -> None:
        super().__init__(id)
        self.id = id

    def __str__(self) -> str:
        return f"timed out waiting for job {self.id}"
