#!/usr/bin/env python3
"""Runs `go test`, and adds the times of its slower tests to the file $COPPICE_TEST_TIMES.

Go reports times only together with the output of all tests, so this drops the output of those that pass.
"""

import collections
import json
import os
import subprocess
import sys

MIN_SECONDS = 0.5

held: dict[str, dict[str, list[str]]] = collections.defaultdict(dict)  # output, by package and test


def show(package: str) -> None:
    """Prints what is held of a package: tests that failed or never ended, and then its own lines."""
    tests = held.pop(package, {})
    for test in sorted(tests, key=lambda name: not name):
        print("".join(tests[test]), end="", flush=True)


go = subprocess.Popen(["go", "test", "-json", *sys.argv[1:]], stdout=subprocess.PIPE)
with go, open(os.environ["COPPICE_TEST_TIMES"], "a", buffering=1) as times:
    for line in go.stdout or ():
        if not line.startswith(b"{"):
            print(line.decode(errors="replace"), end="", flush=True)
            continue
        event = json.loads(line)
        action = event["Action"]
        package = event.get("Package", "")
        test = event.get("Test", "")
        if action == "build-output":
            print(event["Output"], end="", flush=True)
        elif action == "output" and not event["Output"].startswith(("=== ", "PASS\n", "?   ")):
            held[package].setdefault(test, []).append(event["Output"])
        elif action in ("pass", "skip", "fail") and not test:
            show(package)
        # Go attributes a race report to whichever test printed last, which may be one that passes.
        elif action in ("pass", "skip") and "WARNING: DATA RACE\n" not in held[package].get(test, []):
            held[package].pop(test, None)
        if test and event.get("Elapsed", 0) >= MIN_SECONDS:
            print(f"{event['Elapsed']:7.1f} {package.split('/', 3)[-1]} {test}", file=times)

for package in list(held):
    show(package)
sys.exit(go.returncode)
