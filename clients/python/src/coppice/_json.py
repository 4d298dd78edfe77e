"""JSON that is valid when written, and whose integers keep their digits when read."""

from __future__ import annotations

import json
from decimal import Decimal
from typing import Any

from ._typed import to_json

_encoder = json.JSONEncoder(allow_nan=False, ensure_ascii=False, separators=(",", ":"), default=to_json)


def encode(value: object) -> bytes:
    """Raises TypeError or ValueError for what JSON cannot hold, such as NaN, sets, cycles and lone surrogates."""
    return _encoder.encode(value).encode()


def decode(data: bytes) -> Any:
    try:
        return json.loads(data)
    except ValueError:  # int() refuses more than 4,300 digits, and one job's args must not fail a whole claim
        return json.loads(data, parse_int=lambda digits: int(Decimal(digits)))
