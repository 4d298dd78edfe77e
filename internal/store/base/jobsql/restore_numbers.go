package jobsql

import (
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// No column counts every restore of a job: restores skips some and is reset by edits, snoozes and fan-outs. The number
// of an error is derived from the events that restoreEventsSQL reads.
const (
	eventError      = "error"       // an attempt failed
	eventAudited    = "audited"     // the audit log has a restore that names the job
	eventLatest     = "latest"      // age_from: the job's latest restore
	eventKeyDropped = "key dropped" // its first restore; until then, a duplicate may have replaced it and reset its attempts
)

// restoreEventsSQL reads the events of job $1, in no order. It returns none for a job that was never restored: one
// without age_from, or with a dedup key, which a restore drops. It uses jobs_pkey, dead_jobs_pkey, history_id,
// job_errors_job, audit_shared_restores and, for the newest 10,000 audit rows of the job's tree, audit_tree. It takes no locks.
// Unblocking sets age_from too, so that of a dependent counts only with another sign of a restore.
var restoreEventsSQL = sync.OnceValue(func() string {
	return `WITH job AS MATERIALIZED (
	SELECT age_from, dedup_key, restores, meta FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL SELECT age_from, dropped_key, restores, meta FROM {s}.dead_jobs WHERE id = $1::bigint
	UNION ALL SELECT age_from, dedup_key, restores, meta FROM {s}.history WHERE id = $1::bigint
), failed AS MATERIALIZED (
	SELECT root_id, at, attempt, round, outcome FROM {s}.job_errors
	WHERE job_id = $1::bigint AND NOT EXISTS (SELECT FROM job WHERE age_from IS NULL OR dedup_key IS NOT NULL)
)
SELECT '` + eventError + `', at, attempt, round, outcome FROM failed
UNION ALL
SELECT '` + eventLatest + `', age_from, 0, 0, '' FROM job WHERE EXISTS (
	SELECT FROM failed WHERE at < age_from OR restores > 0 OR NOT ` + HasInputs + `)
UNION ALL
SELECT CASE a.action WHEN 'drop_keys' THEN '` + eventKeyDropped + `' ELSE '` + eventAudited + `' END, a.at, 0, 0, ''
FROM (SELECT root_id FROM failed LIMIT 1) t
CROSS JOIN LATERAL (SELECT * FROM {s}.audit WHERE root_id BETWEEN t.root_id AND t.root_id ORDER BY root_id DESC, id DESC LIMIT 10000) a
WHERE CASE WHEN a.action = 'drop_keys' THEN t.root_id = $1::bigint AND a.detail -> 'keys' -> 0 ->> 'job' = $1::bigint::text
	ELSE a.action IN ('restore', 'reopen') AND a.job_id = $1::bigint END
UNION ALL
SELECT '` + eventAudited + `', at, 0, 0, '' FROM (` + SharedRestoresOf("$1::bigint") + `) a WHERE EXISTS (SELECT FROM failed)`
})

// restoreEvent is a row of restoreEventsSQL. The last three fields are set for an error.
type restoreEvent struct {
	Kind           string
	At             time.Time
	Attempt, Round int
	Outcome        tree.Outcome
}

// restarts reports whether the attempts were counted from zero again between the previous error and e. A lost attempt
// that was not counted has the number of the previous one.
func (e *restoreEvent) restarts(previous *restoreEvent) bool {
	return e.Round == previous.Round && (e.Attempt < previous.Attempt || e.Attempt == previous.Attempt && e.Outcome != tree.OutcomeLost)
}

// restoreTimes returns a time for each restore that the events show, ascending: that of the first error after it.
// Between two errors it counts the restores in the audit log or, if there are none, one for any other sign of a restore.
func restoreTimes(events []restoreEvent) (times []time.Time) {
	slices.SortFunc(events, func(a, b restoreEvent) int { return a.At.Compare(b.At) })
	replaceable := slices.ContainsFunc(events, func(e restoreEvent) bool { return e.Kind == eventKeyDropped })
	var previous *restoreEvent
	var auditedAt time.Time
	audited, implied, pastLatest := 0, false, false
	for i := range events {
		switch e := &events[i]; e.Kind {
		case eventAudited:
			if !e.At.Equal(auditedAt) { // a restore writes one audit row for each queue
				audited, auditedAt = audited+1, e.At
			}
		case eventKeyDropped:
			implied, replaceable = true, false
		case eventLatest:
			implied, pastLatest = true, true
		case eventError:
			if implied || !pastLatest && !replaceable && previous != nil && e.restarts(previous) {
				audited = max(audited, 1)
			}
			times = append(times, slices.Repeat([]time.Time{e.At}, audited)...)
			previous, audited, implied = e, 0, false
		}
	}
	return times
}

// restoreNumbersStep returns a step that sets Restore in the errors of a job, which an earlier step has read.
func restoreNumbersStep(db *pgdb.DB, id tree.ID, failed *[]storetype.AttemptError) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(restoreEventsSQL()), Args: []any{int64(id)}, Rows: func(rows pgx.Rows) error {
		events, err := pgx.CollectRows(rows, pgx.RowToStructByPos[restoreEvent])
		times := restoreTimes(events)
		for i := range *failed { // newest first
			e := &(*failed)[i]
			for len(times) > 0 && times[len(times)-1].After(e.At) {
				times = times[:len(times)-1]
			}
			e.Restore = len(times)
		}
		return err
	}}
}
