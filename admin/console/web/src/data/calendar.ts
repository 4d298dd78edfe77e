import type { Schema } from "./api";
import { duration, label } from "./format";
import { periodName } from "./periods";

export type Span = Schema["CalendarSpan"];
export type Row = Schema["CalendarSchedule"];
export type NeedProblem = Schema["CalendarProblem"];

/** The marks of periods, first those that most need an operator. */
export const marks = [
  "failed",
  "missing",
  "blocking",
  "late",
  "outdated",
  "incomplete",
  "waiting",
  "running",
  "waived",
  "given_up",
  "completed",
  "cancelled",
  "skipped",
  "unknown",
];

/** Returns a number that is lower for a more urgent mark, and highest for none. */
export function urgency(mark?: string): number {
  return mark && marks.includes(mark) ? marks.indexOf(mark) : marks.length;
}

export function needsAttention(mark?: string): boolean {
  return urgency(mark) <= urgency("outdated");
}

/** Whether a mark is that of a completed run. */
export function hasRun(mark?: string): boolean {
  return ["completed", "outdated", "incomplete", "waived"].includes(mark ?? "");
}

export function worst(spans: Span[]): Span | undefined {
  return spans.toSorted((a, b) => urgency(a.mark) - urgency(b.mark))[0];
}

/** Names the state of a span briefly, with how long it has been unfinished: "Late 1d 3h". */
export function stateName({ mark, unfinished_seconds: seconds = 0 }: Span): string {
  return label(mark) + (seconds >= 60 ? ` ${duration(seconds - (seconds % 60))}` : "");
}

/** Returns the periods of a span as a backfill takes them. */
export function periodsOf({ first, last }: Span): string {
  return first === last ? first : `${first}..${last}`;
}

/** Keeps one span of each period that lasts several days. */
export function distinct(spans: Span[]): Span[] {
  return spans.filter((span, i) => !span.began || spans[i - 1]?.first !== span.first);
}

export function describe(span: Span): string {
  return `${periodName(periodsOf(span))}: ${stateName(span).toLowerCase()}`;
}

const dayMillis = 86_400_000;

export function addDays(day: string, days: number): string {
  return new Date(Date.parse(day) + days * dayMillis).toISOString().slice(0, 10);
}

/** Lists the dates from one to another, both included. */
export function daysFrom(first: string, last: string): string[] {
  return Array.from({ length: (Date.parse(last) - Date.parse(first)) / dayMillis + 1 }, (_, i) => addDays(first, i));
}

/** Formats a date, which has no zone. */
export function formatDay(day: string, parts: Intl.DateTimeFormatOptions): string {
  return new Date(day).toLocaleDateString("en-US", { ...parts, timeZone: "UTC" });
}

/** Returns the newest day that needs attention, or else the newest for which most of the schedules have a period. */
export function notableDay(rows: Row[]): string | undefined {
  const troubled = rows.flatMap((row) => distinct(row.spans).flatMap((span) => (needsAttention(span.mark) ? span.day : [])));
  const newest = rows.flatMap((row) => row.spans.at(-1)?.day ?? []).sort();
  return troubled.sort().at(-1) ?? newest[Math.floor((newest.length - 1) / 2)];
}

/** Whether a row's periods that began on some day include those of a given day, as a week's do its Wednesday. */
export function covers(row: Row | undefined, began: string, day: string): boolean {
  return began === day || !!row?.spans.some((span) => span.day === day && span.began === began);
}

/** Returns the pipelines whose periods of a day have steps that a problem blocks, or has outdated. */
export function affectedOn({ affects }: NeedProblem, day: string, rows: Map<string, Row>): string[] {
  return affects.flatMap((at) => (covers(rows.get(at.schedule), at.day, day) ? at.schedule : []));
}
