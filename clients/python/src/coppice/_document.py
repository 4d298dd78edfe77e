"""The document that defines a job or a tree."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, TypedDict, Union

Duration = Union[float, str]
"""Seconds, or a string with a unit, such as "90m"."""


class Backoff(TypedDict, total=False):
    """The delays between attempts."""

    base: Duration
    factor: float
    cap: Duration
    jitter: float


class _Signal(TypedDict):
    name: str


class WaitFor(_Signal, total=False):
    """Makes a job a step that waits for the signal `name`."""

    timeout: Duration
    prompt: str


class _Kind(TypedDict):
    kind: str


class JobDocument(_Kind, total=False):
    """A job and its descendants. Only `kind` is required. Children do not inherit the queue."""

    args: Any
    children: Sequence[JobDocument]
    key: str

    queue: str
    priority: int
    delay: Duration
    run_at: str
    group: str
    limit: str
    max_running: int

    max_attempts: int
    timeout: Duration
    max_age: Duration
    backoff: Backoff
    on_lost: Literal["retry", "dead_letter"]

    dedup_key: str
    on_duplicate: Literal["ignore", "replace", "skip"]

    on_dead: Literal["wait", "proceed", "fail"]
    on_missing: Literal["proceed", "cancel"]
    tolerate: int
    tolerate_ratio: float
    deadline: Duration
    open: Duration

    subject: str
    origin: str

    wait_for: WaitFor
    expect: Sequence[str]

    tags: Sequence[str]
    meta: Mapping[str, str]
    keep_for: Duration
