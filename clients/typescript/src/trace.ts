import type { JobDocument } from "./document.js";

/** A W3C trace context. */
export interface TraceContext {
  traceparent?: string;
  tracestate?: string;
}

/** What every 1.x version of @opentelemetry/api shares through globalThis, so that it need not be imported. */
interface OpenTelemetry {
  context?: { active(): { getValue(key: symbol): Span | undefined } };
}

interface Span {
  spanContext(): { traceId: string; spanId: string; traceFlags: number; traceState?: { serialize(): string } };
}

const maxMetaBytes = 16_384;

/** Returns the context of OpenTelemetry's active span. */
export function activeSpan(): TraceContext | undefined {
  const api = Reflect.get(globalThis, Symbol.for("opentelemetry.js.api.1")) as OpenTelemetry | undefined;
  const span = api?.context?.active().getValue(Symbol.for("OpenTelemetry Context Key SPAN"))?.spanContext();
  if (!span) return undefined;
  const flags = span.traceFlags.toString(16).padStart(2, "0");
  return validTrace({ traceparent: `00-${span.traceId}-${span.spanId}-${flags}`, tracestate: span.traceState?.serialize() });
}

/** Drops what is malformed, as the standard asks, and any other keys. */
export function validTrace(context: TraceContext | undefined): TraceContext | undefined {
  const { traceparent = "", tracestate } = context ?? {};
  if (!/^[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}$/.test(traceparent)) return undefined;
  return tracestate && /^[ -~]{1,512}$/.test(tracestate) ? { traceparent, tracestate } : { traceparent };
}

/** Returns a copy of a tree with the context in each job that has none and has room. Invalid jobs are left to the server. */
export function withTrace(job: JobDocument, context: TraceContext | undefined): JobDocument {
  if (!context || typeof job?.kind !== "string") return job;
  const copy = { ...job };
  const own = job.meta ?? {};
  if (typeof own === "object" && !Array.isArray(own) && !("traceparent" in own || "tracestate" in own)) {
    const meta = { ...own, ...context };
    // The server escapes these characters, and keeps other fields, including inherited ones, in the metadata.
    const stored = JSON.stringify([meta, job.after, job.expect, job.wait_for]).replace(/[<>&\u2028\u2029]/g, "\\u0000");
    if (Buffer.byteLength(stored) <= maxMetaBytes / 2) copy.meta = meta;
  }
  if (Array.isArray(job.children)) copy.children = job.children.map((child: JobDocument) => withTrace(child, context));
  return copy;
}
