"""What a worker runs, and how."""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field

from ._policy import Policy

Handlers = dict[tuple[str, bool], Callable[..., object]]
"""By kind, and by whether it is the finalizer."""


@dataclass(eq=False)
class BatchOptions:
    size: int
    wait: float
    calls: int | None
    key: Callable[..., Hashable] | None

    def __post_init__(self) -> None:
        if not isinstance(self.size, int) or not 1 <= self.size <= 10_000:
            raise ValueError(f"size is from 1 to 10,000, not {self.size!r}")
        if not isinstance(self.wait, (int, float)) or not 0 <= self.wait <= 3600:
            raise ValueError(f"wait is from 0 to 3,600 seconds, not {self.wait!r}")
        if self.calls is not None and (not isinstance(self.calls, int) or self.calls < 1):
            raise ValueError(f"calls is at least 1, or None for no limit, not {self.calls!r}")
        if self.key is not None and (not callable(self.key) or inspect.iscoroutinefunction(self.key)):
            raise TypeError("key is a function of a job, and not an async one")


@dataclass
class Settings:
    queues: list[str]
    concurrency: int
    lease: float
    timeout: float | None
    grace: float
    name: str | None
    processes: int
    max_jobs_per_process: int | None
    max_memory_per_process: float | None
    health: int | str | None
    prefetch: int = 0
    nodes: list[int] | None = None
    version: str | None = None
    handlers: Handlers = field(default_factory=dict)
    batches: dict[tuple[str, bool], BatchOptions] = field(default_factory=dict)  # of the handlers that take batches

    def __post_init__(self) -> None:
        if not self.queues:
            raise ValueError("queues is empty")
        if not isinstance(self.concurrency, int) or not 1 <= self.concurrency <= 10_000:
            raise ValueError(f"concurrency is from 1 to 10,000, not {self.concurrency!r}")
        if not 1 <= self.lease <= 3600:
            raise ValueError(f"lease is from 1 to 3,600 seconds, not {self.lease!r}")
        if not (self.grace >= 0 and (self.timeout is None or self.timeout >= 0)):
            raise ValueError("grace and timeout must not be negative")
        if not isinstance(self.processes, int) or not 0 <= self.processes <= 1_000:
            raise ValueError(f"processes is from 0 to 1,000, or True for one on each core, not {self.processes!r}")
        if not isinstance(self.prefetch, int) or not 0 <= self.prefetch <= 1_000:
            raise ValueError(f"prefetch is from 0 to 1,000, not {self.prefetch!r}")
        if self.prefetch and self.processes:
            raise ValueError("prefetch cannot be combined with processes")
        for name in ("max_jobs_per_process", "max_memory_per_process"):
            limit = getattr(self, name)
            if limit is not None and not limit > 0:
                raise ValueError(f"{name} must be positive, not {limit!r}")
            if limit is not None and not self.processes:
                raise ValueError(f"{name} needs processes")
        if self.version is not None and not (isinstance(self.version, str) and re.fullmatch("[ -~]{0,128}", self.version)):
            raise ValueError(f"version, or COPPICE_APP_VERSION, is a string of up to 128 printable ASCII characters, not {self.version!r}")
        if self.health is not None:
            self.health_address()
        for (kind, _), options in self.batches.items():
            self.check_fit(kind, options)

    def policy(self) -> Policy:
        return Policy(self.timeout, isolated=bool(self.processes))

    def check_fit(self, kind: str, options: BatchOptions) -> None:
        if options.size > self.concurrency and not self.processes:
            raise ValueError(f"each job takes a slot, so batches of {kind!r} need a concurrency of {options.size}, not {self.concurrency}")

    def health_address(self) -> tuple[str, int]:
        host, colon, port = str(self.health).rpartition(":")
        if not port.isdecimal() or int(port) > 65_535:
            raise ValueError(f"health is a PORT or HOST:PORT, not {self.health!r}")
        return host.strip("[]") if colon else "127.0.0.1", int(port)
