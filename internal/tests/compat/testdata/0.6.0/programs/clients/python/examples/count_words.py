import coppice

client = coppice.Client()  # reads COPPICE_API_URL and COPPICE_API_TOKEN
worker = coppice.Worker(client, concurrency=4)


@worker.handler("text")
def split(job: coppice.Job) -> coppice.FanOut:
    return coppice.FanOut({"kind": "line", "args": {"line": line}} for line in job.args["text"].splitlines())


@worker.handler("line")
def count(job: coppice.Job) -> int:
    return len(job.args["line"].split())


@worker.finalizer("text")
def add_up(job: coppice.Job, children: coppice.Children) -> int:
    return sum(child.result for child in children.results())


job = client.insert({"kind": "text", "args": {"text": "the quick brown fox\njumps over the lazy dog"}})
worker.run(until_idle=True)  # a service calls worker.run(), in a process of its own
print(client.wait(job, timeout=60), "words")
