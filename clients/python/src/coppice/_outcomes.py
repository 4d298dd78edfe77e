"""How a handler ends its job other than with a result. Each of these may be raised or returned."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta
from typing import Literal

from ._document import Duration, JobDocument

Reason = Literal["cancelled", "timeout", "shutdown", "lost"]


class Fatal(Exception):
    """Makes the job a dead letter without further attempts."""


class Cancel(Exception):
    """Cancels the job. The message is the reason."""


class Skip(Exception):
    """Completes the job as skipped, without a result. Jobs that depend on it run. The message is the reason."""


class RetryAfter(Exception):
    """Fails the attempt, and retries after `delay` instead of the backoff."""

    def __init__(self, delay: Duration | timedelta, message: str = "") -> None:
        super().__init__(delay, message)
        self.delay, self.message = _duration(delay), message

    def __str__(self) -> str:
        return str(self.message) or f"retry after {self.delay}"


class Snooze(Exception):
    """Runs the job again after `delay`, without using an attempt."""

    def __init__(self, delay: Duration | timedelta) -> None:
        super().__init__(delay)
        self.delay = _duration(delay)


class FanOut(Exception):
    """Gives the job children. The finalizer of its kind runs after them. From a finalizer, it starts another round."""

    def __init__(self, children: Iterable[JobDocument]) -> None:
        if isinstance(children, (dict, str)):
            raise TypeError("FanOut takes a list of jobs")
        self.children = list(children)
        super().__init__(self.children)

    def __str__(self) -> str:
        return f"fan out to {len(self.children)} children"


class NotDone(Exception):
    """Says that once-only work certainly did not happen, so that it may run again. After any other error, the job asks.

    `error` is a message, or the error that decides what follows, such as a RetryAfter or a Fatal.
    If a step raises it, `job.once` raises `error` instead, or a CoppiceError for a message. A once-only job whose handler lets that
    error pass says that nothing has happened outside its steps.
    """

    def __init__(self, error: BaseException | str = "the work was not done") -> None:
        super().__init__(error)
        self.error = error


class Interrupted(BaseException):
    """Raised by a Job's methods when its handler should stop. Like KeyboardInterrupt, `except Exception` lets it pass."""

    def __init__(self, reason: Reason) -> None:
        super().__init__(reason)
        self.reason = reason


def _duration(delay: Duration | timedelta) -> Duration:
    if isinstance(delay, str):
        return delay
    return round(max(delay.total_seconds() if isinstance(delay, timedelta) else delay, 0), 3)
