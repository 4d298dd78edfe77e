import { invalidField } from "./invalid";

declare global {
  interface JSON {
    rawJSON?: (text: string) => unknown;
  }
}

/** Whether the browser can read and write JSON numbers without rounding them. */
export const exactNumbers = JSON.rawJSON !== undefined;

/** A number that a float64 would change, such as a 20-digit integer. It prints and encodes as it was written. */
class ExactNumber {
  constructor(private readonly source: string) {}
  toString() {
    return this.source;
  }
  valueOf() {
    return Number(this.source);
  }
  toJSON() {
    return JSON.rawJSON?.(this.source);
  }
}

/** Parses JSON so that JSON.stringify and String give back every number digit for digit. */
export function parse(text: string): unknown {
  // eslint-disable-next-line no-restricted-properties -- the reviver keeps the digits
  return JSON.parse(text, (_, value: unknown, context?: { source: string }) =>
    typeof value === "number" && context && String(value) !== context.source ? new ExactNumber(context.source) : value,
  );
}

/** Converts digits from a URL or a form to an id that is encoded exactly. */
export function toID(digits: string): number {
  if (!/^\d+$/.test(digits)) throw new Error(`Invalid id "${digits}": expected a whole number.`);
  return parse(digits.replace(/^0+(?=\d)/, "")) as number;
}

/** Parses what a user typed, and names the field if it is not JSON. */
export function parseField(label: string, text: string): unknown {
  try {
    return parse(text);
  } catch (error) {
    const isPlainText = !/^\s*["[{]/.test(text);
    throw invalidField(label, `must be valid JSON: ${isPlainText ? "put text in double quotes" : (error as Error).message}`);
  }
}

/** Replaces the characters that reorder or hide text with JSON escapes, such as \u202e. */
export function showControls(text: string): string {
  const controls = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u009f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;
  return text.replace(controls, (c) => "\\u" + c.charCodeAt(0).toString(16).padStart(4, "0"));
}

/** Formats a value as indented JSON. */
export function pretty(value: unknown): string {
  return showControls(JSON.stringify(value ?? null, null, 2));
}

/** Returns the ID of the key that encrypted a payload, or undefined if it is not encrypted. */
export function encryptionKey(value: unknown): string | undefined {
  return Array.isArray(value) && value[0] === "coppice.encrypted" ? String(value[2]) : undefined;
}
