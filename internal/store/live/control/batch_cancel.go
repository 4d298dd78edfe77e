package control

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// seed is a job at which the cancellation of an entry begins.
type seed struct{ Entry, ID, Root, Parent int64 }

const (
	// seedsSQL lists the entries ($1) that are live and not yet terminating. For a tree ($2) whose root is not live, it
	// lists the topmost live jobs instead. It uses jobs_pkey and jobs_tree, and takes no locks.
	seedsSQL = `SELECT u.id, j.id, j.root_id, coalesce(j.parent_id, 0) FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT id, root_id, parent_id, closing FROM {s}.jobs WHERE id = u.id
			UNION ALL
			SELECT id, root_id, parent_id, closing FROM {s}.jobs c
			WHERE $2::boolean AND NOT EXISTS (SELECT FROM {s}.jobs r WHERE r.id = u.id OFFSET 0)
				AND c.root_id = u.id AND c.parent_id IS NOT NULL AND NOT EXISTS (SELECT FROM {s}.jobs p WHERE p.id = c.parent_id OFFSET 0)
			OFFSET 0) j
		WHERE j.closing IS NULL`
	// notTerminatingSQL uses jobs_pkey.
	notTerminatingSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT closing FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j WHERE j.closing IS NULL`
)

// cancel marks the entries as terminating, and ends those that can end. Their descendants are left to the cascade.
func (t *batchTry) cancel(ctx context.Context) error {
	var seeds []seed
	err := t.run(ctx, pgdb.Step{
		SQL: t.db.SQL(seedsSQL), Args: []any{t.Entries, t.Scope == storetype.ScopeTree}, Rows: scanStructs(&seeds),
	})
	if err != nil || len(seeds) == 0 {
		return err
	}
	byID, parentOf := make(map[int64]seed, len(seeds)), make(map[int64]int64, len(seeds))
	for _, s := range seeds {
		byID[s.ID], t.needs[s.ID] = s, append(t.needs[s.ID], s.Entry)
		if s.Parent != 0 {
			parentOf[s.ID], t.needs[s.Parent] = s.Parent, append(t.needs[s.Parent], s.Entry)
		}
	}
	ids := pgdb.SortedKeys(byID)
	children, parents := byParent(ids, parentOf)
	req := termination{outcome: string(tree.Cancelled), action: ActionCancel, by: t.By, onlyChildless: t.Scope == storetype.ScopeJob}
	var r terminateResult
	var started []struct {
		ID     int64
		Worker *tree.WorkerID
	}
	steps := append(settle.LockSteps(t.db, pgdb.Union(ids, parents), pgdb.Union(nil, parents)),
		req.startStep(t.db, ids, scanStructs(&started)),
		pgdb.Step{SQL: t.db.SQL(propagateDownSQL), Args: []any{children, parents}, Rows: r.readMarked})
	steps = append(append(steps, r.endSteps(t.db, ids)...),
		pgdb.Step{SQL: t.db.SQL(notTerminatingSQL), Args: []any{ids}, Rows: pgdb.ScanRows(&t.result.HasChildren, pgx.RowTo[int64])})
	if err := t.run(ctx, steps...); err != nil {
		return err
	}
	changed := map[int64]bool{}
	for _, job := range started {
		changed[byID[job.ID].Entry] = true
		t.result.terminating = append(t.result.terminating, tree.ID(byID[job.ID].Root))
		if job.Worker != nil {
			r.Workers = append(r.Workers, *job.Worker)
		}
	}
	t.result.Changed, t.result.Jobs = len(changed), len(started)
	t.result.terminating = slices.Compact(slices.Sorted(slices.Values(t.result.terminating)))
	t.result.swept.Add(r.Swept)
	t.result.deaths.Jobs = append(t.result.deaths.Jobs, r.deaths.Jobs...)
	return nil
}

// scanStructs returns a reader for rows whose columns are the fields of T, in order.
func scanStructs[T any](into *[]T) func(pgx.Rows) error {
	return pgdb.ScanRows(into, pgx.RowToStructByPos[T])
}
