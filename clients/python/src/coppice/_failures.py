"""Reading the errors of handlers, which may be grouped, huge or unprintable."""

from __future__ import annotations

import traceback

from ._outcomes import Cancel, FanOut, Fatal, RetryAfter, Skip, Snooze

_CONTROLS = (Cancel, FanOut, Fatal, RetryAfter, Skip, Snooze)
_MAX_TEXT = 16_384  # the server keeps no more of an error or a stack


def unwrap(error: BaseException) -> list[BaseException]:
    """Returns the errors in nested groups, the one that decides first. No other outcome hides a failure."""
    leaves, unread = [], [error]
    while unread:
        one = unread.pop()
        if any(base.__name__ == "BaseExceptionGroup" for base in type(one).__mro__):  # before Python 3.11 it comes from a package
            unread += reversed(getattr(one, "exceptions", ()))
        else:
            leaves.append(one)
    return sorted(leaves or [error], key=lambda e: (not isinstance(e, Fatal), not isinstance(e, RetryAfter), isinstance(e, _CONTROLS)))


def is_interruption(error: BaseException) -> bool:
    """Reports whether an error or one that led to it is a timeout, a cancellation or an exit. Libraries share no class for timeouts."""
    seen: set[int] = set()
    unread = [error]
    while unread:
        for one in unwrap(unread.pop()):
            if not isinstance(one, Exception) or any("timeout" in base.__name__.lower() for base in type(one).__mro__):
                return True
            if id(one) not in seen:
                seen.add(id(one))
                unread += [cause for cause in (one.__cause__, one.__context__) if cause is not None]
    return False


def describe(error: BaseException) -> str:
    name = type(error).__name__
    try:
        message = str(error)
    except BaseException:
        message = ""
    return clean((message if isinstance(error, _CONTROLS) else f"{name}: {message}") if message else name)


def stack(error: BaseException) -> str:
    try:
        return clean("".join(traceback.format_exception(type(error), error, error.__traceback__)))
    except BaseException:
        return ""


def clean(text: str) -> str:
    if len(text) > _MAX_TEXT:
        text = text[: _MAX_TEXT // 2] + "..." + text[-_MAX_TEXT // 2 :]
    return text.encode(errors="backslashreplace").decode()
