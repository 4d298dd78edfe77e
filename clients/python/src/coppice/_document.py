"""The document that defines a job or a tree."""

# "make generate" writes the fields of these classes from docs/tree.schema.json.

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Literal, TypedDict, Union

Duration = Union[float, str]
"""Seconds, or a string with a unit, such as "90m"."""


class Backoff(TypedDict, total=False):
    """The delays between attempts."""

    base: Duration
    cap: Duration
    factor: float
    jitter: float


class _Signal(TypedDict):
    name: str


class WaitFor(_Signal, total=False):
    """Makes a job a step that waits for the signal `name`."""

    prompt: str
    timeout: Duration


class _Kind(TypedDict):
    kind: str


class JobDocument(_Kind, total=False):
    """A job and its descendants. Only `kind` is required. Children do not inherit the queue."""

    after: Sequence[str]
    args: Any
    backoff: Backoff
    children: Sequence[JobDocument]
    deadline: Duration
    dedup_key: str
    delay: Duration
    expect: Sequence[str]
    group: str
    keep_for: Duration
    key: str
    limit: str
    max_age: Duration
    max_attempts: int
    max_running: int
    meta: Mapping[str, str]
    on_dead: Literal["wait", "proceed", "fail"]
    on_duplicate: Literal["ignore", "replace", "skip"]
    on_failure: JobDocument
    on_failure_undoes: bool
    on_failure_when: Sequence[str]
    on_lost: Literal["retry", "dead_letter"]
    on_missing: Literal["proceed", "cancel"]
    open: Duration
    origin: str
    priority: int
    queue: str
    run_at: str
    subject: str
    tags: Sequence[str]
    timeout: Duration
    tolerate: int
    tolerate_ratio: float
    wait_for: WaitFor
