package settle

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// ErrStale is returned by [CompleteTx] if the job is no longer running under the claim.
var ErrStale = errors.New("the claim is stale")

// Completion is the end of an attempt that was written in the caller's transaction, and takes effect if that commits.
type Completion struct {
	outcome Outcome
	fansOut bool              // the job gets children instead of completing; outcome has only its fence and round
	xid     pgdb.TxID         // of the top-level transaction
	results []statementResult // only from completeWithoutTrigger
}

// limitIdleSQL lowers idle_in_transaction_session_timeout to $1 milliseconds for the rest of the transaction, and returns
// the transaction's id.
const limitIdleSQL = `
SELECT ` + pgdb.TxIDExpr + `,
	set_config('idle_in_transaction_session_timeout', least($1::bigint, 2147483647,
		nullif(ceil(1000 * extract(epoch FROM current_setting('idle_in_transaction_session_timeout')::interval))::bigint, 0))::text, true)`

// completeInTxSQL has the trigger write_completion complete job $2. $7 is the result in ASCII, and $8 the original if that
// differs, for sessions that store UTF-8 unchanged. The version $9 is not read from workers, so that the caller's role needs no
// privilege on that table.
const completeInTxSQL = `
WITH requested AS (
	INSERT INTO {s}.completions (job_id, claim_seq, worker_id, parent_id, keep, app_version, result)
	VALUES ($2::bigint, $3::bigint, $4::bigint, nullif($5::bigint, 0), $6::boolean, $9::text, coalesce(
		convert_from(CASE WHEN getdatabaseencoding() = 'UTF8' AND pg_client_encoding() = 'UTF8' THEN $8::bytea END, 'UTF8'), $7::text)::json)
)` + limitIdleSQL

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
// Locks: as [Settle], until the transaction ends. A child usually takes them only in the commit, and holds its rescue
// lock until then.
func CompleteTx(
	ctx context.Context, db *pgdb.DB, tx pgdb.Tx, worker tree.WorkerID, version string, o Outcome, maxIdle time.Duration,
) (*Completion, error) {
	done := &Completion{outcome: o}
	plain, changed := o.ASCII()
	var original any
	if changed {
		original = o.Result
	}
	text, args := db.SQL(completeInTxSQL), []any{
		pgdb.MillisUp(maxIdle), int64(o.ID), o.Seq, int64(worker), int64(o.ParentID), o.Keep, pgdb.OrNull(string(plain.Result)), original,
		pgdb.OrNull(version),
	}
	withoutTrigger := db.Schema() == "$user"
	if withoutTrigger {
		text, args = limitIdleSQL, args[:1]
	}
	err := pgdb.QueryTx(ctx, tx, text, args, pgdb.ScanTxRow((*int64)(&done.xid), new(string)))
	if err == nil && withoutTrigger {
		done.results, err = completeWithoutTrigger(ctx, db, tx, worker, &plain)
	}
	switch {
	case err == nil:
		return done, nil
	// Every driver reports the message. The key is violated by a second call in one transaction.
	case strings.Contains(err.Error(), "coppice: the claim was lost"), strings.Contains(err.Error(), "completions_pkey"):
		return nil, ErrStale
	}
	return nil, err
}

// BeginFanOutTx prepares the caller's transaction for the fan-out of a claim in the given round, and returns what [LookUpTxs]
// needs to learn whether that has committed. From now on, the server ends the session if the transaction is idle for maxIdle.
func BeginFanOutTx(ctx context.Context, tx pgdb.Tx, f jobsql.Fence, round int, maxIdle time.Duration) (*Completion, error) {
	done := &Completion{outcome: Outcome{Fence: f, Round: round}, fansOut: true}
	err := pgdb.QueryTx(ctx, tx, limitIdleSQL, []any{pgdb.MillisUp(maxIdle)}, pgdb.ScanTxRow((*int64)(&done.xid), new(string)))
	return done, err
}

// TxID returns the id of the top-level transaction.
func (c *Completion) TxID() pgdb.TxID { return c.xid }

// completeWithoutTrigger is for a schema named $user, where the trigger cannot find its tables: no search_path can hold that name.
func completeWithoutTrigger(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, worker tree.WorkerID, o *Outcome) ([]statementResult, error) {
	batch, c := []*Outcome{o}, newCollector(1)
	err := pgdb.WithFixedPlan(ctx, tx, func() error {
		if err := pgdb.ExecSteps(ctx, tx, lockStepsFor(db, batch)); err != nil {
			return err
		}
		text := db.SQL(forCallerTx(completeByIDSQL().trees, selectSettledAndParents))
		return pgdb.QueryTx(ctx, tx, text, completeArgs(worker, batch), pgdb.EachRow(c.readJSON))
	})
	if err == nil && len(c.uncommitted[0].ids) == 0 {
		err = ErrStale
	}
	return c.uncommitted, err
}

// readJSON reads the row of asJSON.
func (c *collector) readJSON(row pgdb.RowScanner) error {
	var text string
	if err := row.Scan(&text); err != nil {
		return err
	}
	return c.addJSON(text)
}

func (c *collector) addJSON(text string) error {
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
