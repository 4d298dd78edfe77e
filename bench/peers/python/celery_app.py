"""The application that Celery's producer and worker share."""

import celery
import drive

work = drive.Work()
url = "redis+socket://" + work.task["redis"]
app = celery.Celery(broker=url, backend=url if work.task["levels"] else None)
app.conf.update(
    task_acks_late=True,
    task_ignore_result=not work.task["levels"],
    worker_prefetch_multiplier=128,
    worker_disable_rate_limits=True,
    worker_enable_remote_control=False,
)


@app.task
def leaf(n):
    return work.run(n)


@app.task
def branch(results, n):
    return work.gather(n, results)
