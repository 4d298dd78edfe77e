"""Run by TestClusterClientsWorkWhileNodesAreDown."""

import os
import signal
from urllib.request import urlopen

import coppice

signal.alarm(90)
client, tenants = coppice.Client(), os.environ["TEST_TENANTS"].split(",")
runs: list[int] = []


def step(job: coppice.Job) -> int:
    node: int = job.args["node"]
    runs.append(node)
    if runs.count(node) == 1:
        urlopen(f"{os.environ['TEST_CONTROL']}/{node}").close()
        if node == 2:
            job.interrupted.wait()
    return node


def work(*nodes: int) -> None:
    worker = coppice.Worker(client, concurrency=1, lease=5, nodes=nodes)
    worker.handler("python")(step)
    worker.run(until_idle=True)


def insert(node: int) -> coppice.Inserted:
    return client.insert({"kind": "python", "args": {"node": node}}, tenant=tenants[node - 1])


jobs = [insert(node) for node in (1, 2, 3)]
work()
assert [client.wait(job, timeout=10) for job in jobs] == [1, 2, 3]
jobs = [insert(node) for node in (1, 2, 3)]
work(2)
assert runs == [1, 2, 3, 2], runs

if url := os.environ.get("TEST_COORDINATOR"):
    import psycopg

    for tenant in [*tenants, "o'b%s :c!\\é😀"]:
        with psycopg.connect(url) as connection:
            first = client.insert_tx(connection, {"kind": "sql", "dedup_key": tenant}, tenant=tenant)
        assert client.insert({"kind": "sql", "dedup_key": tenant}, tenant=tenant).id == first.id
