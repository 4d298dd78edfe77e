// Reads what a handler threw, which can be any value.
import { inspect, types } from "node:util";

import { Cancel, FanOut, Fatal, NotDone, RetryAfter, Skip, Snooze } from "./outcomes.js";

/** The server keeps no more of an error or a stack. */
const maxText = 16_384;
/** Of the errors inside one, how many are examined and how many are shown. */
const [maxExamined, maxShown] = [10_000, 10];

/** In a group of errors, the first of these wins. */
const outcomes = [Fatal, RetryAfter, Cancel, Snooze, FanOut, Skip];

const isOutcome = (error: unknown) => outcomes.some((type) => error instanceof type);
const isError = (value: unknown): value is Error => value instanceof Error || types.isNativeError(value);

/** Returns an error's cause, and its members if it is an AggregateError or a SuppressedError. */
function inner(error: unknown): unknown[] {
  if (!isError(error)) return [];
  const group = error as Error & { errors?: unknown[]; error?: unknown; suppressed?: unknown };
  const aggregate = error instanceof AggregateError || error.name === "AggregateError";
  const members = error.name === "SuppressedError" ? [group.suppressed, group.error] : (aggregate && group.errors) || [];
  return error.cause == null ? members : [...members, error.cause];
}

/** Returns an error and those inside it, outermost first and once each. */
function flatten(error: unknown, isLeaf?: (error: unknown) => boolean): unknown[] {
  const found = new Set([error]);
  for (const one of found) if (found.size < maxExamined && !isLeaf?.(one)) for (const next of inner(one)) found.add(next);
  return [...found];
}

/** Reports whether an error comes from Promise.any. Only its message tells it from a group of errors that a program has collected. */
const isFromAny = (error: unknown) => isError(error) && error.name === "AggregateError" && error.message === "All promises were rejected";

/** Reports whether an error is or wraps a Fatal. Promise.any needs only one success, so it is fatal only if every alternative is. */
function isFatal(error: unknown): boolean {
  const parts = flatten(error, (one) => isOutcome(one) || isFromAny(one));
  return parts.some((one) => one instanceof Fatal || (isFromAny(one) && inner(one).length > 0 && inner(one).every(isFatal)));
}

/** Returns the Fatal, Skip or the like that an error is or wraps. One that records no failure must not hide an error or another outcome. */
export function unwrap(error: unknown): unknown {
  try {
    const leaves = flatten(error, isOutcome).filter((one) => isOutcome(one) || inner(one).length === 0);
    const fatal = leaves.find((one) => one instanceof Fatal);
    if (fatal && isFatal(error)) return fatal;
    const isOne = leaves.length === 1 || [Cancel, Snooze, Skip].some((type) => leaves.every((one) => one instanceof type));
    const clear = !fatal && isOne;
    const allowed = clear ? outcomes : [RetryAfter];
    return allowed.map((type) => leaves.find((one) => one instanceof type)).find(Boolean);
  } catch {
    return undefined;
  }
}

/** Reports whether an error is or wraps a NotDone or one of `others`, and has no part whose effect is unknown. */
export function isNotDone(error: unknown, others: readonly (new (...args: never[]) => Error)[] = []): boolean {
  const marked = (one: unknown) => one instanceof NotDone || others.some((type) => one instanceof type);
  const all = flatten(error, marked);
  return all.some(marked) && all.every((one) => marked(one) || inner(one).length > 0);
}

/** Returns the messages and stacks of an error and those inside it. It omits their other properties, which may hold secrets. */
export function describe(error: unknown): { text: string; stack?: string } {
  try {
    if (!isError(error)) return { text: clean(typeof error === "string" && error ? error : `thrown: ${inspect(error)}`) };
    const all = flatten(error).filter((one) => isError(one) || typeof one === "string");
    const shown = all.filter((one, i) => i < maxShown || isOutcome(one)).slice(0, 2 * maxShown);
    let [text, separator] = ["", ":"];
    for (const one of shown) {
      const message = typeof one === "string" ? one : one.message;
      const plain = typeof one === "string" || one.name === "Error" || isOutcome(one) || one instanceof NotDone;
      const part = plain && message ? message : String(one);
      if (!text) text = `${part}`;
      else if (message && !` ${text}`.endsWith(` ${message}`)) [text, separator] = [`${text}${separator} ${part}`, ";"];
    }
    if (all.length > shown.length) text += `; and ${all.length - shown.length} more`;
    return { text: clean(text), stack: clean(shown.map((one) => (isError(one) ? one.stack : one)).join("\nCaused by: ")) };
  } catch {
    return { text: "the handler threw a value that cannot be shown" };
  }
}

export function clean(text: string): string {
  return (text.length > maxText ? `${text.slice(0, maxText / 2)}...${text.slice(-maxText / 2)}` : text).toWellFormed();
}
