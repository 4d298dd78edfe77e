package bulk

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
)

// Outcomes counts what became of the jobs of a bulk retry. They are the jobs that have its bulk_id, and the stop condition and the
// canary read the same column. dlq.BulkOutcomes documents the fields.
type Outcomes struct {
	Completed int64     `json:"completed"`
	Died      int64     `json:"died"`
	Cancelled int64     `json:"cancelled"`
	Live      int64     `json:"live"`
	Held      int64     `json:"held"`
	Stalled   int64     `json:"stalled"`
	Awaiting  int64     `json:"awaiting"`
	Signals   string    `json:"signals"`
	Final     bool      `json:"final"`
	CountedAt time.Time `json:"counted_at"`
}

// settled reports whether the jobs that are still live, if any, all need a person.
func (o *Outcomes) settled() bool { return o == nil || o.Live == o.Held+o.Stalled+o.Awaiting }

const (
	// outcomesColumn selects the stored outcomes of operation b as JSON, using bulk_outcomes_pkey.
	outcomesColumn = `(SELECT to_json(o) FROM {s}.bulk_outcomes o WHERE o.bulk_id = b.id AND o.counted_at IS NOT NULL)`

	// trackOutcomesSQL makes reapers count the outcomes of a new retry.
	trackOutcomesSQL = `INSERT INTO {s}.bulk_outcomes (bulk_id) VALUES ($1::bigint)`

	// totalJobs is how many jobs have been given to the retry b with the outcomes o. Fan-outs record theirs in bulk_children, and a step
	// moves those numbers to sums in one transaction, so every snapshot sees each of them once.
	totalJobs = `b.jobs + coalesce((b.sums ->> 'reopened')::bigint, 0) + o.followed + coalesce((b.sums ->> 'children')::bigint, 0)
		+ (SELECT coalesce(sum(jobs), 0)::bigint FROM {s}.bulk_children WHERE bulk_id = b.id)`

	// onHold is true if job j is held, or waits in a tree that has both blocked steps and a held job. Otherwise a wait would not
	// end while a dependency is held.
	onHold = `(j.held OR j.state = 'waiting' AND j.root_id IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.AllBlocked + `)
		AND j.root_id IN (SELECT root_id FROM {s}.jobs WHERE held AND parent_id IS NOT NULL))`

	// countOutcomesSQL counts the outcomes, unless they are final, in one snapshot and without locks. It uses dead_jobs_bulk,
	// bulk_deaths_bulk and jobs_stalled. It scans jobs and, if more jobs have finished, the history since the start: indexes on
	// their bulk_id would slow claims and settles. Completed jobs are the remainder, since their history may not be kept.
	// A dead letter that was skipped as superseded (audit_tree) is cancelled in the history, but already counts as died.
	// Cancelled jobs without history are in the audit log. The deaths of finalizers that stayed live are found by dead_jobs_failed.
	// No trigger records their removal, so the stored number of deaths is a lower bound.
	countOutcomesSQL = `WITH tracked AS MATERIALIZED (
			SELECT o.*, b.started_at, b.finished_at, ` + totalJobs + ` AS total
			FROM {s}.bulk_outcomes o JOIN {s}.bulks b ON b.id = o.bulk_id WHERE o.bulk_id = $1::bigint AND NOT o.final
		), ` + awaitingSQL + `, counted AS MATERIALIZED (
			SELECT t.*, j.*, (SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = $1::bigint)
				+ (SELECT coalesce(sum(jobs), 0)::bigint FROM {s}.bulk_deaths WHERE bulk_id = $1::bigint) AS now_died,
				(SELECT count(*) FROM {s}.dead_jobs d WHERE ` + followsFinalizers + ` AND d.failed_at >= t.started_at
					AND ` + isDeadFinalizer + `) AS finalizers_died
			FROM tracked t CROSS JOIN LATERAL (
				SELECT count(*) FILTER (WHERE j.own) AS now_live, count(*) AS all_live,
					count(*) FILTER (WHERE j.on_hold AND j.root_id NOT IN (` + schedule.AdvancingSQL + `))
					AS now_held, count(*) FILTER (WHERE NOT j.on_hold
					AND j.state = 'waiting' AND j.root_id IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.Stalled + `)) AS now_stalled,
					count(*) FILTER (WHERE NOT j.on_hold AND j.id IN (SELECT id FROM awaiting)
						AND j.root_id NOT IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.Stalled + `)) AS now_awaiting
				FROM (SELECT id, root_id, state, ` + onHold + ` AS on_hold, true AS own FROM {s}.jobs j
					WHERE j.bulk_id = $1::bigint
					UNION ALL SELECT id, root_id, state, ` + onHold + `, false ` + fromLiveFinalizers + ` OFFSET 0) j) j
		)
		SELECT total - now_live - now_died, greatest(died, now_died + finalizers_died),
			CASE WHEN total - now_live - now_died = completed + cancelled THEN cancelled ELSE greatest(cancelled, (
				SELECT count(*) FROM {s}.history h WHERE h.finished_at >= c.started_at AND h.bulk_id = $1::bigint AND h.state = 'cancelled'
					AND NOT EXISTS (SELECT FROM {s}.audit a
						WHERE a.root_id = h.root_id AND a.action = 'skip_superseded' AND a.at = h.finished_at)) + (
				SELECT count(*) FROM {s}.audit a WHERE a.at >= c.started_at AND CASE WHEN a.action = 'discard' THEN
					(a.detail ->> 'bulk')::bigint = $1::bigint END)) END,
			CASE WHEN all_live > 0 THEN all_live ELSE (` + countBusyTrees + `) END, now_held, now_stalled,
			finished_at IS NOT NULL AND all_live = 0 AND NOT EXISTS (SELECT ` + fromOpenFinalizers + `), statement_timestamp(), now_awaiting, steps.*
		FROM counted c, (SELECT ` + awaitedColumns + ` FROM (SELECT DISTINCT step, name FROM awaiting) a) steps`

	// saveOutcomesSQL stores the counts (bulk_outcomes_pkey), unless they are final or newer ones were stored meanwhile. The
	// next count is due after twenty times as long as this one took, and later if nothing has changed for a while.
	saveOutcomesSQL = `WITH saved AS (
			UPDATE {s}.bulk_outcomes o SET completed = $2::bigint, died = $3::bigint, cancelled = $4::bigint, live = $5::bigint,
				held = $6::bigint, stalled = $7::bigint, final = $8::boolean, counted_at = $9::timestamptz,
				awaiting = $10::bigint, signals = $11::text,
				(changed_at, due_at) = (
					SELECT at, now() + greatest(20 * (now() - $9::timestamptz), least((now() - at) / 10, interval '5 minutes'))
					FROM (SELECT CASE WHEN (o.completed, o.died, o.live, o.held) = ($2::bigint, $3::bigint, $5::bigint, $6::bigint)
						THEN o.changed_at ELSE now() END AS at) changed)
			WHERE o.bulk_id = $1::bigint AND NOT o.final
				AND ($8::boolean OR o.counted_at BETWEEN $9::timestamptz AND clock_timestamp() IS NOT TRUE)
			RETURNING o.final
		), finalizers AS (
			DELETE FROM {s}.bulk_finalizers WHERE bulk_id = $1::bigint AND (SELECT final FROM saved)
		), children AS (
			DELETE FROM {s}.bulk_children WHERE bulk_id = $1::bigint AND (SELECT final FROM saved)
		)
		DELETE FROM {s}.bulk_deaths WHERE bulk_id = $1::bigint AND (SELECT final FROM saved)`

	// claimOutcomesSQL postpones the count that has been due longest, so that other reapers leave it alone. It uses
	// bulk_outcomes_due, SKIP LOCKED.
	claimOutcomesSQL = `UPDATE {s}.bulk_outcomes SET due_at = now() + interval '1 minute' WHERE bulk_id = (
			SELECT bulk_id FROM {s}.bulk_outcomes WHERE NOT final AND due_at <= coalesce($1::timestamptz, now())
			ORDER BY due_at LIMIT 1 FOR UPDATE SKIP LOCKED)
		RETURNING bulk_id, coalesce($1::timestamptz, now())`

	// purgeOutcomesSQL deletes what is left of purged operations. It reads all three tables.
	purgeOutcomesSQL = `WITH deaths AS (
			DELETE FROM {s}.bulk_deaths d WHERE d.bulk_id > 0 AND NOT EXISTS (SELECT FROM {s}.bulks b WHERE b.id = d.bulk_id)
		), finalizers AS (
			DELETE FROM {s}.bulk_finalizers f WHERE f.bulk_id > 0 AND NOT EXISTS (SELECT FROM {s}.bulks b WHERE b.id = f.bulk_id)
		)
		DELETE FROM {s}.bulk_outcomes o WHERE o.bulk_id > 0 AND NOT EXISTS (SELECT FROM {s}.bulks b WHERE b.id = o.bulk_id)`
)

// CountOutcomes returns a bulk operation whose outcomes are counted now, unless they are final or it has none. It
// stores them if it may write. Errors: [ErrNoBulk].
func CountOutcomes(ctx context.Context, db *pgdb.DB, id ID) (*Bulk, error) {
	switch rows, err := readParts(ctx, db, id); {
	case err != nil:
		return nil, err
	case rows != nil:
		return rows.countOutcomes(ctx)
	}
	outcomes, err := countOutcomes(ctx, db, id)
	if err != nil && !pgdb.IsReadOnly(err) && (outcomes == nil || !pgdb.IsPermissionDenied(err)) {
		return nil, err
	}
	b, err := Get(ctx, db, id)
	if err == nil && outcomes != nil {
		b.Outcomes = outcomes
	}
	return b, err
}

// countOutcomes counts and stores the outcomes. It returns nil if there is nothing to count, and also returns the counts if
// it could not store them.
func countOutcomes(ctx context.Context, db *pgdb.DB, id ID) (*Outcomes, error) {
	var steps awaited
	o, mayStore := &Outcomes{}, false
	waiting, err := runsLeftWaiting(ctx, db, id)
	if err != nil {
		return nil, fmt.Errorf("find the waiting runs of bulk operation %d: %w", id, err)
	}
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgdb.Step{SQL: pgdb.NoTimeoutsSQL}, pgdb.Step{
		SQL: db.SQL(countOutcomesSQL), Args: []any{int64(id), waiting},
		Rows: pgdb.ScanRow(&o.Completed, &o.Died, &o.Cancelled, &o.Live, &o.Held, &o.Stalled, &o.Final, &o.CountedAt,
			&o.Awaiting, &steps.count, &steps.ids, &steps.names),
	}, pgdb.Step{
		SQL: `SELECT has_table_privilege($1::text, 'UPDATE')`, Args: []any{db.QuotedSchema() + ".bulk_outcomes"}, Rows: pgdb.ScanValue(&mayStore),
	})
	if err != nil {
		return nil, fmt.Errorf("count the outcomes of bulk operation %d: %w", id, err)
	}
	if o.CountedAt.IsZero() {
		return nil, nil
	}
	o.Completed = max(0, o.Completed-o.Cancelled)
	o.Signals = steps.String()
	if !mayStore { // a role that may only read
		return o, nil
	}
	err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry}, pgdb.Step{SQL: db.SQL(saveOutcomesSQL), Args: []any{
		int64(id), o.Completed, o.Died, o.Cancelled, o.Live, o.Held, o.Stalled, o.Final, o.CountedAt, o.Awaiting, o.Signals,
	}})
	if err != nil {
		return o, fmt.Errorf("store the outcomes of bulk operation %d: %w", id, err)
	}
	return o, nil
}

// maxOutcomeCounts bounds the operations of one call of CountDueOutcomes.
const maxOutcomeCounts = 20

// CountDueOutcomes counts the outcomes of the bulk retries that are due. Any number of processes may call it concurrently.
func CountDueOutcomes(ctx context.Context, db *pgdb.DB) error {
	var since *time.Time // a count that this call makes may be due again before it returns
	for range maxOutcomeCounts {
		var id ID
		err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
			SQL: db.SQL(claimOutcomesSQL), Args: []any{since}, Rows: pgdb.ScanRow(&id, &since),
		})
		if err != nil {
			return fmt.Errorf("find bulk retries to count: %w", err)
		}
		if id == 0 {
			break
		}
		if _, err := countOutcomes(ctx, db, id); err != nil {
			return err
		}
	}
	return nil
}
