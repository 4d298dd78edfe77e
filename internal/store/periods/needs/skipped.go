package needs

import (
	"context"
	"encoding/json"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

const (
	// afterSkippedSQL reads the steps with conditions that this transaction has released in the runs $1. For each need of the step's
	// own past, it returns the oldest edge if the step was skipped there. It uses need_steps_run and the primary keys.
	afterSkippedSQL = `SELECT s.job_id, s.declared, e.need, e.upstream, e.step, coalesce(e.timeout_ms, 0), e.kind, e.starts_at, e.position
	FROM (SELECT * FROM {s}.need_steps WHERE root_id = ANY ($1::bigint[]) AND released_at >= now() OFFSET 0) s
	CROSS JOIN LATERAL (SELECT FROM {s}.jobs WHERE id = s.job_id AND meta ->> '` + reserved.If + `' IS NOT NULL OFFSET 0) j
	CROSS JOIN LATERAL (SELECT DISTINCT ON (need) * FROM {s}.need_edges WHERE job_id = s.job_id AND (own AND step = s.name) IS TRUE
		ORDER BY need, starts_at, position) e
	WHERE e.waived_at IS NULL AND (SELECT bool_and(state = 'skipped') FROM {s}.period_steps WHERE root_id = e.used_root AND name = e.step)`

	// earlierPeriodsSQL reads the latest periods of schedule $1 before a key, and whether step $5 was skipped in them. It uses the
	// primary keys, without locks.
	earlierPeriodsSQL = `SELECT starts_at, position,
		(SELECT bool_and(state = 'skipped') FROM {s}.period_steps WHERE root_id = p.root_id AND name = $5::text) IS TRUE
	FROM {s}.periods p WHERE schedule = $1::text AND (starts_at, position) < ($2::timestamptz, $3::integer) AND kind = $4::text
	ORDER BY starts_at DESC, position DESC LIMIT 1000`

	// addEdgesSQL appends the edges $2 to those of step $1. It uses need_edges_pkey.
	addEdgesSQL = `INSERT INTO {s}.need_edges (job_id, number, need, upstream, step, own, timeout_ms, kind, starts_at, position, value, tick)
	SELECT job_id, number + (SELECT max(number) + 1 FROM {s}.need_edges WHERE job_id = $1::bigint), need, upstream, step, own, timeout_ms,
		kind, starts_at, position, value, tick
	FROM json_populate_recordset(NULL::{s}.need_edges, $2::text::json)`

	// keepEdgesSQL stops the edges of step $1 from being resolved again. It uses need_steps_pkey.
	keepEdgesSQL = `UPDATE {s}.need_steps SET resolved = true WHERE job_id = $1::bigint`
)

// lookPastSkipped takes back the release of the steps whose previous period was skipped, and reports whether there were any. A skipped
// step has not waited for its own predecessor, so they get edges back to the last period in which it was not skipped. This follows
// the release because the periods are then locked, and because a step that is skipped itself should get no further edges.
func lookPastSkipped(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (blocked bool, err error) {
	oldest, err := readAfterSkipped(ctx, db, tx, roots)
	if err != nil || len(oldest) == 0 {
		return false, err
	}
	all, err := readTimetables(ctx, db, tx, pgdb.Column(oldest, func(e edgeRow) step { return step{schedule: e.Upstream} }))
	if err != nil {
		return false, err
	}
	for _, e := range oldest {
		if err := all.readPast(ctx, db, tx, e.Upstream); err != nil {
			return false, err
		}
		edges, err := edgesBefore(ctx, db, tx, e, all[e.Upstream])
		if err == nil && len(edges) > 0 {
			blocked = true
			err = blockWith(ctx, db, tx, e.Job, edges)
		}
		if err != nil {
			return false, err
		}
	}
	return blocked, nil
}

func readAfterSkipped(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (oldest []edgeRow, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(afterSkippedSQL), []any{roots}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		e := edgeRow{Own: true}
		var declared string
		if err := row.Scan(&e.Job, &declared, &e.Need, &e.Upstream, &e.Step, &e.TimeoutMillis, &e.Kind, &e.Start, &e.Position); err != nil {
			return err
		}
		needs, err := period.DecodeNeeds(declared)
		if e.Need < len(needs) && needs[e.Need].Previous {
			oldest = append(oldest, e)
		}
		return err
	}))
	return oldest, err
}

// edgesBefore continues an edge into the past, up to the first period in which its step is not known to be skipped.
func edgesBefore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e edgeRow, own period.Timetable) (edges []edgeRow, err error) {
	if own.Calendar == nil || own.Kind() != e.Kind || !own.HasPeriods() {
		return nil, nil
	}
	keyOf := func(start time.Time, position int) period.Key {
		return period.Key{Kind: e.Kind, Start: start.UTC(), Position: position}
	}
	key := keyOf(*e.Start, *e.Position)
	skipped := map[period.Key]bool{key: true}
	var start time.Time
	var position int
	var isSkipped bool
	err = pgdb.QueryTx(ctx, tx, db.SQL(earlierPeriodsSQL), []any{e.Upstream, key.Start, int32(key.Position), string(e.Kind), e.Step},
		pgdb.ScanEach([]any{&start, &position, &isSkipped}, func() { skipped[keyOf(start, position)] = isSkipped }))
	if err != nil {
		return nil, err
	}
	for skipped[key] {
		before, err := period.Needed(tree.Need{Previous: true}, own.Calendar, period.Period{Key: key}, own)
		if err != nil || len(before) == 0 {
			return edges, err
		}
		e.Number = len(edges)
		edges = append(edges, e.in(before[0]))
		key = keyOf(before[0].Start, before[0].Position)
	}
	return edges, nil
}

// blockWith makes a step that this transaction has released wait again, with further edges.
func blockWith(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, job int64, edges []edgeRow) error {
	text, err := json.Marshal(edges)
	if err != nil {
		return err
	}
	if err := db.ExecTx(ctx, tx, addEdgesSQL, job, string(text)); err != nil {
		return err
	}
	if err := db.ExecTx(ctx, tx, `SELECT {s}.block_for_needs({name}, $1::bigint)`, job); err != nil {
		return err
	}
	return db.ExecTx(ctx, tx, keepEdgesSQL, job)
}
