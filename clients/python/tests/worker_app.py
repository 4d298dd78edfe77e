"""A worker whose handlers child processes can import."""

import asyncio
import ctypes
import dataclasses
import faulthandler
import logging
import multiprocessing
import os
import resource
import signal
import socket
import subprocess
import sys
import threading

import coppice

kept = []


@dataclasses.dataclass
class Term:
    n: int


def pid(job):
    kept.append(b"x" * (job.args or 0))
    return os.getpid()


def crash(job):
    job.logger.info("about to crash")
    faulthandler.disable()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    if os.fork() == 0:  # keeps every inherited file open
        signal.pause()
    os.kill(os.getpid(), job.args) if job.args else os._exit(7)


def hang(job):
    """Shares a connection to the test with a subprocess, so the test sees when both have ended."""
    connection = socket.create_connection(("127.0.0.1", job.args["port"]))
    subprocess.Popen(["sleep", "600"], stdout=connection)
    with connection:
        connection.sendall(b"%d\n" % os.getpid())
        if job.args["how"] == "cooperate":
            job.report_progress(0.5)
            job.sleep(600)
        elif job.args["how"] == "read":
            return connection.recv(1).decode()
        ctypes.PyDLL(None).sleep(600)  # holds the interpreter's lock


def wait_in_c(ready):
    os.system(f"echo >/dev/fd/{ready}; while kill -0 $PPID 2>/dev/null; do sleep 0.1; done")


def pool(job):
    reader, writer = os.pipe()
    os.set_inheritable(writer, True)
    with multiprocessing.get_context("fork").Pool(1) as processes:
        processes.apply_async(wait_in_c, (writer,))
        os.read(reader, 1)
    if (child := os.fork()) == 0:
        sys.exit(3)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


async def term(job: coppice.Job[Term]):
    first = await job.once_async("first", lambda: asyncio.sleep(0, job.attempt))
    if job.checkpoint is None:
        await job.save_checkpoint_async(job.args.n)
        logging.getLogger("library").warning("saved")
        raise coppice.RetryAfter(0)
    return first * job.checkpoint + sum(job.inputs.values())


async def add_up(job, children):
    return [[child.result async for child in children.results_async()], [child.kind async for child in children.dead_children_async()]]


def create(**options):
    created = coppice.Worker(coppice.Client(), **options)
    for handler in (pid, crash, hang, pool, term):
        created.handler(handler.__name__)(handler)
    created.finalizer("sum")(add_up)
    return created


worker = create(grace=600, prefetch=1)  # which --processes turns off
worker.handler("lambda")(lambda job: os.getppid())
worker.handler("thread")(lambda job: threading.Thread(target=threading.Event().wait, daemon=False).start())
