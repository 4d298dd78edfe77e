package settle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// ErrStale is returned by [CompleteTx] if the job is no longer running under the claim.
var ErrStale = errors.New("the claim is stale")

// Completion is a completion that was written in the caller's transaction, and takes effect if that commits.
type Completion struct {
	Outcome Outcome
	Result  *Result
	xid     string // of the top-level transaction
}

// limitIdleSQL lowers idle_in_transaction_session_timeout to $1 milliseconds for the rest of the transaction. It returns
// the transaction's id, and whether the session stores UTF-8 unchanged.
const limitIdleSQL = `
SELECT pg_current_xact_id()::text, getdatabaseencoding() = 'UTF8' AND pg_client_encoding() = 'UTF8',
	set_config('idle_in_transaction_session_timeout', least($1::bigint, 2147483647,
		nullif(ceil(1000 * extract(epoch FROM current_setting('idle_in_transaction_session_timeout')::interval))::bigint, 0))::text, true)`

// completeInTxSQL is completeByIDSQL for the caller's transaction.
var completeInTxSQL = completeVariants{
	standalone: forCallerTx(completeByIDSQL.standalone, selectSettled),
	keyed:      forCallerTx(completeByIDSQL.keyed, selectSettled),
	discards:   forCallerTx(completeByIDSQL.discards, selectSettledAndParents),
	trees:      forCallerTx(completeByIDSQL.trees, selectSettledAndParents),
}

// forCallerTx adapts a statement that ends with the query result. It takes the time from the statement, because the
// transaction may have begun long before, and returns its row as JSON, because not every driver can read arrays.
func forCallerTx(statement, result string) string {
	writes := strings.NewReplacer(
		`now()`, `statement_timestamp()`,
		`result, skipped)`, `result, skipped, finished_at)`,
		`AND note IS NOT NULL`, `AND note IS NOT NULL, statement_timestamp()`,
	).Replace(strings.TrimSuffix(statement, result))
	return writes + asJSON(result)
}

// asJSON returns a query for the statementResult of another, as JSON.
func asJSON(result string) string {
	return "\nSELECT to_json(r)::text FROM (" + result + `) AS r(ids, seqs, awaited, woken, terminating, queues, priorities, times, ready)`
}

// CompleteTx writes a completion in the caller's transaction (docs/internals/settle.md, In the caller's transaction). The
// server ends the session if the transaction is then idle for maxIdle. After an error, including [ErrStale], the caller
// must not let the transaction commit.
//
// Locks: as [Settle], until the transaction ends.
func CompleteTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, worker tree.WorkerID, o Outcome, maxIdle time.Duration) (*Completion, error) {
	done := &Completion{Outcome: o}
	batch, c := []*Outcome{&o}, newCollector(1)
	var utf8 bool
	err := pgdb.QueryTx(ctx, tx, limitIdleSQL, []any{pgdb.MillisUp(maxIdle)}, pgdb.ScanTxRow(&done.xid, &utf8, new(string)))
	if err != nil {
		return nil, err
	}
	if !utf8 {
		o, _ = o.ASCII()
	}
	err = pgdb.WithFixedPlan(ctx, tx, func() error {
		if o.inTree() {
			if err := pgdb.ExecSteps(ctx, tx, lockStepsFor(db, batch)); err != nil {
				return err
			}
		}
		return pgdb.QueryTx(ctx, tx, db.SQL(completeInTxSQL.choose(batch)), completeArgs(worker, batch), pgdb.EachRow(c.readJSON))
	})
	if err != nil {
		return nil, err
	}
	if c.keep(batch); len(c.unwritten(batch)) > 0 {
		return nil, ErrStale
	}
	done.Result = c.result(nil)
	return done, nil
}

// readJSON reads the row of asJSON.
func (c *collector) readJSON(row pgdb.RowScanner) error {
	var text string
	if err := row.Scan(&text); err != nil {
		return err
	}
	var r struct {
		IDs, Seqs, Awaited, Terminating, Ready []int64
		Woken, Queues                          []string
		Priorities                             []int16
		Times                                  []time.Time
	}
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return err
	}
	c.uncommitted = append(c.uncommitted, statementResult{
		ids: r.IDs, seqs: r.Seqs, awaited: r.Awaited, terminating: r.Terminating, woken: r.Woken,
		readyQueues: r.Queues, readyPriorities: r.Priorities, readyRunAts: r.Times, readyIDs: r.Ready,
	})
	return nil
}

// txOpenSQL reports whether transaction $1 is in progress. The snapshot alone would also say so of an id that a crash has
// taken back. It takes no locks.
const txOpenSQL = `
SELECT CASE WHEN pg_visible_in_snapshot($1::text::xid8, pg_current_snapshot()) THEN false
	ELSE EXISTS (SELECT FROM pg_locks WHERE transactionid = $1::text::xid8::xid AND mode = 'ExclusiveLock') END`

// txCompletedSQL reports whether transaction $1 committed the completion of job $2 under the claim $3. Its status alone is
// not enough, since it may have rolled back to a savepoint. It uses jobs_pkey, dead_jobs_pkey and history_id, without locks.
const txCompletedSQL = `
SELECT CASE WHEN pg_visible_in_snapshot($1::text::xid8, pg_current_snapshot())
	THEN pg_xact_status($1::text::xid8) IS NOT DISTINCT FROM 'committed' ELSE false END
	AND NOT EXISTS (SELECT FROM {s}.jobs WHERE id = $2::bigint)
	AND NOT EXISTS (SELECT FROM {s}.dead_jobs WHERE id = $2::bigint)
	AND NOT EXISTS (SELECT FROM {s}.history WHERE id = $2::bigint AND (claim_seq <> $3::bigint OR state <> 'completed'))`

// Status asks the server whether the completion has committed, and if not, whether its transaction is still open. It
// waits only briefly for the pool, which the open transactions may have exhausted.
func (c *Completion) Status(ctx context.Context, db *pgdb.DB) (committed, open bool, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, PoolWait: pgdb.ShortPoolWait},
		pgdb.Step{SQL: txOpenSQL, Args: []any{c.xid}, Rows: pgdb.ScanValue(&open)},
		pgdb.Step{SQL: db.SQL(txCompletedSQL), Args: []any{c.xid, int64(c.Outcome.ID), c.Outcome.Seq}, Rows: pgdb.ScanValue(&committed)})
	if err != nil {
		return false, false, fmt.Errorf("look up the transaction that completes job %d: %w", c.Outcome.ID, err)
	}
	return committed, open && !committed, nil
}
