import { equal } from "node:assert/strict";
import { test } from "node:test";

import { Cancel, FanOut, Skip, Snooze } from "@coppicehq/client";
import { runHandler } from "@coppicehq/client/testing";

test("no outcome in a group hides another", async () => {
  const [one, other] = [new FanOut([{ kind: "a" }]), new FanOut([{ kind: "b" }])];
  const cases: [Error[], string][] = [
    [[one, new Error("half")], "retry"],
    [[one, other], "retry"],
    [[new Skip(), one], "retry"],
    [[new Cancel(), one], "retry"],
    [[new Cancel(), new Snooze(1)], "retry"],
    [[one], "fan_out"],
    [[new Skip("a"), new Skip("b")], "skip"],
  ];
  for (const [errors, outcome] of cases) equal((await runHandler(() => new AggregateError(errors))).outcome, outcome, errors.join());
});
