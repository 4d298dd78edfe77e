package control

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/notify"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// CancelResult is the result of a cancellation, or of sending jobs to the dead-letter queue by hand.
type CancelResult struct {
	RootID tree.ID
	settle.Swept
	// Already is set if the job was already closing because of a cancellation, a deadline or a dead child. The earlier
	// cause determines how it ends.
	Already bool
}

// HasChildrenError is returned for [ScopeJob] if the job has live children.
type HasChildrenError struct {
	ID       tree.ID
	Children int // live ones
}

func (e *HasChildrenError) Error() string {
	return fmt.Sprintf("coppice: job %d has %d live children; use the branch scope, or end the children first", e.ID, e.Children)
}

// Cancel cancels a job and its descendants. Jobs that are not running go to the history as cancelled. Running jobs are
// asked to stop and are cancelled when their handlers return, or completed if these return no error. Dead letters are
// unaffected. Parents outside the scope count a cancelled child as settled. [ScopeTree] cancels the whole tree, even if
// the job itself has ended; [ScopeJob] is refused for a job with live children.
//
// Large trees take several transactions. When Cancel returns nil, everything that was not running has ended. After an
// error it may be partly done, and reapers finish it. Errors: [*NotLiveError], [*HasChildrenError], database errors.
//
// Locks: docs/internals/settle.md, Closing.
func Cancel(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By) (CancelResult, error) {
	return CancelWithProgress(ctx, db, id, scope, by, nil)
}

// CancelWithProgress is like [Cancel], but calls progress, if not nil, with the running totals after each commit.
// If ctx ends after the first call, reapers finish the cancellation. If it ends earlier, nothing was cancelled, unless
// the connection broke during the first commit.
func CancelWithProgress(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By, progress func(settle.Swept)) (CancelResult, error) {
	return closeScope(ctx, db, id, scope, settle.Closing{As: string(tree.Cancelled), Action: "cancel", By: by}, progress)
}

// DeadLetter sends a job and everything below it to the dead-letter queue, with [tree.ReasonByHand] as the
// reason and by's reason as the error. Running jobs follow when their handlers return, unless they complete.
// Parents outside the scope count a dead child. Scopes, progress, errors and locks are those of
// [CancelWithProgress].
func DeadLetter(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, by jobsql.By, progress func(settle.Swept)) (CancelResult, error) {
	return closeScope(ctx, db, id, scope, settle.Closing{As: string(tree.ReasonByHand), Action: "dead_letter", By: by}, progress)
}

func closeScope(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, start settle.Closing, progress func(settle.Swept)) (CancelResult, error) {
	var out CancelResult
	by := start.By
	if err := scope.check(); err != nil {
		return out, err
	}
	if err := by.Check(); err != nil {
		return out, err
	}
	seeds, err := cancelSeeds(ctx, db, id, scope, &out)
	if err != nil {
		return out, err
	}
	rows, err := small(ctx, db, id, out.RootID, scope)
	if err != nil {
		return out, fmt.Errorf("%s job %d: %w", start.Action, id, err)
	}
	start.Seeds, start.Childless = seeds, scope == ScopeJob
	done := settle.Tally{Progress: progress}
	rows = pgdb.Union(seeds, rows)
	marked, err := settle.CloseRows(ctx, db, rows, &start, &done)
	if pgdb.IsStatementCancelled(err) && ctx.Err() == nil { // too many rows: leave the rest to a sweep
		pgdb.StateOf[settle.ClosingSizes](db).Jobs.Shrink(len(rows))
		marked, err = settle.CloseAll(ctx, db, seeds, &start, &done)
	}
	out.Swept = done.Swept
	if err == nil {
		notify.Directives(ctx, db, out.Workers)
		ours := out.Cancelled
		if start.As != string(tree.Cancelled) {
			ours = out.DeadLettered
		}
		if out.Already = len(marked) == 0 && out.Stopping == 0 && ours == 0; out.Already && out.Cancelled+out.DeadLettered == 0 && scope != ScopeTree {
			row, not := closable(ctx, db, id, scope)
			switch {
			case not != nil: // it has since ended or gained children
				return out, not
			case !row.closing: // it had children, which have ended since
				return closeScope(ctx, db, id, scope, start, progress)
			}
		}
		done.Workers = nil // already notified
		err = SweepTree(ctx, db, out.RootID, &done)
		notify.Directives(ctx, db, done.Workers)
		done.Workers = pgdb.Union(out.Workers, done.Workers)
		out.Swept = done.Swept
	}
	if pgdb.IsLockTimeout(err) {
		err = settle.WhoLocks(ctx, db, err, rows)
	}
	if err != nil {
		return out, fmt.Errorf("%s job %d: %w", start.Action, id, err)
	}
	return out, nil
}

// small lists the jobs of the scope if they are few enough to be closed in one transaction; otherwise nil,
// and a sweep closes them in chunks.
func small(ctx context.Context, db *pgdb.DB, id, root tree.ID, scope Scope) ([]int64, error) {
	most := pgdb.StateOf[settle.ClosingSizes](db).Jobs.Limit(sweepChunk)
	rows, err := db.QueryIDs(ctx, `SELECT id FROM (`+scopeSQL[scope]+`) AS reached LIMIT $3::integer`, int64(id), int64(root), int32(most+1))
	if len(rows) > most {
		return nil, err
	}
	slices.Sort(rows)
	return rows, err
}

// cancelSeeds finds where a cancellation begins.
func cancelSeeds(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope, out *CancelResult) (seeds []int64, err error) {
	if scope == ScopeTree {
		root, err := rootOf(ctx, db, id)
		if err != nil {
			return nil, err
		}
		out.RootID = root
		seeds, err := db.QueryIDs(ctx, topmostSQL, int64(root))
		if err == nil && len(seeds) == 0 {
			err = &NotLiveError{ID: root, Tree: true}
		}
		return seeds, err
	}
	row, err := closable(ctx, db, id, scope)
	out.RootID = row.root
	return []int64{int64(id)}, err
}

// closable reads a live job that may be closed in this scope. Errors: *NotLiveError, *HasChildrenError.
func closable(ctx context.Context, db *pgdb.DB, id tree.ID, scope Scope) (row liveRow, err error) {
	row, err = readLiveRow(ctx, db, id)
	if err == nil && scope == ScopeJob && row.pending > 0 {
		err = &HasChildrenError{ID: id, Children: row.pending}
	}
	return row, err
}

// topmostSQL lists the live jobs of a tree whose parent is not live: its root, if that lives. By jobs_pkey and
// jobs_tree.
const topmostSQL = `
SELECT id FROM {s}.jobs WHERE id = $1::bigint
UNION ALL
SELECT j.id FROM {s}.jobs j
WHERE j.root_id = $1::bigint AND j.parent_id IS NOT NULL
	AND NOT EXISTS (SELECT FROM {s}.jobs r WHERE r.id = $1::bigint)
	AND NOT EXISTS (SELECT FROM {s}.jobs p WHERE p.id = j.parent_id OFFSET 0)`

// overdueChunks bounds the transactions of each kind in one call of TerminateOverdue. Once more than overduePast jobs have
// been skipped, the call also stops at the next rejection by the server.
const (
	overdueChunks = 40
	overduePast   = 1_000
)

// TerminateOverdue starts cancelling jobs that are past their deadline and dead-lettering parents that were not sealed in
// time, along with their descendants. It handles limit jobs per transaction, in at most 40 transactions of each kind.
// It reports what ended immediately; to finish, call [Sweep] on the trees from [TerminatingTrees]. Jobs that
// stay locked for seconds are left for a later call without an error. Jobs that the server rejects cause an error but
// do not block the others. Locks: docs/internals/settle.md, Closing.
func TerminateOverdue(ctx context.Context, db *pgdb.DB, limit int) (settle.Swept, error) {
	total := settle.Background()
	var failed []error // rejections by the server are collected in total
	for _, kind := range []struct {
		sql  string
		what settle.Closing
	}{
		{overdueSQL, settle.Closing{As: string(tree.Cancelled), Action: "deadline", By: jobsql.By{Reason: "its deadline passed"}}},
		{unsealedSQL, settle.Closing{
			As: string(tree.ReasonNeverSealed), Action: "never_sealed", By: jobsql.By{Reason: settle.NeverSealed},
		}},
	} {
		for range overdueChunks { // no cursor is needed, since closing jobs no longer match
			rows, err := db.QueryIDs(ctx, kind.sql, int32(limit+len(total.Past)))
			rows = total.Ahead(rows, nil)
			rows = rows[:min(limit, len(rows))]
			refused := len(total.Refused)
			if err == nil {
				_, err = settle.CloseAll(ctx, db, rows, &kind.what, &total)
			}
			if err != nil {
				failed = append(failed, fmt.Errorf("%s: %w", kind.what.Action, err))
			}
			if err != nil || len(total.Refused) > refused && len(total.Past) > overduePast || len(rows) < limit {
				break
			}
		}
	}
	notify.Directives(ctx, db, total.Workers)
	return total.Swept, errors.Join(append(failed, total.Refused...)...)
}

const (
	// overdueSQL reads by jobs_deadline.
	overdueSQL = `
		SELECT id FROM {s}.jobs WHERE deadline_at <= now() AND closing IS NULL ORDER BY deadline_at LIMIT $1::integer`
	// unsealedSQL uses jobs_unsealed. It skips held jobs, whose time to seal restarts when they are released.
	unsealedSQL = `
		SELECT id FROM {s}.jobs WHERE seal_by <= now() AND NOT sealed AND closing IS NULL AND NOT held ORDER BY seal_by LIMIT $1::integer`
)

// TerminatingTrees lists trees in which [Sweep] may have work, because a closing job is not running. It examines up
// to limit closing trees with ids above after, in ascending order, so a page may be short or empty although more
// follow. next is the after of the following page; 0: there is none. It skips from tree to tree in jobs_closing and
// takes no locks.
func TerminatingTrees(ctx context.Context, db *pgdb.DB, after tree.ID, limit int) (roots []tree.ID, next tree.ID, err error) {
	type examined struct {
		Root    tree.ID
		HasWork bool
	}
	page, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[examined], closingTreesSQL, int64(after), int32(limit))
	if err != nil {
		return nil, 0, fmt.Errorf("list closing trees: %w", err)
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

const closingTreesSQL = `
WITH RECURSIVE closing AS (
	(SELECT root_id, 1 AS n FROM {s}.jobs WHERE closing IS NOT NULL AND root_id > $1::bigint ORDER BY root_id LIMIT 1)
	UNION ALL
	SELECT (SELECT j.root_id FROM {s}.jobs j WHERE j.closing IS NOT NULL AND j.root_id > c.root_id ORDER BY j.root_id LIMIT 1), n + 1
	FROM closing c WHERE c.root_id IS NOT NULL AND n < $2::integer
)
SELECT c.root_id, (SELECT true FROM {s}.jobs j WHERE j.root_id = c.root_id AND j.closing IS NOT NULL AND j.state <> 'running' LIMIT 1) IS TRUE
FROM closing c WHERE c.root_id IS NOT NULL`

// liveRow holds what an operation on a job needs to know first.
type liveRow struct {
	root    tree.ID
	pending int
	closing bool
}

// readLiveRow reads by jobs_pkey, without a lock. Errors: *NotLiveError.
func readLiveRow(ctx context.Context, db *pgdb.DB, id tree.ID) (liveRow, error) {
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, func(r pgx.CollectableRow) (row liveRow, err error) {
		err = r.Scan(&row.root, &row.pending, &row.closing)
		return row, err
	}, `SELECT root_id, pending, closing IS NOT NULL FROM {s}.jobs WHERE id = $1::bigint`, int64(id))
	switch {
	case err != nil:
		return liveRow{}, fmt.Errorf("read job %d: %w", id, err)
	case len(found) == 0:
		return liveRow{}, notLive(ctx, db, id)
	}
	return found[0], nil
}

// rootOf finds the tree of a job in any state.
func rootOf(ctx context.Context, db *pgdb.DB, id tree.ID) (tree.ID, error) {
	job, err := jobsql.ReadJob(ctx, db, id)
	if errors.Is(err, jobsql.ErrNotFound) {
		return id, &NotLiveError{ID: id}
	}
	if err != nil {
		return 0, err
	}
	return job.RootID, nil
}
