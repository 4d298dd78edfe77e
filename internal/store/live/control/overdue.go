package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// overdueChunks bounds the transactions of each kind in one call of TerminateOverdue. Once more than maxOverdueSkipped jobs have
// been skipped, the call also stops at the next rejection by the server.
const (
	overdueChunks     = 40
	maxOverdueSkipped = 1_000
)

// TerminateOverdue starts cancelling jobs that are past their deadline and dead-lettering jobs that were not sealed or
// signalled in time, along with their descendants. It completes signal steps with [tree.SkipOnTimeout] as skipped instead.
// It also fails the rows of pipeline files that a cascade has missed.
// A failed run that must stay retryable loses its deadline, and is not cancelled.
// It handles limit jobs per transaction, in at most 40 transactions of each kind.
// It reports what ended immediately; to finish, call [Cascade] on the trees from [TerminatingTrees]. Jobs that
// stay locked for seconds are left for a later call without an error. Jobs that the server rejects cause an error but
// do not block the others. Locks: docs/internals/settle.md, Termination.
func TerminateOverdue(ctx context.Context, db *pgdb.DB, limit int) (storetype.Swept, error) {
	t := newBackgroundTerminator(db)
	deadlineErr := t.terminateListed(ctx, overdueSQL, limit, &termination{
		outcome: string(tree.Cancelled), action: "deadline", by: storetype.By{Reason: "its deadline passed"},
	})
	liftErr := liftDeadlines(ctx, db, limit)
	sealErr := t.terminateListed(ctx, unsealedSQL, limit, &termination{
		outcome: string(tree.ReasonNeverSealed), action: "never_sealed", by: storetype.By{Reason: settle.NeverSealedError},
	})
	signalErr := t.terminateListed(ctx, unsignalledSQL, limit, &termination{
		outcome: string(tree.ReasonSignalTimeout), action: "signal_timeout", by: storetype.By{Reason: settle.SignalTimeoutError},
	})
	skipErr := t.terminateListed(ctx, skippableSQL, limit, &termination{action: "signal_skip", skipsSteps: true})
	return t.total, t.finish(ctx, errors.Join(deadlineErr, liftErr, sealErr, signalErr, skipErr, failLast(ctx, db, failedSQL, int32(limit))))
}

// nothingToSweepSQL reads at most $1 rows with each search, using jobs_deadline, jobs_unsealed, jobs_failing and jobs_closing,
// without locks.
const nothingToSweepSQL = `SELECT coalesce(
	(SELECT id FROM {s}.jobs WHERE deadline_at <= now() AND closing IS NULL ORDER BY deadline_at LIMIT $1::integer),
	(` + openTooLong + earliest + `),
	(SELECT id FROM {s}.jobs WHERE ` + jobsql.AwaitsDecryption + ` ORDER BY seal_by LIMIT $1::integer),
	(` + failedSQL + `),
	(SELECT id FROM {s}.jobs WHERE closing IS NOT NULL AND root_id > 0 ORDER BY root_id LIMIT $1::integer)) IS NULL`

// NothingToSweep reports, with one query, that [TerminateOverdue], [EvaluateConditions] and [TerminatingTrees] would find no job.
// It returns false after an error, which is left for them to report.
func NothingToSweep(ctx context.Context, db *pgdb.DB) bool {
	nothing, err := pgdb.PollAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[bool], nothingToSweepSQL, int32(1))
	return err == nil && nothing[0]
}

// Overdue lists up to limit jobs that [TerminateOverdue] would cancel, and as many that it would dead-letter. It takes no locks.
func Overdue(ctx context.Context, db *pgdb.DB, limit int) (cancelled, dying []int64, err error) {
	if cancelled, err = db.QueryIDs(ctx, overdueSQL, limit); err != nil {
		return nil, nil, err
	}
	dying, err = db.QueryIDs(ctx, openTooLong+` AND NOT `+isSkippable+`
		AND (deadline_at <= now()) IS NOT TRUE`+earliest, limit)
	return cancelled, dying, err
}

// terminateListed terminates the jobs that a query lists, limit at a time. It needs no cursor, since terminating jobs no
// longer match.
func (t *terminator) terminateListed(ctx context.Context, query string, limit int, req *termination) error {
	for range overdueChunks {
		ids, err := t.list(ctx, query, int32(limit+len(t.skipped)))
		ids = ids[:min(limit, len(ids))]
		rejected := len(t.rejected)
		if err == nil {
			_, err = t.terminateAll(ctx, ids, req)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", req.action, err)
		}
		if len(ids) < limit || len(t.rejected) > rejected && len(t.skipped) > maxOverdueSkipped {
			break
		}
	}
	return nil
}

// overdueSQL uses jobs_deadline. A run that waits for needs has a deadline only until a scheduler sets it aside.
var overdueSQL = `SELECT id FROM {s}.jobs r WHERE deadline_at <= now() AND closing IS NULL AND NOT ` + outlivesDeadline + `
	AND NOT ` + OnlyAwaitsNeeds("r.root_id") + ` ORDER BY deadline_at LIMIT $1::integer`

const (
	// The next three use jobs_unsealed. They skip held jobs, whose time restarts when they are released.
	unsealedSQL    = openTooLong + ` AND NOT ` + isSignalStep + earliest
	unsignalledSQL = openTooLong + ` AND ` + isSignalStep + ` AND skip_on_timeout IS NOT TRUE` + earliest
	skippableSQL   = openTooLong + ` AND ` + isSkippable + earliest

	openTooLong  = `SELECT id FROM {s}.jobs WHERE ` + jobsql.Open + ` AND seal_by <= now() AND NOT held`
	earliest     = ` ` + jobsql.BySealDeadline + ` LIMIT $1::integer`
	isSignalStep = `(kind = '` + tree.SignalKind + `' AND pending = 0)`
	isSkippable  = `(` + isSignalStep + ` AND skip_on_timeout IS TRUE)`
)

// TerminatingTrees lists trees in which [Cascade] may have work, because a terminating job is not running. It examines up
// to limit terminating trees with ids above after, in ascending order, so a page may be short or empty although more
// follow. next is the after of the following page; 0: there is none. It skips from tree to tree in jobs_closing and
// takes no locks.
func TerminatingTrees(ctx context.Context, db *pgdb.DB, after tree.ID, limit int) (roots []tree.ID, next tree.ID, err error) {
	type examined struct {
		Root    tree.ID
		HasWork bool
	}
	page, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[examined], terminatingTreesSQL, int64(after), int32(limit))
	if err != nil {
		return nil, 0, fmt.Errorf("list terminating trees: %w", err)
	}
	roots = make([]tree.ID, 0, len(page))
	for _, t := range page {
		if t.HasWork {
			roots = append(roots, t.Root)
		}
	}
	if n := len(page); n > 0 && n >= limit {
		next = page[n-1].Root
	}
	return roots, next, nil
}

const terminatingTreesSQL = `
WITH RECURSIVE closing AS (
	(SELECT root_id, 1 AS n FROM {s}.jobs WHERE closing IS NOT NULL AND root_id > $1::bigint ORDER BY root_id LIMIT 1)
	UNION ALL
	SELECT (SELECT j.root_id FROM {s}.jobs j WHERE j.closing IS NOT NULL AND j.root_id > c.root_id ORDER BY j.root_id LIMIT 1), n + 1
	FROM closing c WHERE c.root_id IS NOT NULL AND n < $2::integer
)
SELECT c.root_id,
	(SELECT true FROM {s}.jobs j WHERE j.root_id = c.root_id AND j.closing IS NOT NULL AND j.state <> 'running' LIMIT 1) IS TRUE
FROM closing c WHERE c.root_id IS NOT NULL`
