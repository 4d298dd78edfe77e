import { invalidField } from "./invalid";
import { timeZone } from "./store";

const grouped = new Intl.NumberFormat("en-US", { maximumFractionDigits: 2 });

/** Formats a count. A lower bound gets a plus sign: "10,000+". */
export function count(n: number, atLeast = false): string {
  return grouped.format(String(n) as `${number}`) + (atLeast ? "+" : "");
}

/** Formats a count with its noun: "1 job", "2 jobs". */
export function plural(n: number, one: string, many = `${one}s`, atLeast = false): string {
  return `${count(n, atLeast)} ${n === 1 && !atLeast ? one : many}`;
}

export function sum(values: number[]): number {
  return values.reduce((total, n) => total + n, 0);
}

/** Formats seconds in at most two units: "250ms", "45s", "3m 20s", "2d 4h". */
export function duration(seconds: number): string {
  if (seconds <= 0) return "0s";
  if (seconds < 0.9995) return `${Math.round(seconds * 1000)}ms`;
  if (seconds < 10) return `${Number(seconds.toFixed(1))}s`;
  const s = Math.round(seconds);
  const parts = [`${Math.floor(s / 86400)}d`, `${Math.floor(s / 3600) % 24}h`, `${Math.floor(s / 60) % 60}m`, `${s % 60}s`];
  const first = parts.findIndex((part) => !part.startsWith("0"));
  return parts
    .slice(first, first + 2)
    .filter((part) => !part.startsWith("0"))
    .join(" ");
}

/** Formats how long something is kept. Whole minutes are "6min", because "6m" could be read as months. */
export function retention(seconds: number): string {
  return duration(seconds).replace(/^\d+m$/, "$&in");
}

/** Formats a rate as people write it, and as the API reads it: "50/s", "2/min", "100/h". */
export function rate(perSecond: number): string {
  const units = Object.entries({ s: 1, min: 60, h: 3600, d: 86400 }).map(([unit, seconds]) => ({ unit, n: perSecond * seconds }));
  const large = units.filter(({ n, unit }) => n > 0.999999 || unit === "d");
  const { n, unit } = large.find(({ n }) => Math.abs(n - Number(n.toFixed(1))) < 1e-6) ?? large[0]!;
  return `${Number(n >= 1 ? n.toFixed(2) : n.toPrecision(3))}/${unit}`;
}

/** Parses a number that may have thousands separators. Empty text is undefined. */
export function parseNumber(label: string, text: string): number | undefined {
  if (text.trim() === "") return undefined;
  const n = Number(text.replace(/[,_ ](?=\d{3}(\D|$))/g, ""));
  if (!Number.isFinite(n)) throw invalidField(label, `"${text}" is not a number`);
  return n;
}

/** Splits a comma-separated list. */
export function parseList(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);
}

const formats = new Map<string, Intl.DateTimeFormat>();

function newFormat(zone: string): Intl.DateTimeFormat {
  const two = "2-digit";
  const parts = { year: "numeric", month: two, day: two, hour: two, minute: two, second: two } as const;
  const options = { ...parts, hourCycle: "h23", timeZoneName: "short" } as const;
  try {
    return new Intl.DateTimeFormat("en-US", { ...options, timeZone: zone || undefined });
  } catch {
    return new Intl.DateTimeFormat("en-US", { ...options, timeZone: "UTC" }); // a schedule may have a zone that the browser lacks
  }
}

/** Formats a time in a zone, by default the one that the reader chose: "2026-03-01 14:05:09 UTC". */
export function timestamp(time: string | number, zone = timeZone.value): string {
  const format = formats.get(zone) ?? newFormat(zone);
  formats.set(zone, format);
  const p = Object.fromEntries(format.formatToParts(new Date(time)).map((part) => [part.type, part.value]));
  return `${p.year}-${p.month}-${p.day} ${p.hour}:${p.minute}:${p.second} ${p.timeZoneName}`;
}

/** Formats a time relative to now, in one unit: "5m ago", "in 2d". */
export function relative(time: string, now: number): string {
  const seconds = (now - Date.parse(time)) / 1000;
  if (Math.abs(seconds) < 10) return "just now";
  const [amount] = duration(Math.abs(seconds)).split(" ");
  return seconds > 0 ? `${amount} ago` : `in ${amount}`;
}

/** Turns an identifier or a message into the start of a sentence: "fail_fast" becomes "Fail fast". */
export function label(name: string): string {
  return capitalize(name.replaceAll("_", " "));
}

const choices: Record<string, string> = {
  repeat: "choosing to repeat it",
  "repeat-once-only": "choosing to repeat once-only work",
  skip: "choosing to skip it",
  again: "including earlier reruns",
};

/** Words a message of the server for the console, which has checkboxes where a request has options. */
export function withChoices(message: string): string {
  return message.replace(/\bthe option ([\w-]+)/g, (match, name: string) => choices[name] ?? match);
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** The reasons for which a job dies, in words. */
export const reasons: Record<string, string> = {
  attempts_spent: "Out of attempts",
  fatal: "Fatal error",
  fail_fast: "Fail fast",
  age_spent: "Too old to retry",
  lost: "Worker lost",
  undecodable: "Invalid args",
  bad_result: "Invalid result",
  bad_fan_out: "Invalid fan-out",
  by_hand: "Moved manually",
  never_sealed: "Never sealed",
  effect_in_flight: "Step interrupted",
  rejected: "Rejected",
  need_timeout: "Need not met in time",
  signal_timeout: "No signal in time",
};

export function reasonLabel(reason: string): string {
  return reasons[reason] ?? label(reason);
}

/** A size in binary units, as in "1.5 MiB". */
export function bytes(n: number): string {
  if (n < 1024) return `${n} B`;
  const power = Math.floor(Math.log2(n) / 10);
  return `${(n / 1024 ** power).toFixed(1)} ${"KMGTPE".charAt(power - 1)}iB`;
}

/** Separates the marker of a once-only job from the effects that its handler has named. */
export function effectsInFlight(text = ""): { isOnce: boolean; steps: string } {
  const steps = text.replace(/^coppice\.once(, |$)/, "");
  return { isOnce: steps !== text, steps };
}
