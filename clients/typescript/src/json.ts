// JSON that loses nothing silently. Node 20 cannot read or write a number's digits, so big integers pass through the
// built-in functions as strings with a random prefix.
import { randomUUID } from "node:crypto";

const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Parses JSON. An integer that a number cannot hold exactly becomes a bigint. */
export function decode(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const mark = randomUUID();
  const marked = text.replace(stringOrNumber, (token) =>
    /^-?\d{16,}$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${mark}${token}"` : token,
  );
  return JSON.parse(marked, (_, value: unknown) =>
    typeof value === "string" && value.startsWith(mark) ? BigInt(value.slice(mark.length)) : value,
  );
}

/** Writes JSON, with a bigint as its digits. It throws a TypeError where JSON.stringify would write null or {} for a value. */
export function encode(root: unknown): string {
  let mark: string | undefined;
  const text = JSON.stringify(root, function (this: Record<string, unknown>, key, value: unknown) {
    const original = this[key];
    if (typeof original === "bigint") return `${(mark ??= randomUUID())}${original}`;
    const problem = key.isWellFormed() ? unsupported(value, original) : "a name with a lone surrogate";
    if (problem) throw new TypeError(`JSON cannot hold ${problem} (at ${JSON.stringify(key)})`);
    return value;
  });
  return mark ? text.replace(new RegExp(`"${mark}(-?\\d+)"`, "g"), "$1") : text;
}

function unsupported(value: unknown, original: unknown): string | undefined {
  switch (typeof value) {
    case "number":
      return Number.isFinite(value) ? undefined : String(value);
    case "string":
      return value.isWellFormed() ? undefined : "a lone surrogate";
    case "function":
    case "symbol":
      return `a ${typeof value}`;
    case "object": {
      if (value === null) return original instanceof Date ? "an invalid Date" : undefined;
      const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
      return type === "Object" || type === "Array" ? undefined : `a value of type ${type}`;
    }
    default:
      return undefined;
  }
}
