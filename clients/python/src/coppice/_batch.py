"""One call of a batch handler."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ._attempt import Attempt
from ._claim import Claim
from ._errors import CoppiceError
from ._failures import describe, unwrap
from ._handler_args import args_type, read_args
from ._job import Job
from ._outcomes import Cancel, FanOut, Fatal, Reason, Skip


class Batch(Attempt):
    """Executors run it like one attempt. Its item to settle has a line for each member."""

    def __init__(self, members: Sequence[Attempt]) -> None:
        first = members[0]
        facts: dict[str, Any] = {name: first.facts[name] for name in ("id", "kind", "queue", "timeout") if name in first.facts}
        super().__init__(first.transport, first.worker, {**facts, "group": any(m.facts.get("group") for m in members)}, first.policy)
        self._members, self._wanted = members, set[Claim](members)
        self._left_out: dict[Attempt, bytes] = {}  # the items of members whose args or inputs could not be read
        for member in members:
            member.batch = self
            if member.reason is not None:
                self.note_interrupted(member, member.reason)

    @property
    def members(self) -> Sequence[Attempt]:
        return self._members

    def __str__(self) -> str:
        return f"the batch of {self._members[0]}"

    def note_interrupted(self, member: Claim, reason: Reason) -> None:
        """Interrupts the call once no member needs it."""
        self._wanted.discard(member)
        if not self._wanted:
            super().interrupt(reason)

    def interrupt(self, reason: Reason, *, stale: bool = False) -> None:
        for member in self._members:
            member.interrupt(reason, stale=stale)
        super().interrupt(reason)

    def write_log(self, data: bytes) -> None:
        if len(self._members) == 1:  # otherwise it is unknown which job the line is about
            self._members[0].write_log(data)

    def item(self, **fields: object) -> bytes:
        return self._each(lambda member: member.item(**fields))

    def unstarted(self) -> bytes:
        return self._each(Attempt.unstarted)

    def given_up(self) -> bytes:
        for member in self._members:
            member._thread = self._thread
        return self._each(Attempt.given_up)

    def crashed(self, error: str) -> bytes:
        return self._each(lambda member: member.crashed(error))

    def fatal(self, error: str) -> bytes:
        return self._encode(Fatal(error))

    def _each(self, item: Callable[[Attempt], bytes]) -> bytes:
        return b"\n".join([self._left_out.get(member) or item(member) for member in self._members])

    def _has_inputs(self) -> bool:
        return any(member._has_inputs() for member in self._members)

    def _argument(self, handler: Callable[..., object]) -> list[Job]:
        jobs, wanted = [], args_type(handler, batch=True)
        for member in self._members:
            try:
                jobs.append(read_args(member._argument(handler), wanted))
            except BaseException as error:
                self._left_out[member] = member._encode(error)
                self._wanted.discard(member)
        return jobs

    def _invoke(self, handler: Callable[..., object], argument: Any) -> object:
        return handler(argument) if argument else {}

    def _encode(self, value: object) -> bytes:
        if isinstance(value, BaseException):
            return self._fail(value)
        try:
            if not isinstance(value, Mapping):
                raise TypeError(f"a batch handler returns a dict from job id to outcome, not {type(value).__name__}")
            outcomes = dict(value)
        except BaseException as error:
            return self._fail(error)
        missing = CoppiceError("the batch handler returned no outcome for this job")
        return self._each(lambda member: member._encode(outcomes.get(member.facts["id"], missing)))

    def _fail(self, raised: BaseException) -> bytes:
        error, count, deciding = raised, len(self._members) - len(self._left_out), unwrap(raised)[0]
        if count > 1 and isinstance(deciding, (Cancel, FanOut, Fatal, Skip)):  # it may be meant for only one of them
            error = CoppiceError(f"the whole batch failed: {describe(deciding)}")
            error.__cause__ = raised
        self.log_status = "failed"
        return self._each(lambda member: member._encode(error))
