"""The Python worker and producer of the conformance suite. internal/tests/conformance/README.md describes the scripts."""

from __future__ import annotations

import dataclasses
import functools
import json
import logging
import os
import signal
import sys
import threading
from pathlib import Path
from typing import Any

from coppice import APIError, Cancel, Children, Client, FanOut, Fatal, Interrupted, Job, NotDone, Skip, Snooze, Worker

FACTS = "id root_id parent_id kind queue key priority attempt max_attempts round finalizer tags meta checkpoint"
COUNTS = "completed dead cancelled removed"


def is_open(job: Job, gate: str) -> bool:
    return Path(job.args["dir"], gate).exists()


def record(job: Job, event: str) -> None:
    with Path(job.args["dir"], "journal").open("a") as journal:
        journal.write(json.dumps({"event": event, "id": job.id, "pid": os.getpid()}) + "\n")


def applies(job: Job, step: dict[str, Any]) -> bool:
    now = step.get("attempt", job.attempt) == job.attempt and step.get("round", job.round) == job.round
    return now and not ("until" in step and is_open(job, step["until"]))


def wait(job: Job, gate: str) -> None:
    record(job, f"waiting {gate}")
    while not is_open(job, gate):
        job.sleep(0.02)


def compute(job: Job, gate: str) -> None:
    record(job, "computing")
    while not is_open(job, gate):
        sum(range(100_000))


def charge(job: Job, how: str) -> int:
    record(job, "charge")
    if how == "wait":
        wait(job, "charged")
    elif how != "done":
        raise NotDone(how) if how == "not done" else RuntimeError(how)
    return job.attempt


def end(job: Job, children: Children | None, do: str, value: Any) -> object:
    if do == "retry":
        raise RuntimeError(value)
    if do in ("fatal", "snooze", "cancel", "skip", "not_done"):
        raise {"fatal": Fatal, "snooze": Snooze, "cancel": Cancel, "skip": Skip, "not_done": NotDone}[do](value)
    if do == "fan_out":
        return FanOut(value)
    if do in ("inputs", "failure", "tick"):
        return getattr(job, do)
    if do == "fill":
        return "x" * value
    if do == "facts":
        counts = children and {name: getattr(children, name) for name in COUNTS.split()}
        return {name: getattr(job, name) for name in FACTS.split()} | {"children": counts}
    if children and do == "sum":
        return sum(child.result for child in children.results())
    if children and do == "list":
        results = [dataclasses.asdict(child) for child in children.results()]
        return {"results": results, "dead_children": [dataclasses.asdict(child) for child in children.dead_children()]}
    return value


def run(job: Job, children: Children | None = None) -> object:
    steps = [step for step in job.args.get("finalize" if children else "work", []) if applies(job, step)]
    record(job, "start")
    try:
        for step in steps:
            do, value = step["do"], step.get("value")
            if do == "wait":
                wait(job, value)
            elif do == "once":
                attempt = job.once("charge", functools.partial(charge, job, value))
                record(job, f"charged in attempt {attempt}")
            elif do == "compute":
                compute(job, value)
            elif do == "block":
                threading.Event().wait(value)
            elif do == "crash":
                os.kill(os.getpid(), signal.SIGKILL)
            elif do == "log":
                logging.getLogger("script").warning(value)
            elif do == "progress":
                job.report_progress(0.5)
                job.save_checkpoint(value)
            else:
                return end(job, children, do, value)
        return None
    except Interrupted:
        record(job, "interrupted")
        raise
    finally:
        record(job, "end")


def run_batch(jobs: list[Job]) -> dict[int, object]:
    outcomes: dict[int, object] = {}
    for job in jobs:
        record(job, f"batch of {len(jobs)}")
    for job in jobs:
        try:
            outcomes[job.id] = run(job)
        except Exception as error:
            if str(error) == "whole call":
                raise
            outcomes[job.id] = error
    return outcomes


def work(queue: str, concurrency: str, grace: str, lease: str, *modes: str) -> None:
    slots: dict[str, Any] = {"processes" if "processes" in modes else "concurrency": int(concurrency)}
    worker = Worker(Client(), queues=queue, grace=float(grace), lease=float(lease), **slots)
    if "batches" in modes:
        calls = 1 if "one-call" in modes else None
        worker.handler_batch("python", size=4, calls=calls, wait=3600 if "full-batches" in modes else 0.01)(run_batch)
    else:
        worker.handler("python")(run)
    if "no-finalizer" not in modes:
        worker.finalizer("python")(run)
    worker.run(until_idle="until-idle" in modes, wait_for_retries="until-idle" in modes)


def insert() -> None:
    """Inserts the document in each line, which is a JSON string, and answers on descriptor 3."""
    client = Client()
    for line in sys.stdin.buffer:
        document = json.loads(json.loads(line))
        answer: dict[str, object]
        try:
            answer = {"id": client.insert(document).id}
        except (APIError, ValueError) as error:
            answer = {"refusal": str(error)}
        os.write(3, json.dumps(answer).encode())


if __name__ == "__main__":
    if sys.argv[1] == "work":
        work(*sys.argv[2:])
    else:
        insert()
