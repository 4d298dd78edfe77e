import {
  AlarmClock,
  Ban,
  Bird,
  CalendarOff,
  CalendarX,
  CircleAlert,
  CircleCheck,
  CircleDashed,
  CircleDot,
  CircleMinus,
  CirclePause,
  CirclePlay,
  CircleX,
  Clock,
  CopyCheck,
  EyeOff,
  History,
  Hourglass,
  Link,
  OctagonX,
  Pin,
  Radio,
  RefreshCw,
  Scale,
  SkipForward,
  TriangleAlert,
  Unlink,
  UserCheck,
  UserMinus,
  UserX,
  type IconNode,
} from "lucide";
import { count, label, sum } from "../data/format";
import { Icon } from "./icon";

export type Tone = "neutral" | "good" | "bad" | "warn" | "info";

const looks: Record<string, [Tone, IconNode]> = {
  // Jobs.
  scheduled: ["neutral", Clock],
  snoozed: ["neutral", Clock],
  ready: ["neutral", CircleDot],
  live: ["neutral", CircleDot],
  running: ["info", CirclePlay],
  waiting: ["neutral", Hourglass],
  blocked: ["neutral", Hourglass],
  completed: ["good", CircleCheck],
  cancelled: ["neutral", Ban],
  dead: ["bad", CircleX],
  stalled: ["bad", TriangleAlert],
  held: ["warn", CirclePause],
  // Bulk operations.
  canary: ["info", Bird],
  started: ["info", CirclePlay],
  paused: ["warn", CirclePause],
  done: ["good", CircleCheck],
  stopped: ["bad", OctagonX],
  // Queues, workers and circuits.
  active: ["good", CirclePlay],
  alive: ["good", CircleCheck],
  expired: ["bad", CircleAlert],
  lost: ["bad", CircleAlert],
  open: ["bad", CircleAlert],
  half_open: ["warn", CircleAlert],
  failed: ["bad", CircleX],
  // Impacts.
  degraded: ["warn", TriangleAlert],
  blocking: ["bad", OctagonX],
  // Schedules and their runs.
  skipped: ["neutral", SkipForward],
  queued: ["neutral", Hourglass],
  requested: ["neutral", Hourglass],
  removed: ["neutral", Ban],
  reused: ["neutral", CopyCheck],
  incomplete: ["warn", CircleAlert],
  missing: ["warn", CalendarX],
  late: ["warn", AlarmClock],
  planned: ["info", CircleDashed],
  given_up: ["neutral", CalendarOff],
  completed_by_operator: ["warn", UserCheck],
  dismissed_by_operator: ["warn", UserX],
  skipped_by_operator: ["neutral", UserMinus],
  optional_and_dead: ["warn", CircleMinus],
  // Needs.
  waits_for_a_need: ["info", Link],
  unmet_need: ["bad", OctagonX],
  met: ["good", CircleCheck],
  waived: ["neutral", Unlink],
  outdated: ["warn", History],
  // Others.
  warning: ["warn", TriangleAlert],
  connected: ["good", Radio],
  polling: ["neutral", RefreshCw],
  fair: ["info", Scale],
  hidden: ["neutral", EyeOff],
  kept: ["neutral", Pin],
};

export function look(state: string): [Tone, IconNode] {
  return looks[state] ?? ["neutral", CircleDashed];
}

/** A state, as an icon and a word. */
export function State({ state, text }: { state: string; text?: string }) {
  const [tone, icon] = look(state);
  return (
    <span class={`badge ${tone}`}>
      <Icon of={icon} />
      {text ?? label(state)}
    </span>
  );
}

interface Stateful {
  state: string;
  held?: boolean;
  blocked?: boolean;
  skipped?: boolean;
  optional?: boolean;
  meta?: unknown;
  closing?: string;
  stalled?: boolean;
  stalled_at?: string | null;
  stalled_by?: number;
}

/** Returns a job's state, or a more exact one: "skipped", "blocked" by dependencies, or "stalled" by a dead letter. */
export function stateOf(job: Stateful): string {
  if (job.state !== "waiting") return job.skipped ? "skipped" : job.state;
  return job.stalled || job.stalled_at || job.stalled_by ? "stalled" : job.blocked ? "blocked" : job.state;
}

/** A job's state, and whatever else keeps it from running. */
export function JobState({ job }: { job: Stateful }) {
  const live = !["completed", "cancelled", "dead"].includes(job.state);
  const optional = job.optional || "coppice.optional" in Object(job.meta);
  return (
    <span class="row job-state">
      <State state={stateOf(job)} />
      {optional && <State state="optional" />}
      {live && job.held && <State state="held" />}
      {live && job.closing && <State state="cancelled" text="Stopping" />}
    </span>
  );
}

export interface Part {
  name: string;
  count: number;
  tone: Tone;
}

/** Turns counts by state into the parts of a bar, finished work first. */
export function stateParts(counts: Record<string, number | undefined>): Part[] {
  const order = ["completed", "cancelled", "dead", "running", "live", "waiting", "ready", "scheduled"];
  return order.map((name) => ({ name, count: counts[name] ?? 0, tone: look(name)[0] })).filter((part) => part.count > 0);
}

/** A stacked bar. Whatever the parts leave of total stays empty. */
export function Bar({ parts, total, large }: { parts: Part[]; total?: number; large?: boolean }) {
  const whole = Math.max(total ?? 0, sum(parts.map((part) => part.count)), 1);
  const shown = parts.filter((part) => part.count > 0);
  const text = shown.map((part) => `${count(part.count)} ${part.name}`).join(", ") || "None";
  return (
    <span class={large ? "bar large" : "bar"} role="img" aria-label={text} title={text}>
      {shown.map((part) => (
        <i key={part.name} class={part.tone} data-part={part.name} style={{ width: `${(100 * part.count) / whole}%` }} />
      ))}
    </span>
  );
}

export function Legend({ parts, atLeast }: { parts: Part[]; atLeast?: boolean }) {
  return (
    <ul class="legend">
      {parts.map((part) => (
        <li key={part.name} class={part.tone}>
          <i data-part={part.name} />
          <strong>{count(part.count, atLeast)}</strong> {part.name}
        </li>
      ))}
    </ul>
  );
}
