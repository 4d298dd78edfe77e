"""A worker that uses the Python client. It talks to its parent like the workload "serve" of package drive."""

import os
import threading

import drive

import coppice

work = drive.Work()
if work.task["variant"] == "coppice-python-processes":
    worker = coppice.Worker(coppice.Client(), processes=work.task["cores"] or os.cpu_count())
else:
    prefetch = 4 * work.task["slots"] if work.task["variant"].endswith("-prefetch") else 0
    worker = coppice.Worker(coppice.Client(), concurrency=work.task["slots"] or 1000, prefetch=prefetch)


@worker.handler("leaf")
def leaf(job):
    return work.run(job.args["n"])


@worker.finalizer("branch")
def branch(job, children):
    return work.gather(job.args["n"], [child.result for child in children.results()])


def stop_at_end():
    drive.mark("end")
    worker.stop()


if __name__ == "__main__":
    drive.mark("begin")
    threading.Thread(target=stop_at_end, daemon=True).start()
    worker.run(handle_signals=False)
    drive.send({"figures": {"jobs": work.ran_once()}})
