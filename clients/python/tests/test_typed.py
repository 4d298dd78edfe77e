import enum
import functools
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Generic, Literal, NewType, Optional, TypedDict, TypeVar, Union
from uuid import UUID

from libraries import needs
from support import TIMEOUT, Case, admin

import coppice
from coppice.testing import run_handler

T = TypeVar("T")
NOON = datetime(2026, 1, 31, 12, tzinfo=timezone.utc)


class Size(enum.Enum):
    SMALL = "s"
    LARGE = "l"


@dataclass(frozen=True)
class Line:
    size: Size
    count: int = 1

    def __post_init__(self):
        if self.count < 1:
            raise ValueError("count must be positive")


@dataclass(frozen=True)
class Gift(Line):
    to: str = ""


@dataclass
class Order:
    lines: list[Line]
    due: Optional[datetime]
    prices: dict[Size, Decimal] = field(default_factory=dict)
    ids: frozenset[UUID] = frozenset()
    replaces: Optional["Order"] = None


@dataclass
class Page(Generic[T]):
    first: T
    rest: list[T]


class Dated(TypedDict):
    on: date


class TypedTest(Case):
    def test_dataclasses_are_args_and_results(self):
        order = Order([Line(Size.LARGE, 2**70)], NOON, {Size.SMALL: Decimal("1.10")}, frozenset([UUID(int=1)]), Order([], None))
        worker = self.worker()

        @worker.handler("order")
        def split(job: coppice.Job[Order]):
            return coppice.FanOut(self.job("line", args=line) for line in job.args.lines)

        @worker.handler("line")
        async def pack(job: "coppice.Job[Line]"):
            return Line(job.args.size, job.args.count)

        @worker.finalizer("order")
        def join(job: coppice.Job["Order"], children):
            job.args.lines = [coppice.convert(Line, child.result) for child in children.results()]
            return job.args

        good, bad = self.insert("order", args=order, delay=timedelta(0)), self.insert("order", args={"lines": [{"size": "secret"}]})
        self.start(worker)
        self.assertEqual(self.client.wait(good, timeout=TIMEOUT, result_type=Order), order)
        unrelated = self.raised(ValueError, self.client.wait, good, result_type=Line)
        self.assertEqual(str(unrelated), "result: expected one of the fields size, count")
        self.assertEqual(str(self.raised(ValueError, coppice.convert, Line, {"count": 1})), "value.size is missing")
        self.assertEqual(self.raised(coppice.JobDeadError, self.wait, bad).error, "args.lines[0].size: expected one of ['s', 'l']")
        self.assertEqual(admin(f"/jobs/{bad}")["attempt"], 1)

    def test_what_other_languages_write_is_read(self):
        for wanted, value, want in [
            (Order, {"lines": [], "added_later": 1}, Order([], None)),
            (datetime, "2026-01-31T12:00:00.123456789Z", NOON.replace(microsecond=123456)),
            (datetime, "2026-01-31T12:00:00.5Z", NOON.replace(microsecond=500000)),
            (tuple[int, float, timedelta], [1.0, 2, 1.5], (1, 2.0, timedelta(seconds=1.5))),
            (dict[int, tuple[bool, ...]], {"-7": [True, False]}, {-7: (True, False)}),
            (list[Union[Line, Gift]], [{"size": "s"}, {"size": "s", "to": "Ada"}], [Line(Size.SMALL), Gift(Size.SMALL, to="Ada")]),
            (Union[float, int], 2**70 + 1, 2**70 + 1),
            (Page[Size], {"first": "s", "rest": ["l"]}, Page(Size.SMALL, [Size.LARGE])),
            (NewType("Day", Dated), {"on": "2026-01-31"}, {"on": NOON.date()}),
        ]:
            self.assertEqual(repr(coppice.convert(wanted, value)), repr(want))

    def test_errors_name_the_field_and_never_the_value(self):
        for wanted, value, want in [
            (Order, None, "value: expected an object, got null"),
            (Order, {"lines": "secret"}, "value.lines: expected a list, got a string"),
            (Order, {"lines": [], "due": "secret"}, "value.due: expected an ISO 8601 datetime"),
            (Order, {"lines": [], "prices": {"s": "secret"}}, "value.prices[...]: expected a Decimal"),
            (Line, {"size": "s", "count": True}, "value.count: expected an integer, got a boolean"),
            (Line, {"size": "s", "count": 1.5}, "value.count: expected an integer, got a number"),
            (Line, {"size": "s", "count": 0}, "value: count must be positive"),
            (tuple[int, int], [1], "value: expected 2 items, got 1"),
            (Literal[1], True, "value: expected one of [1]"),
            (float, 10**400, "value: expected a smaller number"),
        ]:
            self.assertEqual(str(self.raised(ValueError, coppice.convert, wanted, value)), want)
        self.assertIn("cannot be read from JSON", str(self.raised(TypeError, coppice.convert, complex, 1)))

    def test_any_callable_may_be_typed(self):
        class Packer:
            async def __call__(self, job: "coppice.Job[Line]"):
                return job.args.size.name

            def pack(self, job: "coppice.Job[Line]"):
                return job.args.size.name

        def unknown(job: "coppice.Job[Packer]"):
            pass

        for handler in (Packer(), Packer().pack, functools.partial(Packer.pack, None)):
            self.assertEqual(run_handler(handler, {"size": "s"}).result, "SMALL")
        self.assertIn("'Packer' is not defined", str(self.raised(TypeError, self.worker(unknown).run, until_idle=True)))

    def test_pydantic_models(self):
        pydantic = needs("pydantic")

        class Visit(pydantic.BaseModel, strict=True):
            at: datetime
            guests: int = pydantic.Field(alias="guestCount")

        def handler(job: coppice.Job[Visit]):
            return [job.args.model_copy(update={"guests": 3})]

        good, bad = self.insert(args=Visit(at=NOON, guestCount=2)), self.insert(args={"at": NOON, "guestCount": "secret"})
        self.worker(handler).run(until_idle=True)
        self.assertEqual(self.client.wait(good, timeout=TIMEOUT, result_type=list[Visit]), [Visit(at=NOON, guestCount=3)])
        self.assertRegex(self.raised(coppice.JobDeadError, self.wait, bad).error, r"^args\.guestCount: .* integer$")
        self.assertNotIn("secret", str(admin(f"/jobs/{bad}")["failures"]))
