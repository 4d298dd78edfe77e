/** Seconds, or a string with a unit, such as "90m". */
export type Duration = number | string;

/** The delays between attempts. */
export interface Backoff {
  base?: Duration;
  factor?: number;
  cap?: Duration;
  jitter?: number;
}

/** Makes a job a step that waits for the signal `name`. */
export interface WaitFor {
  name: string;
  timeout?: Duration;
  prompt?: string;
}

/** A job and its descendants. Children do not inherit the queue. */
export interface JobDocument {
  kind: string;
  args?: unknown;
  children?: readonly JobDocument[];
  key?: string;

  queue?: string;
  priority?: number;
  delay?: Duration;
  run_at?: string | Date;
  group?: string;
  limit?: string;
  max_running?: number;

  max_attempts?: number;
  timeout?: Duration;
  max_age?: Duration;
  backoff?: Backoff;
  on_lost?: "retry" | "dead_letter";

  dedup_key?: string;
  on_duplicate?: "ignore" | "replace" | "skip";

  on_dead?: "wait" | "proceed" | "fail";
  on_missing?: "proceed" | "cancel";
  tolerate?: number;
  tolerate_ratio?: number;
  deadline?: Duration;
  open?: Duration;

  subject?: string;
  origin?: string;

  wait_for?: WaitFor;
  expect?: readonly string[];

  tags?: readonly string[];
  meta?: Readonly<Record<string, string>>;
  keep_for?: Duration;
}
