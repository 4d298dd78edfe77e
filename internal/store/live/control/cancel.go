package control

import (
	"cmp"
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Cancel cancels a job and its descendants. Jobs that are not running go to the history as cancelled. Running jobs are
// asked to stop and are cancelled when their handlers return, or completed if these return no error. Dead letters are
// unaffected. Parents outside the scope count a cancelled child as settled. [storetype.ScopeTree] cancels the whole tree, even if
// the job itself has ended; [storetype.ScopeJob] fails for a job with live children.
//
// Large trees take several transactions. When Cancel returns nil, everything that was not running has ended. After an
// error it may be partly done, and reapers finish it. Errors: [*storetype.NotLiveError], [*storetype.HasChildrenError], database errors.
//
// progress, if not nil, is called with the running totals after each commit. If ctx ends after the first call, reapers
// finish the cancellation. If it ends earlier, nothing was cancelled, unless the connection broke during the first commit.
//
// Locks: docs/internals/settle.md, Termination.
func Cancel(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, by storetype.By, progress func(storetype.Swept)) (storetype.Cancelled, error) {
	return terminateScope(ctx, db, id, scope, termination{outcome: string(tree.Cancelled), action: "cancel", by: by}, progress)
}

// DeadLetter sends a job and everything below it to the dead-letter queue, with [tree.ReasonByHand] as the
// reason and by's reason as the error. Running jobs follow when their handlers return, unless they complete.
// Parents outside the scope count a dead child. Scopes, progress, errors and locks are those of [Cancel].
func DeadLetter(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, by storetype.By, progress func(storetype.Swept)) (storetype.Cancelled, error) {
	return terminateScope(ctx, db, id, scope, termination{outcome: string(tree.ReasonByHand), action: "dead_letter", by: by}, progress)
}

func terminateScope(
	ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope, req termination, progress func(storetype.Swept),
) (storetype.Cancelled, error) {
	var out storetype.Cancelled
	if err := cmp.Or(checkScope(scope), req.by.Check()); err != nil {
		return out, err
	}
	root, seeds, err := findSeeds(ctx, db, id, scope)
	if out.RootID = root; err != nil {
		return out, err
	}
	rows, err := listSmallScope(ctx, db, id, root, scope)
	if err != nil {
		return out, fmt.Errorf("%s job %d: %w", req.action, id, err)
	}
	rows = pgdb.Union(seeds, rows)
	req.onlyChildless = scope == storetype.ScopeJob
	t := &terminator{db: db, progress: progress}
	marked, err := t.terminate(ctx, rows, &req, seeds)
	if pgdb.IsStatementCancelled(err) && ctx.Err() == nil { // too many rows: leave the descendants to the cascade
		terminateSize(db).Shrink(len(rows))
		marked, err = t.terminateAll(ctx, seeds, &req)
	}
	out.Swept = t.total
	if err == nil {
		notify.Directives(ctx, db, out.Workers)
		endedAsRequested := out.Cancelled
		if req.outcome != string(tree.Cancelled) {
			endedAsRequested = out.DeadLettered
		}
		out.Already = len(marked) == 0 && out.Stopping == 0 && endedAsRequested == 0
		if out.Already && t.ended() == 0 && scope != storetype.ScopeTree {
			job, err := readTerminable(ctx, db, id, scope)
			switch {
			case err != nil: // it has since ended or gained children
				return out, err
			case !job.terminating: // it had children, which have ended since
				return terminateScope(ctx, db, id, scope, req, progress)
			}
		}
		t.total.Workers = nil // already notified
		err = t.finish(ctx, t.cascade(ctx, root))
		t.total.Workers = pgdb.Union(out.Workers, t.total.Workers)
		out.Swept = t.total
	}
	if err != nil {
		return out, fmt.Errorf("%s job %d: %w", req.action, id, settle.ExplainLockTimeout(ctx, db, err, rows))
	}
	return out, nil
}

// listSmallScope lists the jobs of a scope if one transaction can terminate them all, and otherwise returns nil.
func listSmallScope(ctx context.Context, db *pgdb.DB, id, root tree.ID, scope storetype.Scope) ([]int64, error) {
	limit := terminateSize(db).Limit(cascadeChunk)
	query := `SELECT id FROM (` + scopeSQL[scope] + `) AS in_scope LIMIT $3::integer`
	ids, err := db.QueryIDs(ctx, query, int64(id), int64(root), int32(limit+1))
	if len(ids) > limit {
		return nil, err
	}
	return ids, err
}

// findSeeds returns the job's tree, and the jobs at which the termination of the scope begins.
func findSeeds(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope) (root tree.ID, seeds []int64, err error) {
	if scope != storetype.ScopeTree {
		job, err := readTerminable(ctx, db, id, scope)
		return job.root, []int64{int64(id)}, err
	}
	if root, err = rootOf(ctx, db, id); err != nil {
		return 0, nil, err
	}
	seeds, err = db.QueryIDs(ctx, topmostSQL, int64(root))
	if err == nil && len(seeds) == 0 {
		err = &storetype.NotLiveError{ID: root, Tree: true}
	}
	return root, seeds, err
}

// readTerminable reads a live job that may be terminated in this scope. Errors: *NotLiveError, *HasChildrenError.
func readTerminable(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope) (liveJob, error) {
	job, err := readLiveJob(ctx, db, id)
	if err == nil && scope == storetype.ScopeJob && job.pending > 0 {
		err = &storetype.HasChildrenError{ID: id, Children: job.pending}
	}
	return job, err
}

// topmostSQL lists the live jobs of a tree whose parent is not live: its root, if that lives. It uses jobs_pkey and
// jobs_tree.
const topmostSQL = `
SELECT id FROM {s}.jobs WHERE id = $1::bigint
UNION ALL
SELECT j.id FROM {s}.jobs j
WHERE j.root_id = $1::bigint AND j.parent_id IS NOT NULL
	AND NOT EXISTS (SELECT FROM {s}.jobs r WHERE r.id = $1::bigint)
	AND NOT EXISTS (SELECT FROM {s}.jobs p WHERE p.id = j.parent_id OFFSET 0)`
