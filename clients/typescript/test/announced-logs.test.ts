import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";

import type { Handler } from "@coppicehq/client";

import { connect, proxy, setUp } from "./support.js";

test("an outcome announces its log", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const announced: boolean[] = [];
  const recorder = createServer((request, response) => {
    void text(request).then((body) => {
      if (request.url!.endsWith("/settle")) announced.push(body.includes('"logged":true'));
      forward(`${proxy}/direct${request.url}`, { method: request.method, headers: request.headers })
        .on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)))
        .end(body);
    });
  });
  await once(recorder.listen(0, "127.0.0.1"), "listening");
  const handler: Handler = (job) => {
    if (job.args) job.logger.info("paid");
    return job.attempt;
  };
  start(worker(handler, {}, connect({ url: `http://127.0.0.1:${(recorder.address() as AddressInfo).port}` })));
  t.after(() => recorder.close());
  for (const args of [false, true]) equal(await wait(await insert({ args })), 1);
  deepEqual(announced, [false, true]);
});
