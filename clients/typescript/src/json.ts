// JSON that loses nothing silently.

// The TypeScript 6 that ESLint uses does not know this function.
const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown };

/** Parses JSON. An integer that a number cannot hold exactly becomes a bigint. */
export function decode(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = "" }: { source?: string } = {}) =>
    typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );
}

/** Writes JSON, with a bigint as its digits. It throws a TypeError where JSON.stringify would write null or {} for a value. */
export function encode(root: unknown): string {
  return JSON.stringify(root, function (this: Record<string, unknown>, key, value: unknown) {
    const original = this[key];
    if (typeof original === "bigint") return rawJSON(String(original));
    const problem = key.isWellFormed() ? unsupported(value, original) : "a name with a lone surrogate";
    if (problem) throw new TypeError(`JSON cannot hold ${problem} (at ${JSON.stringify(key)})`);
    return value;
  });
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
