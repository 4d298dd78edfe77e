import builtins
import sys
import unittest
from dataclasses import dataclass, field
from typing import Optional

import coppice
from coppice import Cancel, FanOut, Skip, Snooze
from coppice.testing import run_handler


@dataclass
class Options:
    fast: bool = False


@dataclass
class Count:
    rows: Optional[int] = None
    options: Options = field(default_factory=Options)


class MissingInputsTest(unittest.TestCase):
    @unittest.skipIf(sys.version_info < (3, 11), "needs ExceptionGroup")
    def test_no_outcome_in_a_group_hides_another(self) -> None:
        one, other = FanOut([coppice.job("a")]), FanOut([coppice.job("b")])
        cases: list[tuple[list[Exception], str]] = [
            ([one, OSError("half")], "retry"),
            ([one, other], "retry"),
            ([Skip(), one], "retry"),
            ([Cancel(), Snooze(1)], "retry"),
            ([one], "fan_out"),
            ([Skip("a"), Skip("b")], "skip"),
        ]
        for errors, outcome in cases:
            group = builtins.ExceptionGroup("all", errors)
            self.assertEqual(run_handler(lambda job, group=group: group).outcome, outcome, errors)

    def test_an_object_with_none_of_the_fields_is_refused(self) -> None:
        self.assertRaisesRegex(ValueError, "one of the fields rows, options", coppice.convert, Count, {"total": 5})
        self.assertRaisesRegex(ValueError, "one of the fields", coppice.convert, list[Count], [{"total": 5}])
        self.assertRaisesRegex(ValueError, "one of the fields", coppice.convert, dict[str, Count], {"eu": {"total": 5}})
        for value in ({}, {"rows": None, "total": 5}, {"options": {"newer": 1}}):
            self.assertEqual(coppice.convert(Count, value), Count())

        def handler(job: coppice.Job[Count]) -> Optional[int]:
            return job.args.rows

        self.assertEqual(run_handler(handler, {"total": 5}).outcome, "fatal")
        self.assertEqual(run_handler(handler, {"rows": 5}).result, 5)
