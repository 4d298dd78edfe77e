"""A span for each attempt, if the application has loaded OpenTelemetry."""

from __future__ import annotations

import importlib
import sys
from typing import Any


def start_span(facts: dict[str, Any]) -> Any:
    """Starts a trace that links to the job's insert, as in Go, and makes it current for the rest of this context."""
    trace = sys.modules.get("opentelemetry.trace")
    if trace is None or not hasattr(trace, "get_tracer"):  # another thread may be importing it
        return None
    context, propagate = importlib.import_module("opentelemetry.context"), importlib.import_module("opentelemetry.propagate")
    inserted = trace.get_current_span(propagate.extract(facts.get("meta") or {}, context.Context())).get_span_context()
    span = trace.get_tracer("coppice").start_span(
        "process " + facts["queue"],
        context=context.Context(),
        kind=trace.SpanKind.CONSUMER,
        links=[trace.Link(inserted)] if inserted.is_valid else [],
        attributes={
            "messaging.system": "coppice",
            "messaging.destination.name": facts["queue"],
            "messaging.message.id": str(facts["id"]),
            "messaging.message.conversation_id": str(facts["root_id"]),
            "coppice.job.kind": facts["kind"],
            "coppice.job.attempt": facts["attempt"],
        },
    )
    context.attach(trace.set_span_in_context(span))
    return span


def end_span(span: Any, failed: bool) -> None:
    if failed:
        span.set_status(sys.modules["opentelemetry.trace"].StatusCode.ERROR)
    span.end()
