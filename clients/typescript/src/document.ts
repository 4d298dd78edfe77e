// "make generate" writes the fields of these interfaces from docs/tree.schema.json.

/** Seconds, or a string with a unit, such as "90m". */
export type Duration = number | string;

/** The delays between attempts. */
export interface Backoff {
  base?: Duration;
  cap?: Duration;
  factor?: number;
  jitter?: number;
}

/** Makes a job a step that waits for the signal `name`. */
export interface WaitFor {
  name: string;
  prompt?: string;
  timeout?: Duration;
}

/** A job and its descendants. Children do not inherit the queue. */
export interface JobDocument {
  kind: string;
  after?: readonly string[];
  args?: unknown;
  backoff?: Backoff;
  children?: readonly JobDocument[];
  deadline?: Duration;
  dedup_key?: string;
  delay?: Duration;
  expect?: readonly string[];
  group?: string;
  keep_for?: Duration;
  key?: string;
  limit?: string;
  max_age?: Duration;
  max_attempts?: number;
  max_running?: number;
  meta?: Readonly<Record<string, string>>;
  on_dead?: "wait" | "proceed" | "fail";
  on_duplicate?: "ignore" | "replace" | "skip";
  on_failure?: JobDocument;
  on_failure_undoes?: boolean;
  on_failure_when?: readonly string[];
  on_lost?: "retry" | "dead_letter";
  on_missing?: "proceed" | "cancel";
  open?: Duration;
  origin?: string;
  priority?: number;
  queue?: string;
  run_at?: string | Date;
  subject?: string;
  tags?: readonly string[];
  timeout?: Duration;
  tolerate?: number;
  tolerate_ratio?: number;
  wait_for?: WaitFor;
}
