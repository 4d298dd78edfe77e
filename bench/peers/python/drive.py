"""What the programs for Python share: the protocol of package wire, and the work that jobs do."""

import json
import mmap
import os
import sys
import time

# Passes the task on to the processes that run handlers.
TASK = "BENCH_TASK"


def send(message):
    os.write(3, json.dumps(message).encode() + b"\n")


def mark(name):
    """Tells the parent that the measured part begins or ends, and waits for its reply."""
    send({"mark": name})
    if not sys.stdin.readline():
        os._exit(1)  # the parent is gone


class Work:
    """The task's handlers. They count the runs of each job in a file that all processes map into memory."""

    def __init__(self):
        first = TASK not in os.environ
        if first:
            os.environ[TASK] = sys.stdin.readline()
        self.task = json.loads(os.environ[TASK])
        size = self.task["children"] + 1
        self.roots = range(0, self.task["jobs"], size)
        self.jobs = len(self.roots) * size
        with open(os.path.join(self.task["folder"], "ledger"), "w+b" if first else "r+b") as file:
            file.truncate(self.jobs)
            self.runs = mmap.mmap(file.fileno(), 0)
        if first:
            self.runs.write(bytes(self.jobs))  # so that its pages do not look like a leak later

    def run(self, n):
        if self.task["sleep"]:
            time.sleep(self.task["sleep"])
        if self.task["compute"]:
            sum(i * i for i in range(self.task["compute"]))
        self.runs[n] += 1
        return 1 if self.task["levels"] else None

    def gather(self, n, results):
        """A parent counts as run only if it has read all of its children's results."""
        if results == [1] * self.task["children"]:
            self.runs[n] += 1
        return 1 + sum(results)

    def ran_once(self):
        return self.runs[:].count(1)
