package settle

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A step that waits for a signal is never claimed, so its lock stands in for the fence.

// keepsStep is true if the step j goes to the history when it completes.
const keepsStep = `CASE WHEN j.keep_ms IS NOT NULL THEN j.keep_ms > 0
		ELSE NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = j.queue AND q.history_retention <= interval '0') END`

// completeSignalSQL completes step $1 with the result $2, using jobs_pkey.
var completeSignalSQL = sync.OnceValue(func() string {
	return forCallerTx(newCompleteVariants(`removed AS (
	DELETE FROM {s}.jobs j WHERE j.id = $1::bigint
	RETURNING `+keepsStep+` AS keep,
		'completed'::text AS final_state, $2::text::json AS new_result, NULL::text AS note, `+removedColumns+`
)`, unparkSQL, `NULL`).trees, selectSettledAndParents)
})

// skipSignalsSQL completes the steps $1 as skipped, using jobs_pkey. It checks their timeouts again, in a form that avoids jobs_unsealed,
// and leaves the step of a terminating parent to the cascade. Like that of a signal, the audit row has the signal's name and the
// step's ancestors, so that a late signal finds it.
var skipSignalsSQL = sync.OnceValue(func() string {
	return newCompleteVariants(`removed AS (
	DELETE FROM {s}.jobs j USING unnest($1::bigint[]) AS u(id)
	WHERE j.id = ANY (ARRAY[u.id]) AND j.skip_on_timeout AND coalesce(j.seal_by, 'infinity') <= now() AND j.sealed IS NOT TRUE
		AND NOT j.held AND j.pending = 0 AND coalesce(j.closing, (SELECT closing FROM {s}.jobs WHERE id = j.parent_id)) IS NULL
	RETURNING `+keepsStep+` AS keep,
		'completed'::text AS final_state, NULL::json AS new_result, '`+SignalTimeoutError+`'::text AS note, `+removedColumns+`
), audited AS (
	INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
	SELECT root_id, id, 'signal_skip', queue, 'coppice', note, json_build_object('name', meta ->> '`+reserved.Signal+`', 'ancestors', ARRAY(
		WITH RECURSIVE path (id) AS (
			SELECT g.parent_id UNION ALL SELECT (SELECT parent_id FROM {s}.jobs a WHERE a.id = path.id) FROM path WHERE id IS NOT NULL
		) SELECT id FROM path WHERE id IS NOT NULL))
	FROM removed g
)`, unparkSQL, `NULL`).trees
})

// rejectSignalSQL dead-letters step $1 for the actor $2 with the error $3, using jobs_pkey.
var rejectSignalSQL = sync.OnceValue(func() string {
	return `WITH removed AS (
	DELETE FROM {s}.jobs j WHERE j.id = $1::bigint
	RETURNING j.*, 'dead'::text AS final_state, 'rejected'::text AS term_outcome, $2::text AS term_actor, $3::text AS term_reason,
		statement_timestamp() AS failed_at, NULL::text AS app_version
), ` + TerminateSQL + asJSON(selectSettledAndParents)
})

// CompleteSignal completes a step that waits for a signal, with a JSON result or nil. tx must have locked the step and its
// parent, and the step must have no live children. done is called once the statement has run ([pgdb.Queue]).
func CompleteSignal(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, step tree.ID, result []byte, done func(*Result)) error {
	args := []any{int64(step), pgdb.OrNull(string(result))}
	return pgdb.Queue(ctx, tx, db.SQL(completeSignalSQL()), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		c := newCollector(1)
		err := c.readJSON(row)
		c.keep(nil)
		done(c.result(nil))
		return err
	}))
}

// SkipSignals returns the statement that skips those of the steps whose timeouts have passed ([tree.SkipOnTimeout]). The steps and
// their parents must be locked. done gets the number of skipped steps.
func SkipSignals(db *pgdb.DB, steps []int64, done func(int, *Result)) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(skipSignalsSQL()), Args: []any{steps}, Rows: func(rows pgx.Rows) error {
		c := newCollector(len(steps))
		err := c.read(rows)
		c.keep(nil)
		done(len(c.written), c.result(nil))
		return err
	}}
}

// RejectSignal is like [CompleteSignal], but makes the step a dead letter, at once: tx must have nothing queued.
// Result.Deaths is set only for a pgx transaction.
func RejectSignal(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, step tree.ID, actor, note string) (_ *Result, err error) {
	text := rejectedError + " by " + actor
	if note != "" {
		text += ": " + note
	}
	c := newCollector(1)
	sql, args, read := db.SQL(rejectSignalSQL()), []any{int64(step), actor, text}, pgdb.EachRow(c.readJSON)
	if t, ok := pgdb.DriverOf(tx); ok {
		reject := pgdb.Step{SQL: sql, Args: args, Rows: func(rows pgx.Rows) error { return read(rows) }}
		err = pgdb.RunSteps(ctx, t, c.deaths.Watch(db, []int64{int64(step)}, reject))
	} else {
		err = pgdb.QueryTx(ctx, tx, sql, args, read)
	}
	c.keep(nil)
	return c.result(nil), err
}
