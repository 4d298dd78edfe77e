# Tests of the alert rules, for "promtool test rules". Each check lists all alerts that fire at its time.
rule_files: [../alerts.yml]
evaluation_interval: 1m
tests:
  - name: an outage fires at once, for one queue however many processes report it
    interval: 1m
    input_series:
      - {series: 'coppice_dead_letters_recent{queue="bad", instance="a"}', values: 40x60}
      - {series: 'coppice_dead_letters_recent{queue="bad", instance="b"}', values: 40x60}
      - {series: 'coppice_queue_recent_attempts{queue="bad", outcome="completed"}', values: 0x60}
      - {series: 'coppice_dead_letters_recent{queue="busy"}', values: 40x60}
      - {series: 'coppice_queue_recent_attempts{queue="busy", outcome="completed"}', values: 9000x60}
      - {series: 'coppice_dead_letters_recent{queue="once"}', values: "9x5 0x55"}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="CoppiceOutage", queue="bad"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CoppiceOutage", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceDeadLettersGrowing", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceDeadLettersGrowing", queue="busy"}', value: 1}

  - name: failures
    interval: 1m
    input_series:
      - {series: 'coppice_queue_recent_attempts{queue="bad", outcome="failed"}', values: 20x60}
      - {series: 'coppice_queue_recent_attempts{queue="good", outcome="failed"}', values: 20x60}
      - {series: 'coppice_queue_recent_attempts{queue="few", outcome="failed"}', values: 2x60}
      - {series: 'coppice_queue_recent_attempts{queue="bad", outcome="completed"}', values: 100x60}
      - {series: 'coppice_queue_recent_attempts{queue="good", outcome="completed"}', values: 1000x60}
      - {series: 'coppice_queue_recent_attempts{queue="few", outcome="completed"}', values: 0x60}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CoppiceFailureRateHigh", queue="bad"}', value: 1}

  - name: lag and missing workers, except in a paused queue
    interval: 1m
    input_series:
      - {series: 'coppice_queue_paused{queue="bad"}', values: 0x60}
      - {series: 'coppice_queue_workers{queue="bad"}', values: 0x60}
      - {series: 'coppice_queue_oldest_job_age_seconds{queue="bad", state="ready"}', values: 400x60}
      - {series: 'coppice_queue_jobs{queue="bad", state="ready"}', values: 5x60}
      - {series: 'coppice_queue_paused{queue="paused"}', values: 1x60}
      - {series: 'coppice_queue_workers{queue="paused"}', values: 0x60}
      - {series: 'coppice_queue_oldest_job_age_seconds{queue="paused", state="ready"}', values: 400x60}
      - {series: 'coppice_queue_jobs{queue="paused", state="ready"}', values: 5x60}
      - {series: 'coppice_queue_paused{queue="good"}', values: 0x60}
      - {series: 'coppice_queue_workers{queue="good"}', values: 1x60}
      - {series: 'coppice_queue_oldest_job_age_seconds{queue="good", state="ready"}', values: 20x60}
      - {series: 'coppice_queue_jobs{queue="good", state="ready"}', values: 5x60}
      - {series: 'coppice_queue_paused{queue="idle"}', values: 0x60}
      - {series: 'coppice_queue_workers{queue="idle"}', values: 0x60}
      - {series: 'coppice_queue_oldest_job_age_seconds{queue="idle", state="ready"}', values: 0x60}
      - {series: 'coppice_queue_jobs{queue="idle", state="ready"}', values: 0x60}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CoppiceQueueLagging", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceNoWorker", queue="bad"}', value: 1}

  - name: jobs, trees, circuits and bulk operations
    interval: 1m
    input_series:
      - {series: 'coppice_queue_oldest_job_age_seconds{queue="bad", state="running"}', values: 700x60}
      - {series: 'coppice_queue_oldest_job_age_seconds{queue="good", state="waiting"}', values: 7000x60}
      - {series: 'coppice_stalled_trees_oldest_age_seconds{queue="bad"}', values: 1000x60}
      - {series: 'coppice_stalled_trees_oldest_age_seconds{queue="good"}', values: 100x60}
      - {series: 'coppice_circuits{queue="bad", state="open"}', values: "1x2 0 1x57"}
      - {series: 'coppice_circuits{queue="bad", state="half_open"}', values: "0x2 1 0x57"}
      - {series: 'coppice_circuits{queue="good", state="open"}', values: "1x2 0x57"}
      - {series: 'coppice_queue_jobs_repeatedly_lost{queue="bad"}', values: 1x60}
      - {series: 'coppice_queue_jobs_repeatedly_lost{queue="good"}', values: 0x60}
      - {series: 'coppice_bulks{action="retry", state="stopped"}', values: 1x60}
      - {series: 'coppice_bulks{action="delete", state="running"}', values: 1x60}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CoppiceJobRunningLong", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceTreeStalled", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceCircuitOpen", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceJobsRepeatedlyLost", queue="bad"}', value: 1}
          - {labels: '{alertname="CoppiceBulkStopped", action="retry"}', value: 1}

  - name: leases and wake-ups
    interval: 1m
    input_series:
      - {series: 'coppice_leases_lost_total{schema="paused"}', values: "0x2 1x57"}
      - {series: 'coppice_reaper_rescued_workers_total{schema="crashed"}', values: "0x2 1x57"}
      - {series: 'coppice_wakeups_failed_total{schema="sender"}', values: 0+5x60}
      - {series: 'coppice_worker_listeners_down{schema="listener"}', values: 1x60}
      - {series: 'coppice_wakeups_failed_total{schema="once"}', values: "0x2 1x57"}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="CoppiceLeasesLost", schema="paused"}', value: 1}
          - {labels: '{alertname="CoppiceLeasesLost", schema="crashed"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CoppiceWakeupsNotDelivered", schema="sender"}', value: 1}
          - {labels: '{alertname="CoppiceWakeupsNotDelivered", schema="listener"}', value: 1}

  - name: reapers
    interval: 1m
    input_series:
      - {series: 'coppice_reaper_lag_seconds{schema="silent", pass="rescue"}', values: 900x60}
      - {series: 'coppice_workers{schema="never", state="live"}', values: 1x60}
      - {series: 'coppice_workers{schema="unused", state="live"}', values: 0x60}
      - {series: 'coppice_workers{schema="good", state="live"}', values: 1x60}
      - {series: 'coppice_reaper_lag_seconds{schema="good", pass="rescue"}', values: 5x60}
      - {series: 'coppice_reaper_consecutive_failures{pass="purge"}', values: 3x60}
      - {series: 'coppice_reaper_consecutive_failures{pass="upkeep"}', values: 1x60}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CoppiceReaperSilent", schema="silent"}', value: 1}
          - {labels: '{alertname="CoppiceReaperSilent", schema="never"}', value: 1}
          - {labels: '{alertname="CoppiceReaperFailing", pass="purge"}', value: 1}

  - name: retention
    interval: 1m
    input_series:
      - {series: 'coppice_retention_overdue_age_seconds{data="history"}', values: 7200x70}
      - {series: 'coppice_retention_overdue_age_seconds{data="dead_letters"}', values: 50x70}
      - {series: 'coppice_retention_overdue_age_seconds{data="audit"}', values: 0x50 900000x20}
      - {series: 'coppice_database_up{part="retention"}', values: 1x70}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="CoppiceRetentionOverdue", data="history"}', value: 1}

  - name: schedules
    interval: 1m
    input_series:
      - {series: 'coppice_schedule_lag_seconds{schedule="bad"}', values: 90x60}
      - {series: 'coppice_schedule_lag_seconds{schedule="good"}', values: 1x60}
      - {series: 'coppice_schedule_failing{schedule="bad"}', values: 1x60}
      - {series: 'coppice_schedule_failing{schedule="good"}', values: 0x60}
      - {series: 'coppice_schedule_ticks_total{schedule="bad", outcome="missed"}', values: "3x34 5x25"}
      - {series: 'coppice_schedule_ticks_total{schedule="_other", outcome="missed"}', values: "9x34 5x25"}
      - {series: 'coppice_schedule_ticks_total{schedule="good", outcome="skipped"}', values: 0+1x60}
      - {series: 'coppice_schedule_missing_periods{schedule="bad"}', values: 3x60}
      - {series: 'coppice_schedule_missing_periods{schedule="made-up"}', values: "3x35 0x25"}
      - {series: 'coppice_schedule_missing_periods{schedule="recent"}', values: "0x30 1x30"}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="CoppiceScheduleLagging", schedule="bad"}', value: 1}
          - {labels: '{alertname="CoppiceScheduleFailing", schedule="bad"}', value: 1}
          - {labels: '{alertname="CoppiceTicksMissed", schedule="bad"}', value: 1}
          - {labels: '{alertname="CoppicePeriodsMissing", schedule="bad"}', value: 1}

  - name: vacuum
    interval: 1m
    input_series:
      - {series: 'coppice_oldest_snapshot_age_seconds{schema="old"}', values: 700x60}
      - {series: 'coppice_oldest_snapshot_age_seconds{schema="good"}', values: 5x60}
      - {series: 'coppice_table_rows{table="jobs", state="dead"}', values: 200000x60}
      - {series: 'coppice_table_rows{table="jobs", state="live"}', values: 1000x60}
      - {series: 'coppice_table_rows{table="results", state="dead"}', values: 30000x60}
      - {series: 'coppice_table_rows{table="history", state="dead"}', values: 200000x60}
      - {series: 'coppice_table_rows{table="history", state="live"}', values: 9000000x60}
      - {series: 'coppice_table_vacuum_age_seconds{table="jobs"}', values: 90000x60}
      - {series: 'coppice_table_xid_age{table="jobs"}', values: 1500000000x60}
      - {series: 'coppice_table_xid_age{table="history"}', values: 200000000x60}
      - {series: 'coppice_database_up{part="queues"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="CoppiceOldSnapshot", schema="old"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="CoppiceOldSnapshot", schema="old"}', value: 1}
          - {labels: '{alertname="CoppiceTableBloated", table="jobs"}', value: 1}
          - {labels: '{alertname="CoppiceVacuumOverdue", table="jobs"}', value: 1}
          - {labels: '{alertname="CoppiceNeverVacuumed", table="results"}', value: 1}
          - {labels: '{alertname="CoppiceTransactionIDAge", table="jobs"}', value: 1}

  - name: a database that is down, or partly readable
    interval: 1m
    input_series:
      - {series: 'coppice_database_up{schema="down", part="queues"}', values: 0x60}
      - {series: 'coppice_database_up{schema="locked", part="queues"}', values: 0x60}
      - {series: 'coppice_database_up{schema="locked", part="upkeep"}', values: 1x60}
      - {series: 'coppice_database_up{schema="good", part="queues", instance="a"}', values: 0x60}
      - {series: 'coppice_database_up{schema="good", part="queues", instance="b"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CoppiceDatabaseDown", schema="down"}', value: 1}
          - {labels: '{alertname="CoppiceGaugesMissing", schema="locked", part="queues"}', value: 1}

  - name: nothing is scraped
    interval: 1m
    input_series:
      - {series: 'up{job="coppice"}', values: 0x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="CoppiceMetricsAbsent"}', value: 1}

  - name: problems fire once they have lasted
    interval: 1m
    input_series:
      - {series: 'coppice_problems{queue="unhandledkind", type="unhandled_kind"}', values: 1x60}
      - {series: 'coppice_problems{queue="good", type="unhandled_kind"}', values: 0x60}
      - {series: 'coppice_problems{queue="encrypted", type="encrypted_condition"}', values: 1x60}
      - {series: 'coppice_problems{queue="good", type="encrypted_condition"}', values: 0x60}
      - {series: 'coppice_problems{queue="jobsheld", type="held_jobs"}', values: 1x1500}
      - {series: 'coppice_problems{queue="good", type="held_jobs"}', values: 0x1500}
      - {series: 'coppice_backlog_drain_seconds{queue="backlogslow"}', values: 3601x60}
      - {series: 'coppice_backlog_drain_seconds{queue="good"}', values: 3600x60}
      - {series: 'coppice_problems{queue="scheduleblocked", type="blocked_schedule"}', values: 1x60}
      - {series: 'coppice_problems{queue="good", type="blocked_schedule"}', values: 0x60}
      - {series: 'coppice_purge_resumes_finalizers{queue="purgeresumesfinalizers"}', values: 1x60}
      - {series: 'coppice_purge_resumes_finalizers{queue="good"}', values: 0x60}
      - {series: 'coppice_problems{queue="unmet", type="unmet_need"}', values: 1x60}
      - {series: 'coppice_problems{queue="good", type="blocked_steps"}', values: 1x60}
      - {series: 'coppice_problems{queue="outdated", type="outdated_steps"}', values: 1x60}
      - {series: 'coppice_problems{queue="dropped", type="dropped_ticks"}', values: 1x60}
      - {series: 'coppice_problems{queue="reload", type="failed_reload"}', values: 1x60}
      - {series: 'coppice_problems{queue="noarchive", type="no_archive"}', values: 1x60}
      - {series: 'coppice_problems{queue="good", type="no_archive"}', values: 0x60}
      - {series: 'coppice_database_up{part="problems"}', values: 1x1500}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="CoppiceUnhandledKind", queue="unhandledkind"}', value: 1}
          - {labels: '{alertname="CoppiceEncryptedCondition", queue="encrypted"}', value: 1}
          - {labels: '{alertname="CoppiceBacklogSlow", queue="backlogslow"}', value: 1}
          - {labels: '{alertname="CoppiceScheduleBlocked", queue="scheduleblocked"}', value: 1}
          - {labels: '{alertname="CoppicePurgeResumesFinalizers", queue="purgeresumesfinalizers"}', value: 1}
          - {labels: '{alertname="CoppiceNeedUnmet", queue="unmet"}', value: 1}
          - {labels: '{alertname="CoppiceStepsOutdated", queue="outdated"}', value: 1}
          - {labels: '{alertname="CoppiceTicksDropped", queue="dropped"}', value: 1}
          - {labels: '{alertname="CoppiceReloadFailed", queue="reload"}', value: 1}
          - {labels: '{alertname="CoppiceNoArchive", queue="noarchive"}', value: 1}
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 24h1m
        exp_samples:
          - {labels: '{alertname="CoppiceJobsHeld", queue="jobsheld"}', value: 1}
