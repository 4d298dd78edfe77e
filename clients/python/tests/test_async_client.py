import asyncio
import contextvars
import inspect
import os
import unittest

from support import PROXY, TIMEOUT, Case

import coppice


class AsyncClientTest(Case, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.api = coppice.AsyncClient(token=os.environ["TEST_ADMIN_TOKEN"])
        self.addAsyncCleanup(self.api.close)

    async def holding_server(self):
        """Returns the URL of a server that responds only to inserts, and a queue of the other requests' streams."""
        held, writers = asyncio.Queue(), []

        async def serve(reader, writer):
            writers.append(writer)
            if await reader.read(4) == b"POST":
                writer.write(b"HTTP/1.0 418 Arrived\r\nContent-Length: 0\r\n\r\n")
            else:
                held.put_nowait(reader)

        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        self.addCleanup(lambda: [one.close() for one in (server, *writers)])
        return f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}", held

    def test_it_has_the_methods_of_the_blocking_client(self):
        for name, method in vars(coppice.Client).items():
            if name == "__init__" or not name.startswith("_"):
                self.assertEqual(inspect.signature(getattr(coppice.AsyncClient, name)).parameters, inspect.signature(method).parameters)

    async def test_a_thousand_waits_get_their_own_results(self):
        tree = await self.api.insert(self.job("parent", children=[self.job(args=n) for n in range(1000)]))
        waits = asyncio.gather(*(self.api.wait(id, timeout=5 * TIMEOUT) for id in tree.ids[1:]))
        self.start(self.worker(lambda job: job.args, concurrency=50))
        self.assertEqual(await waits, list(range(1000)))
        self.assertEqual([row["result"] async for row in self.api.results(tree)], list(range(1000)))

    async def test_an_insert_passes_a_thousand_waits(self):
        url, held = await self.holding_server()
        client = coppice.AsyncClient(url, "token")
        waits = asyncio.gather(*(client.wait(id) for id in range(1000)))
        await held.get()
        with self.assertRaisesRegex(coppice.APIError, "Arrived"):
            await asyncio.wait_for(client.insert(self.job()), TIMEOUT)
        self.assertLess(held.qsize(), 100)
        waits.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await waits

    async def test_cancelling_ends_the_request_and_frees_its_thread(self):
        url, held = await self.holding_server()
        client = coppice.AsyncClient(url, "token")

        async def cancel_many():
            for method in (client.get, client.wait) * 20:
                call = asyncio.create_task(method(1))
                request = await held.get()
                call.cancel()
                await request.read()  # until the client closes the connection
                with self.assertRaises(asyncio.CancelledError):
                    await call

        await asyncio.wait_for(cancel_many(), TIMEOUT)

    async def test_timeouts_and_outages(self):
        job, down = await self.api.insert(self.job()), coppice.AsyncClient(PROXY + "/down", retry_for=0.1)
        for client, timeout in ((self.api, 0), (self.api, 0.05), (down, 0.05)):
            with self.assertRaises(coppice.WaitTimeoutError) as caught:
                await client.wait(job, timeout=timeout)
            self.assertEqual(caught.exception.id, job.id)
        with self.assertRaises(coppice.UnavailableError):
            await down.insert(self.job())
        await self.api.cancel(job)
        with self.assertRaises(coppice.JobCancelledError):
            await self.api.wait(job)

    async def test_the_trace_context_is_that_of_the_task(self):
        variable = contextvars.ContextVar("trace")
        variable.set({"traceparent": f"00-{7:032x}-{9:016x}-01"})
        async with coppice.AsyncClient(trace_context=variable.get) as client:
            [job] = await client.insert_many([self.job()])
        self.assertEqual((await self.api.get(job))["meta"], variable.get())
