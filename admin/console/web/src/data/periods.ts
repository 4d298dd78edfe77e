import type { Schema } from "./api";
import { parseList } from "./format";

type Schedule = Schema["Schedule"];

/** The expression of a schedule that has no ticks, and only runs when it is triggered. */
export const manual = "@manual";

/** Returns the param whose value names a schedule's periods. Without one, its periods are its ticks. */
export function periodParam(schedule: Schedule) {
  return schedule.params?.find((param) => param.date || param.time);
}

/** Whether a backfill can start. A schedule has one at a time, and needs ticks or a param to name its periods. */
export function canBackfill(schedule: Schedule): boolean {
  const { state, cron, backfill } = schedule;
  return state !== "removed" && (cron !== manual || !!periodParam(schedule)) && backfill?.finished_at !== null;
}

/** Formats a period or a range of them: "2026-03-02", "2026-03-02 14:00 +01:00", "2026-03-05 to 2026-03-07". */
export function periodName(period: string): string {
  return period
    .replace("..", " to ")
    .replace(/T(\d\d:\d\d)(?::00|(:\d\d))(?:\.\d+)?/g, " $1$2 ")
    .replaceAll("Z", "UTC");
}

/** Splits a typed list of periods. They may be written as the API takes them, or as periodName shows them. */
export function parsePeriods(text: string): string[] {
  const toRFC3339 = (_: string, minute: string, second: string | undefined, offset: string) =>
    `T${minute}${second ?? ":00"}${offset.replace("UTC", "Z")}`;
  return parseList(text.replace(/\s+to\s+/g, "..").replace(/ (\d\d:\d\d)(:\d\d)? (UTC|[+-]\d\d:\d\d)/g, toRFC3339));
}

/** Whether a period's run is in progress or waits for its turn. A missing period stays missing until that run completes. */
export function inProgress({ state }: { state: string }): boolean {
  return state === "running" || state === "waiting";
}
