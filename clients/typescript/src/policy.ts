const defaultTimeout = 600;

/** How strictly a worker treats its handlers. */
export class Policy {
  constructor(
    /** Of jobs without their own, if the program has set it. */
    readonly timeout: number | undefined,
    /** Whether handlers share the event loop, or run in child processes. */
    readonly mode: "shared" | "isolated",
  ) {}

  timeoutOf(jobTimeout: number | undefined): number {
    return (jobTimeout ?? this.timeout ?? defaultTimeout) || Infinity;
  }

  /**
   * Reports whether a job's attempt ends at its timeout even if the handler goes on. A handler on the shared loop cannot be
   * killed, and would run beside its retry. That risk is taken only for a timeout that someone has set.
   */
  enforcesTimeout(jobTimeout: number | undefined): boolean {
    return this.mode === "isolated" || (jobTimeout ?? this.timeout) !== undefined;
  }
}
