import asyncio
import logging
import threading

from support import TIMEOUT, Case, admin


class LogsTest(Case):
    def test_concurrent_jobs_keep_their_own_logs(self):
        library, together = logging.getLogger("library"), threading.Barrier(4)
        library.addHandler(logging.NullHandler())
        library.addFilter(lambda record: "secret" not in record.msg)

        async def task(job):
            library.warning("task %d", job.id)
            await asyncio.to_thread(library.warning, "pool %d", job.id)

        async def handler(job):
            await asyncio.to_thread(together.wait, TIMEOUT)
            await asyncio.create_task(task(job))
            thread = threading.Thread(target=job.logger.debug, args=("thread %d \0\ud800", job.id))
            thread.start()
            thread.join()
            library.warning("secret")
            library.warning("%d", "a bad record")
            job.logger.warning("once")
            await asyncio.to_thread(together.wait, TIMEOUT)

        admin(f"/queues/{self.queue}/logs", {"keep": "all"})
        ids = [self.insert() for _ in range(4)]
        self.worker(handler, concurrency=4).run(until_idle=True)
        for id in ids:
            [log] = admin(f"/jobs/{id}/logs")["attempts"]
            messages = [line.split(": ")[1] for line in log["text"].splitlines()]
            self.assertEqual([log["status"], *messages], ["ok", f"task {id}", f"pool {id}", f"thread {id} \ufffd\\ud800", "once"])
