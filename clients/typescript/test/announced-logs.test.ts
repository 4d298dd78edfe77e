import { deepEqual, equal } from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";

import type { Handler } from "@coppicehq/client";

import { connect, proxy, setUp } from "./support.js";

test("an outcome announces its log until an older server refuses that", async (t) => {
  const { insert, start, wait, worker } = setUp(t);
  const announced: boolean[] = [];
  const older = createServer((request, response) => {
    void text(request).then((body) => {
      const logged = body.includes('"logged":true');
      if (request.url!.endsWith("/settle")) announced.push(logged);
      if (logged) return response.end(JSON.stringify({ outcomes: [{ status: "invalid", error: 'unknown field "logged"' }] }));
      return forward(`${proxy}/direct${request.url}`, { method: request.method, headers: request.headers })
        .on("response", (answer) => answer.pipe(response.writeHead(answer.statusCode!, answer.headers)))
        .end(body);
    });
  });
  await once(older.listen(0, "127.0.0.1"), "listening");
  const handler: Handler = (job) => {
    if (job.args) job.logger.info("paid");
    return job.attempt;
  };
  start(worker(handler, {}, connect({ url: `http://127.0.0.1:${(older.address() as AddressInfo).port}` })));
  t.after(() => older.close());
  for (const args of [false, true, true]) equal(await wait(await insert({ args })), 1);
  deepEqual(announced, [false, true, false, false]);
});
