"""Celery's prefork pool on Redis, with chords as trees of one level. Package wire says how it talks to the harness."""

import json
import os
import platform
import subprocess
import sys
import time

import celery
import drive
import redis

SETTINGS = (
    "late acknowledgement, a prefetch multiplier of 128, hiredis, results only in chords, "
    f"and no gossip, mingle, heartbeats, remote control or rate limits; Python {platform.python_version()}"
)
VARIANTS = [
    {"name": "celery", "settings": "prefork with a process for each slot, " + SETTINGS, "redis": True},
    {"name": "celery-cores", "settings": "the same with its default of a process for each core", "redis": True, "minor": True},
]
TIMEOUT = 120


def wait(worker, done):
    """Returns the time at the start of the first check that is true."""
    deadline = time.monotonic() + TIMEOUT
    while (now := time.monotonic()) < deadline and worker.poll() is None:
        if done():
            return now
        time.sleep(0.005)
    raise RuntimeError(f"jobs are left, and the worker has ended or {TIMEOUT} seconds have passed")


def drain():
    from celery_app import app, branch, leaf, work  # which reads the task

    task = work.task
    with app.producer_or_acquire() as producer:
        for n in work.roots:
            if task["levels"]:
                celery.chord([leaf.s(n + 1 + i) for i in range(task["children"])])(branch.s(n))
            else:
                leaf.apply_async((n,), producer=producer)
    store = redis.Redis(unix_socket_path=task["redis"])
    store.client_kill_filter(_type="pubsub")  # the producer has subscribed to results that it never reads
    processes = task["slots"] if task["variant"] == "celery" else task["cores"] or os.cpu_count()
    options = f"--pool prefork --concurrency {processes} --without-gossip --without-mingle --without-heartbeat"
    command = [sys.executable, "-m", "celery", "--quiet", "--app", "celery_app", "worker", *options.split()]
    with subprocess.Popen(command, cwd=os.path.dirname(__file__), stdin=subprocess.DEVNULL) as worker:
        try:
            began = wait(worker, work.ran_once)  # start-up is not timed
            drive.mark("begin")
            took = wait(worker, lambda: work.ran_once() == work.jobs and not store.exists("celery", "unacked")) - began
            drive.mark("end")
        finally:
            worker.terminate()
    return {"jobs": work.jobs, "seconds": took, "values": {"rate": work.jobs / took}}


if sys.argv[1:] == ["describe"]:
    print(json.dumps({"version": celery.__version__, "variants": VARIANTS}))
else:
    drive.send({"figures": drain()})
