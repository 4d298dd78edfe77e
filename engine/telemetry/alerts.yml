# Prometheus alert rules for Coppice; see docs/reference/telemetry.md. Copy them, and adjust the thresholds to your jobs.
#
# Every process reports the same gauges, so the rules aggregate them with max. If you monitor several databases, give each
# scrape target a "database" label.
groups:
  - name: coppice-metrics
    rules:
      - alert: CoppiceDatabaseDown
        expr: max by (database, schema) (coppice_database_up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No process can read the database
          description: Check the server and the network. The logs of the scraped processes have the error.

      - alert: CoppiceGaugesMissing
        expr: |
          max by (database, schema, part) (coppice_database_up) == 0
          and on (database, schema) max by (database, schema) (coppice_database_up) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The gauges of {{ $labels.part }} cannot be read
          description: Alerts that depend on them cannot fire. Run "coppice doctor" to find locks, old snapshots and missing privileges.

      - alert: CoppiceMetricsAbsent
        expr: absent(coppice_database_up)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No process exports Coppice's gauges
          description: Check the scrape targets. A token from "coppice token" cannot be verified while the database is down.

  - name: coppice-queues
    rules:
      - alert: CoppiceOutage
        expr: |
          max by (database, schema, queue) (coppice_dead_letters_recent) >= 10
          unless max by (database, schema, queue) (coppice_queue_recent_attempts{outcome="completed"}) > max by (database, schema, queue) (coppice_dead_letters_recent)
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | printf "%.0f" }} jobs in {{ $labels.queue }} died in five minutes, and no more than that completed'
          description: Run "coppice status" to see the causes, and follow docs/operations/runbook.md.

      - alert: CoppiceDeadLettersGrowing
        expr: max by (database, schema, queue) (coppice_dead_letters_recent) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Jobs in {{ $labels.queue }} keep dying
          description: Run "coppice dlq causes".

      - alert: CoppiceFailureRateHigh
        expr: |
          (max by (database, schema, queue) (coppice_queue_recent_attempts{outcome="failed"}) >= 10)
          / sum by (database, schema, queue) (max by (database, schema, queue, outcome) (coppice_queue_recent_attempts)) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the attempts in {{ $labels.queue }} fail'
          description: Run "coppice job list --state scheduled" to find jobs that are waiting to be retried.

      - alert: CoppiceQueueLagging
        expr: |
          max by (database, schema, queue) (coppice_queue_oldest_job_age_seconds{state="ready"}) > 300
          unless max by (database, schema, queue) (coppice_queue_paused) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A job in {{ $labels.queue }} has been due for {{ $value | humanizeDuration }}
          description: Add workers, or run "coppice job explain" on the job to see what holds it back.

      - alert: CoppiceNoWorker
        expr: |
          max by (database, schema, queue) (coppice_queue_jobs{state="ready"}) > 0
          and max by (database, schema, queue) (coppice_queue_workers) == 0
          unless max by (database, schema, queue) (coppice_queue_paused) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.queue }} has ready jobs and no worker'
          description: Start a worker for the queue, or check the spelling of its name.

      - alert: CoppiceJobRunningLong
        expr: max by (database, schema, queue) (coppice_queue_oldest_job_age_seconds{state="running"}) > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A job in {{ $labels.queue }} has been running for {{ $value | humanizeDuration }}
          description: Run "coppice job list --state running". If a handler is stuck, "coppice job rescue" takes its job.

      - alert: CoppiceCircuitOpen
        expr: max by (database, schema, queue) (coppice_circuits) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A circuit postpones jobs in {{ $labels.queue }}
          description: Run "coppice queue list" to see its name and the latest error.

      - alert: CoppiceTreeStalled
        expr: max by (database, schema, queue) (coppice_stalled_trees_oldest_age_seconds) > 900
        labels: {severity: warning}
        annotations:
          summary: A tree in {{ $labels.queue }} has been stalled for {{ $value | humanizeDuration }}
          description: Run "coppice tree list --stalled", and retry or delete the dead letters that block it.

      - alert: CoppiceBulkStopped
        expr: max by (database, schema, action) (coppice_bulks{state="stopped"}) > 0
        labels: {severity: warning}
        annotations:
          summary: A bulk {{ $labels.action }} has stopped itself
          description: Run "coppice bulk list" to see why.

  - name: coppice-workers
    rules:
      - alert: CoppiceJobsRepeatedlyLost
        expr: max by (database, schema, queue) (coppice_queue_jobs_repeatedly_lost) > 0
        labels: {severity: warning}
        annotations:
          summary: Workers keep dying while they run the same jobs in {{ $labels.queue }}
          description: The jobs may be crashing them. The reaper's log has their ids.

      - alert: CoppiceLeasesLost
        expr: |
          sum by (database, schema) (increase(coppice_leases_lost_total[10m])) > 0
          or sum by (database, schema) (increase(coppice_reaper_rescued_workers_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Workers have lost their leases
          description: Their jobs run again. Look for crashes, long pauses and lost connections.

      - alert: CoppiceWakeupsNotDelivered
        expr: |
          sum by (database, schema) (rate(coppice_wakeups_failed_total[5m])) > 0
          or sum by (database, schema) (coppice_worker_listeners_down) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Wake-ups do not reach the workers
          description: Jobs start only when workers poll. Behind a transaction pooler, set WorkerConfig.PollOnly.

      - alert: CoppiceReaperSilent
        expr: |
          max by (database, schema) (coppice_reaper_lag_seconds{pass="rescue"}) > 300
          or (max by (database, schema) (coppice_workers) > 0
            unless max by (database, schema) (coppice_reaper_lag_seconds{pass="rescue"}))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No reaper is rescuing jobs
          description: The jobs of a crashed worker stay running, and nothing is purged. Run "coppice reaper status".

      - alert: CoppiceReaperFailing
        expr: max by (database, schema, pass) (coppice_reaper_consecutive_failures) >= 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The reaper's {{ $labels.pass }} passes fail
          description: Run "coppice reaper status" to see the error.

      - alert: CoppiceRetentionOverdue
        expr: max by (database, schema, data) (coppice_retention_overdue_age_seconds) > 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The purge of {{ $labels.data }} is behind its retention
          description: Run "coppice reaper status" to see what is overdue, and "coppice reaper run --drain" to catch up.

  - name: coppice-schedules
    rules:
      - alert: CoppiceScheduleLagging
        expr: max by (database, schema, schedule) (coppice_schedule_lag_seconds) > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The schedule {{ $labels.schedule }} has been due for {{ $value | humanizeDuration }}
          description: Run "coppice doctor". No scheduler is running the schedule, or it is catching up on missed ticks.

      - alert: CoppiceScheduleFailing
        expr: max by (database, schema, schedule) (coppice_schedule_failing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The schedule {{ $labels.schedule }} cannot start its runs
          description: Run "coppice schedule show" to see the error.

      - alert: CoppiceTicksMissed
        expr: |
          max by (database, schema, schedule) (coppice_schedule_ticks_total{outcome="missed"})
          - max by (database, schema, schedule) (coppice_schedule_ticks_total{outcome="missed"} offset 30m) > 0
        labels: {severity: warning}
        annotations:
          summary: The schedule {{ $labels.schedule }} has missed {{ $value | printf "%.0f" }} ticks
          description: No scheduler handled them in time. "coppice schedule backfill" runs them.

      - alert: CoppicePeriodsMissing
        expr: max by (database, schema, schedule) (coppice_schedule_missing_periods) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The schedule {{ $labels.schedule }} has {{ $value | printf "%.0f" }} missing periods
          description: Run "coppice status" for the command that makes them up, or give them up with "coppice schedule give-up".

  - name: coppice-problems
    rules:
      - alert: CoppiceUnhandledKind
        expr: max by (database, schema, queue) (coppice_problems{type="unhandled_kind"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No worker of {{ $labels.queue }} handles some of its jobs
          description: Run "coppice status" to see the kinds. Deploy a handler, or move the jobs.

      - alert: CoppiceEncryptedCondition
        expr: max by (database, schema, queue) (coppice_problems{type="encrypted_condition"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Jobs in {{ $labels.queue }} wait for an encrypted condition that no process can read
          description: Run "coppice status" to see the jobs, and start a worker or reaper that has the key.

      - alert: CoppiceJobsHeld
        expr: max by (database, schema, queue) (coppice_problems{type="held_jobs"}) > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: Jobs in {{ $labels.queue }} have been on hold for a day
          description: Run "coppice status" to see who held them, and why.

      - alert: CoppiceBacklogSlow
        expr: max by (database, schema, queue) (coppice_backlog_drain_seconds) > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A backlog in {{ $labels.queue }} needs {{ $value | humanizeDuration }} to drain
          description: Run "coppice status" to see its cause, and the last related change.

      - alert: CoppiceScheduleBlocked
        expr: max by (database, schema, queue) (coppice_problems{type="blocked_schedule"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A schedule of {{ $labels.queue }} starts nothing because an earlier run has not ended, or its workers are draining
          description: Run "coppice status" to see the schedule and the run.

      - alert: CoppiceNeedUnmet
        expr: max by (database, schema, queue) (coppice_problems{type="unmet_need"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A need that concerns the queue {{ $labels.queue }} cannot be met by waiting
          description: Run "coppice status" for its cause, and for the commands that meet or waive it.

      - alert: CoppiceStepsOutdated
        expr: max by (database, schema, queue) (coppice_problems{type="outdated_steps"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Steps in {{ $labels.queue }} were built on work that has changed since
          description: Run "coppice status" for the commands that repeat or accept them.

      - alert: CoppiceTicksDropped
        expr: max by (database, schema, queue) (coppice_problems{type="dropped_ticks"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A schedule of {{ $labels.queue }} has dropped the work of a tick
          description: Run "coppice status" for the cause, and for the command that makes it up.

      - alert: CoppiceReloadFailed
        expr: max by (database, schema, queue) (coppice_problems{type=~"failed_reload|wrong_file"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A worker of {{ $labels.queue }} has refused its new files, or has a file with a mistake
          description: Run "coppice status" to see the errors. Correct the files, and reload again.

      - alert: CoppicePurgeResumesFinalizers
        expr: max by (database, schema, queue) (coppice_purge_resumes_finalizers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Retention in {{ $labels.queue }} will soon resume finalizers without their dead children
          description: Run "coppice status" to see them. Retry, keep or dismiss the dead letters.

      - alert: CoppiceNoArchive
        expr: max by (database, schema, queue) (coppice_problems{type="no_archive"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: No reaper archives the expired dead letters of {{ $labels.queue }}
          description: Run "coppice status" to see how many there are. Give a reaper an archive.

  - name: coppice-postgres
    rules:
      - alert: CoppiceOldSnapshot
        expr: max by (database, schema) (coppice_oldest_snapshot_age_seconds) > 600
        labels: {severity: warning}
        annotations:
          summary: A transaction has been open for {{ $value | humanizeDuration }}
          description: Vacuum cannot remove finished jobs, so claims may slow down. "coppice doctor" names the session.

      - alert: CoppiceTableBloated
        expr: |
          (max by (database, schema, table) (coppice_table_rows{state="dead"}) > 100000)
          / sum by (database, schema, table) (max by (database, schema, table, state) (coppice_table_rows)) > 0.2
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the rows in {{ $labels.table }} are dead'
          description: Look for an old snapshot, and check that autovacuum keeps up.

      - alert: CoppiceVacuumOverdue
        expr: |
          max by (database, schema, table) (coppice_table_vacuum_age_seconds{table=~"jobs|results"}) > 86400
          and max by (database, schema, table) (coppice_table_rows{state="dead"}) > 25000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.table }} has not been vacuumed for {{ $value | humanizeDuration }}'
          description: Run "coppice doctor" to check the autovacuum settings.

      - alert: CoppiceNeverVacuumed
        expr: |
          max by (database, schema, table) (coppice_table_rows{state="dead", table=~"jobs|results"}) > 25000
          unless max by (database, schema, table) (coppice_table_vacuum_age_seconds)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.table }} has dead rows and has never been vacuumed'
          description: Run "coppice doctor" to check the autovacuum settings.

      - alert: CoppiceTransactionIDAge
        expr: max by (database, schema, table) (coppice_table_xid_age) > 1e9
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.table }} is approaching transaction ID wraparound'
          description: End old transactions, and run VACUUM FREEZE on the table.
