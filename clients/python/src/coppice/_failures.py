"""Reading the errors of handlers, which may be grouped, huge or unprintable."""

from __future__ import annotations

import traceback

from ._outcomes import Cancel, FanOut, Fatal, NotDone, RetryAfter, Skip, Snooze

_CONTROLS = (Cancel, FanOut, Fatal, RetryAfter, Skip, Snooze)
_MAX_TEXT = 16_384  # the server keeps no more of an error or a stack


def members(error: BaseException) -> list[BaseException]:
    """Returns the errors in nested groups, or else the error itself."""
    leaves, unread = [], [error]
    while unread:
        one = unread.pop()
        if any(base.__name__ == "BaseExceptionGroup" for base in type(one).__mro__):  # before Python 3.11 it comes from a package
            unread += reversed(getattr(one, "exceptions", ()))
        else:
            leaves.append(one)
    return leaves or [error]


def unwrap(error: BaseException) -> list[BaseException]:
    """Returns the errors in nested groups and in NotDone, the one that decides first. No other outcome hides a failure."""
    leaves = []
    for one in members(error):
        leaves += unwrap(one.error) if isinstance(one, NotDone) and isinstance(one.error, BaseException) else [one]
    return sorted(leaves, key=lambda e: (not isinstance(e, Fatal), not isinstance(e, RetryAfter), isinstance(e, _CONTROLS)))


def describe(error: BaseException) -> str:
    name = type(error).__name__
    try:
        message = str(error)
    except BaseException:
        message = ""
    return clean((message if isinstance(error, (*_CONTROLS, NotDone)) else f"{name}: {message}") if message else name)


def stack(error: BaseException) -> str:
    try:
        return clean("".join(traceback.format_exception(type(error), error, error.__traceback__)))
    except BaseException:
        return ""


def clean(text: str) -> str:
    if len(text) > _MAX_TEXT:
        text = text[: _MAX_TEXT // 2] + "..." + text[-_MAX_TEXT // 2 :]
    return text.encode(errors="backslashreplace").decode()
