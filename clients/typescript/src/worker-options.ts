/** Times are in seconds. */
export interface WorkerOptions {
  /** By default, "default". */
  queues?: string | readonly string[];
  /** How many jobs run at once. By default, 10. */
  concurrency?: number;
  /** For short jobs: how many more to claim in advance. A crash counts them as started. By default, 0. */
  prefetch?: number;
  /** Its jobs run again if the worker is silent for this long. By default, 30. */
  lease?: number;
  /**
   * The limit of jobs that have none of their own; 0 means none. By default, 600. Without `processes`, a handler that ignores its
   * timeout is abandoned only if the job or the worker has set one.
   */
  timeout?: number;
  /** How long handlers have to finish at shutdown. By default, 10. */
  grace?: number;
  /** Shown by `coppice worker list`. */
  name?: string;
  /** The application's version, which attempts and finished jobs record. By default, $COPPICE_APP_VERSION. */
  version?: string;
  /** The nodes of a cluster to serve. By default, all. */
  nodes?: Iterable<number>;
  /** Serves /healthz and /readyz on this port of 127.0.0.1, or at "host:port". */
  health?: number | string;
  /**
   * Runs handlers in this many child processes, one job at a time in each; true means one for each core. A child is killed
   * when its job times out. Each runs the program again as far as `run`: see `Worker.isChild`.
   */
  processes?: number | boolean;
  /** Replaces a child after this many jobs. */
  maxJobsPerProcess?: number;
  /** Replaces a child whose resident memory exceeds this many MiB after a job. */
  maxMemoryPerProcess?: number;
  /** The file that children run instead of the main program. It must run a worker with the same queues and kinds. */
  program?: string | URL;
}

export interface RunOptions {
  /** Also return when no job runs and none is due. */
  untilIdle?: boolean;
  /** With untilIdle, also wait for retries, for jobs that run elsewhere, and for those that are due within a minute. */
  waitForRetries?: boolean;
  /** Stop on SIGINT and SIGTERM. By default, true. */
  handleSignals?: boolean;
  /** Stop when it is aborted. */
  signal?: AbortSignal;
}
