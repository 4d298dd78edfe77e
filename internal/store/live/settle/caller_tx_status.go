package settle

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// TxLookup asks what became of a completion.
type TxLookup struct {
	*Completion
	Final bool // the caller acts on the status's Result, whose wake-ups only one lookup gets
}

// TxStatus is what became of a completion. The zero value means that it was rolled back.
type TxStatus struct {
	Open      bool     // it may still commit
	Committed *Outcome // nil: it has not committed
	Result    *Result  // if it has completed the job
}

// txsOpenSQL lists which of the transactions $1 are in progress, by position. The snapshot alone would also say so of an id
// that a crash has taken back. It takes no locks.
const txsOpenSQL = `
SELECT n FROM unnest($1::text[]::xid8[]) WITH ORDINALITY AS b(tx, n)
WHERE CASE WHEN pg_visible_in_snapshot(tx, pg_current_snapshot()) THEN false
	ELSE tx::xid = ANY (ARRAY(SELECT transactionid FROM pg_locks WHERE mode = 'ExclusiveLock')) END`

const txCommitted = `CASE WHEN pg_visible_in_snapshot(tx, pg_current_snapshot()) THEN pg_xact_status(tx) = 'committed' END`

// txsCompletedSQL lists which of the transactions $1 ended the attempts of the jobs $2 under the claims $3, by position.
// Their status alone is not enough, since they may have rolled back to a savepoint, so it looks at the job too. After a
// completion, the job is neither live nor dead. After a fan-out, it may be anywhere by now, but it has left the round $5, which is
// NULL for a completion. Where $4 is true, it deletes and returns the wake-ups, which are all that it locks. It uses the primary
// keys and history_id.
const txsCompletedSQL = `
WITH committed AS (
	SELECT * FROM unnest($1::text[]::xid8[], $2::bigint[], $3::bigint[], $4::boolean[], $5::integer[])
		WITH ORDINALITY AS b(tx, id, seq, final, left_round, n)
	WHERE ` + txCommitted + `
		AND NOT EXISTS (SELECT FROM {s}.jobs WHERE id = b.id AND (round > b.left_round) IS NOT TRUE OFFSET 0)
		AND NOT EXISTS (SELECT FROM {s}.dead_jobs WHERE id = b.id AND (round > b.left_round) IS NOT TRUE OFFSET 0)
		AND NOT EXISTS (SELECT FROM {s}.history WHERE id = b.id
			AND NOT coalesce(round > b.left_round, claim_seq = b.seq AND state = 'completed') OFFSET 0)
), taken AS (
	DELETE FROM {s}.completions WHERE ctid = ANY (ARRAY(
		SELECT c.ctid FROM committed b CROSS JOIN LATERAL (
			SELECT ctid FROM {s}.completions WHERE job_id = b.id AND claim_seq = b.seq FOR UPDATE SKIP LOCKED) c WHERE b.final))
	RETURNING job_id, claim_seq, wake_ups
)
SELECT n, (SELECT wake_ups::text FROM taken WHERE job_id = b.id AND claim_seq = b.seq) FROM committed b`

// purgeWakeUpsSQL deletes the wake-ups of workers that are gone. It reads the whole table, and skips locked rows.
const purgeWakeUpsSQL = `
DELETE FROM {s}.completions WHERE ctid = ANY (ARRAY(
	SELECT ctid FROM {s}.completions c WHERE NOT EXISTS (SELECT FROM {s}.workers WHERE id = c.worker_id) FOR UPDATE SKIP LOCKED))`

// LookUpTxs asks the server for the status of each completion, in one round trip. With purge, it also deletes the wake-ups that
// no worker will read. It waits only briefly for the pool, which the open transactions may have exhausted.
func LookUpTxs(ctx context.Context, db *pgdb.DB, lookups []TxLookup, purge bool) ([]TxStatus, error) {
	statuses := make([]TxStatus, len(lookups))
	var n int
	var wakeUps *string
	readOpen := func(rows pgx.Rows) error { return pgdb.ScanEach([]any{&n}, func() { statuses[n-1].Open = true })(rows) }
	readCompleted := func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, []any{&n, &wakeUps}, func() (err error) {
			statuses[n-1], err = lookups[n-1].committed(wakeUps)
			return err
		})
		return err
	}
	xids := pgdb.Column(lookups, func(l TxLookup) string { return strconv.FormatInt(int64(l.xid), 10) })
	ids, seqs := fenceArgs(pgdb.Column(lookups, func(l TxLookup) *Outcome { return &l.outcome }))
	final := pgdb.Column(lookups, func(l TxLookup) bool { return l.Final })
	steps := []pgdb.Step{
		{SQL: txsOpenSQL, Args: []any{xids}, Rows: readOpen},
		{SQL: db.SQL(txsCompletedSQL), Args: []any{xids, ids, seqs, final, pgdb.Column(lookups, TxLookup.leftRound)}, Rows: readCompleted},
	}
	if pgdb.InTestTx(db) { // nothing commits there, so only the job shows what has taken effect
		steps = steps[1:]
		steps[0].SQL = db.SQL(strings.Replace(txsCompletedSQL, txCommitted, "true", 1))
	}
	if purge {
		steps = append(steps, pgdb.Step{SQL: db.SQL(purgeWakeUpsSQL)})
	}
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Commit: pgdb.AsyncCommit, PoolWait: pgdb.ShortPoolWait, Reset: func() { clear(statuses) }}
	if err := db.Batch(ctx, o, steps...); err != nil {
		return nil, fmt.Errorf("look up the transactions that complete %d jobs: %w", len(lookups), err)
	}
	return statuses, nil
}

// leftRound returns the round that a fan-out ends, or nil if the job completes.
func (c *Completion) leftRound() *int32 {
	if !c.fansOut {
		return nil
	}
	return new(int32(c.outcome.Round))
}

// committed returns the status of a completion that has committed.
func (c *Completion) committed(wakeUps *string) (TxStatus, error) {
	if c.fansOut {
		return TxStatus{Committed: &c.outcome}, nil
	}
	results := newCollector(0)
	results.uncommitted = c.results
	if wakeUps != nil {
		if err := results.addJSON(*wakeUps); err != nil {
			return TxStatus{}, err
		}
	}
	results.keep([]*Outcome{&c.outcome})
	return TxStatus{Committed: &c.outcome, Result: results.result(nil)}, nil
}
