package integrity

import "github.com/coppicehq/coppice/store/storetype"

// PeriodRecord is the invariant that the records of periods, runs and steps agree with the jobs.
const PeriodRecord storetype.Invariant = "period_record"

// periodRecordRule compares the records with the jobs that are still stored, and each period with its current run.
const periodRecordRule = `SELECT r.job, r.root_id AS root, format('is %s, but its period records it as %s', j.state, r.state) AS detail
	FROM (SELECT root_id, root_id AS job, state FROM {s}.period_runs UNION ALL SELECT root_id, job_id, state FROM {s}.period_steps) r
	JOIN (SELECT id, root_id, 'live' AS state FROM {s}.jobs UNION ALL SELECT id, root_id, 'dead' FROM {s}.dead_jobs) j
		ON j.id = r.job AND j.root_id = r.root_id
	WHERE j.state <> CASE WHEN r.state IN ('running', 'stalled', 'pending') THEN 'live' ELSE r.state END
	UNION ALL SELECT r.job, r.root_id, format('is %s, but its period records it as %s', h.state, r.state)
	FROM (SELECT root_id, root_id AS job, state FROM {s}.period_runs UNION ALL SELECT root_id, job_id, state FROM {s}.period_steps) r
	CROSS JOIN LATERAL (SELECT state FROM {s}.history WHERE id = r.job AND root_id = r.root_id LIMIT 1) h
	WHERE r.state IN ('running', 'stalled', 'pending', 'dead')
	UNION ALL SELECT r.root_id, r.root_id, format('is %s, but period %s of schedule %L is %s', r.state, p.value, p.schedule, p.state)
	FROM {s}.periods p JOIN {s}.period_runs r USING (root_id) WHERE p.state <> r.state`

// periodRecordFix has the triggers read those jobs again.
const periodRecordFix = `INSERT INTO {s}.period_changes (root_id, job_id, event)
	SELECT DISTINCT root, job, CASE WHEN root IN (SELECT root_id FROM {s}.periods) THEN 'retried' ELSE 'changed' END
	FROM (` + periodRecordRule + `) v ON CONFLICT DO NOTHING`
