// Package pauses finds out who paused a queue, schedule or bulk operation, or held jobs, since when and why. It reads what the rows
// themselves do not say from the audit log, and takes no locks.
package pauses

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// Merge combines the pauses that have the same actor and reason, and returns them oldest first.
func Merge(lists ...[]storetype.Pause) (merged []storetype.Pause) {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b storetype.Pause) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Actor, b.Actor), cmp.Compare(a.Reason, b.Reason))
	})
	index := map[[2]string]int{}
	for _, p := range all {
		key := [2]string{p.Actor, p.Reason}
		if i, seen := index[key]; seen {
			merged[i].Jobs += p.Jobs
		} else {
			index[key], merged = len(merged), append(merged, p)
		}
	}
	return merged
}

// OfQueue returns the pause of a queue, if any. It uses queues_pkey and audit_at.
func OfQueue(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) ([]storetype.Pause, error) {
	return read(ctx, db, tx, name, `SELECT q.paused_by, q.paused_at,
			(SELECT reason FROM {s}.audit WHERE at = q.paused_at AND action = 'queue_pause' AND queue = q.name LIMIT 1)
		FROM {s}.queues q WHERE q.name = $1::text AND q.paused_at IS NOT NULL`)
}

// OfSchedule returns the pause of a schedule, if any. Pausing a paused schedule replaces its actor and note. In that case the result
// has the first pause, followed by the latest without a time. It uses schedules_pkey and audit_at.
func OfSchedule(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) ([]storetype.Pause, error) {
	return read(ctx, db, tx, name, `WITH s AS (
			SELECT name, paused_by, paused_at, note FROM {s}.schedules WHERE name = $1::text AND paused_at IS NOT NULL
		), replaced AS (
			SELECT a.actor, s.paused_at, a.reason FROM s CROSS JOIN LATERAL (
				SELECT * FROM {s}.audit a WHERE `+nearSchedulePause+`
					AND CASE WHEN action IN ('schedule_pause', 'schedule_resume', 'schedule_delete')
						THEN detail ->> 'schedule' = s.name END
				ORDER BY at DESC LIMIT 1) a
			WHERE a.action = 'schedule_pause' AND (a.actor, a.reason) IS DISTINCT FROM (s.paused_by, s.note)
		)
		SELECT * FROM replaced UNION ALL SELECT paused_by, CASE WHEN NOT EXISTS (SELECT FROM replaced) THEN paused_at END, note FROM s
		ORDER BY 2`)
}

// nearSchedulePause is true if audit row a may be from the transaction that paused schedule s. The row has the time at which that
// began, and the schedule the time at which it was locked.
const nearSchedulePause = `a.at BETWEEN s.paused_at - interval '1 minute' AND s.paused_at`

// OfBulk returns the pause of a bulk operation, if any. It uses the primary keys, and reads audit_at back to the pause.
func OfBulk(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id int64) ([]storetype.Pause, error) {
	return read(ctx, db, tx, id, `SELECT a.actor, a.at, a.reason FROM `+pausedBulks+` LEFT JOIN LATERAL (
			SELECT * FROM {s}.audit WHERE at >= b.started_at AND CASE WHEN action = 'bulk_pause' THEN detail ->> 'bulk' = b.id::text END
			ORDER BY at DESC LIMIT 1) a ON true
		WHERE b.id = $1::bigint`)
}

const pausedBulks = `(SELECT id, started_at FROM {s}.bulks WHERE state = 'paused'
	UNION ALL SELECT id, started_at FROM {s}.job_bulks WHERE state = 'paused'
	UNION ALL SELECT id, started_at FROM {s}.rerun_bulks WHERE state = 'paused') b`

// InForce is true if audit row a may explain a pause that has not been lifted, so retention must keep it. It uses the primary keys.
const InForce = `CASE a.action
	WHEN 'queue_pause' THEN (SELECT paused_at = a.at FROM {s}.queues WHERE name = a.queue)
	WHEN 'schedule_pause' THEN (SELECT ` + nearSchedulePause + ` FROM {s}.schedules s WHERE s.name = a.detail ->> 'schedule')
	WHEN 'bulk_pause' THEN (SELECT true FROM ` + pausedBulks + ` WHERE b.id = (a.detail ->> 'bulk')::bigint) END`

// read runs a query for actors, times and reasons, any of which may be NULL.
func read(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, subject any, query string) (found []storetype.Pause, err error) {
	var actor, reason sql.NullString
	var since sql.NullTime
	err = pgdb.QueryTx(ctx, tx, db.SQL(query), []any{subject}, pgdb.ScanEach([]any{&actor, &since, &reason}, func() {
		found = append(found, storetype.Pause{Actor: actor.String, Since: since.Time.UTC(), Reason: reason.String})
	}))
	return found, err
}

// AsJSON encodes the result of a lookup for the audit row of a resume.
func AsJSON(found []storetype.Pause, err error) (string, error) {
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(found)
	return string(text), err
}
