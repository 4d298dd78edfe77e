import http.client
import os

import coppice

worker = coppice.Worker(coppice.Client())


@worker.handler("refund")
def refund(job: coppice.Job) -> None:
    bank = http.client.HTTPConnection(os.environ["BANK"], timeout=10)
    try:
        bank.request("POST", f"/refunds/{job.args['order']}")
        status = bank.getresponse().status
    except ConnectionRefusedError as error:
        raise coppice.NotDone(error) from error  # nothing was sent
    finally:
        bank.close()
    if status == 429:
        raise coppice.NotDone(coppice.RetryAfter(60, "the bank is busy"))
    if status != 200:
        raise RuntimeError(f"the bank answered {status}")  # it may have paid


worker.run()
