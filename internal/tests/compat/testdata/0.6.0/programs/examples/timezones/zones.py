"""Counts the time zones of each hemisphere, with a job for each row of zones.csv."""

import collections
import json
import os
import sys

if os.environ["COPPICE_FINALIZER"]:  # the parent, after all rows
    with open(os.environ["COPPICE_RESULTS_FILE"]) as results:
        counts = collections.Counter(json.loads(line)["result"] for line in results)
    print(json.dumps({"zones": sum(counts.values()), "north": counts["north"], "south": counts["south"]}))
else:
    row = json.load(sys.stdin)
    if row["zone"].split("/")[0] == os.environ.get("FAIL"):  # simulates an outage
        print("no data for", row["zone"], file=sys.stderr)
        sys.exit(65)  # a dead letter, without retries
    print("north" if row["coordinates"].startswith("+") else "south")
