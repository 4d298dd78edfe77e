"""A worker that uses the Python client. It talks to its parent like the workload "serve" of package drive."""

import json
import os
import sys
import threading

import coppice


def send(message):
    os.write(3, json.dumps(message).encode() + b"\n")


def mark(name):
    send({"mark": name})
    if not sys.stdin.readline():
        os._exit(1)  # the parent is gone


def stop_at_end():
    mark("end")
    worker.stop()


sys.stdin.readline()  # the task
ran = []
worker = coppice.Worker(coppice.Client(), concurrency=1000)
worker.handler("leaf")(lambda job: ran.append(job.args["n"]))
mark("begin")
threading.Thread(target=stop_at_end, daemon=True).start()
worker.run(handle_signals=False)
send({"figures": {"jobs": len(ran)}})
