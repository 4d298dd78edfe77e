"""The requests of a worker that has registered, and so knows that its URL is right."""

from __future__ import annotations

import ssl
from http.client import HTTPException, HTTPResponse
from typing import Any

from ._http import Transport

# What a successful response contains, by the last part of its route.
_EXPECTED = {
    "workers": b'"heartbeat_interval"',
    "claim": b'"cursor"',
    "start": b'"started"',
    "settle": b'"outcomes"',
    "idle": b'"idle"',
    "inputs": b'"results"',
    "results": b'"results"',
    "dead-children": b'"dead_children"',
    "begin": b'"status"',
}


class RegisteredTransport(Transport):
    """Treats every response that is not the API's own as an outage, such as a proxy's 404 during a deployment."""

    def _exchange(self, method: str, path: str, *args: Any, **options: Any) -> tuple[HTTPResponse, bytes]:
        try:
            response, data = super()._exchange(method, path, *args, **options)
        except ssl.SSLCertVerificationError as error:
            raise HTTPException(f"cannot trust the certificate: {error.verify_message}") from None
        if response.status < 300:
            usable = data.startswith(b"{") and data.rstrip().endswith(b"}")
            usable = usable and _EXPECTED.get(path.partition("?")[0].rpartition("/")[2], b"") in data
        else:  # a proxy may limit sizes and rates
            usable = response.status in (413, 429) or response.status >= 500 or b'"urn:coppice:problem:' in data
        if not usable:
            raise HTTPException(f"HTTP {response.status} from something other than the API")
        return response, data
