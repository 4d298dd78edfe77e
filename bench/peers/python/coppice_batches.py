"""Drains a queue with four calls at a time. The arguments are a call's size and seconds, and the number of jobs."""

import sys
import time

import coppice

size, seconds, total = int(sys.argv[1]), float(sys.argv[2]), int(sys.argv[3])
seen = []


def call(jobs):
    time.sleep(seconds)
    seen.extend([job.args["n"] for job in jobs])
    return {job.id: None for job in jobs}


worker = coppice.Worker(coppice.Client(), concurrency=8 * size if size > 1 else 4)
if size > 1:
    worker.handler_batch("item", size=size, calls=4)(call)
else:
    worker.handler("item")(lambda job: call([job])[job.id])
worker.run(until_idle=True)
if sorted(seen) != list(range(total)):
    sys.exit("not every job ran once")
