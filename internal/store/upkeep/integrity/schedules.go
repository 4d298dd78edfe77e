package integrity

import "github.com/coppicehq/coppice/store/storetype"

// ScheduleRuns is the invariant that a schedule's runs agree with its row.
const ScheduleRuns storetype.Invariant = "schedule_runs"

// scheduleRunsRule finds what would let a tick run twice, and runs that no scheduler would look at.
const scheduleRunsRule = `SELECT coalesce(r.job_id, 0) AS job, coalesce(r.job_id, 0) AS root,
		format('run %s of schedule %L %s', r.id, r.schedule, problem) AS detail
	FROM (SELECT *, count(*) OVER (PARTITION BY schedule, cause, scheduled_at) AS alike,
		count(*) OVER (PARTITION BY schedule, state, CASE state WHEN 'requested' THEN params::text
			WHEN 'queued' THEN CASE on_overlap WHEN 'wait' THEN id::text END END) AS in_state FROM {s}.schedule_runs) r
	LEFT JOIN {s}.schedules s ON s.name = r.schedule
	CROSS JOIN LATERAL (SELECT CASE
		WHEN s.name IS NULL THEN 'has no schedule'
		WHEN r.cause = 'tick' AND r.alike > 1 THEN 'records the same tick as another'
		WHEN r.cause = 'tick' AND r.through_at > s.cursor_at THEN 'records a tick that is still pending'
		WHEN r.state IN ('requested', 'queued') AND r.in_state > 1 THEN 'is not the only one that is ' || r.state
		WHEN r.state IN ('requested', 'queued') AND s.due_at IS NULL AND s.removed_at IS NULL
			AND (s.paused_at IS NULL OR r.cause <> 'tick') THEN 'waits, but the schedule is never due'
	END AS problem) p
	WHERE problem IS NOT NULL`
