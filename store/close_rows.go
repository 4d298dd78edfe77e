package store

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// closing describes how some jobs and their descendants are to end, and who requested it.
type closing struct {
	as     string // 'cancelled', or a tree.Reason
	action string // the audit action
	by     By     // without an actor: the engine itself
	seeds  []int64
	// childless skips any seed that has live children once it is locked.
	childless bool
}

// closeAll is closeRows in batches as large as the server allows. With start, all rows are seeds. A background sweep
// skips rows that the server rejects, so that they do not block others.
func (s *Store) closeAll(ctx context.Context, rows []int64, start *closing, total *tally) (marked []int64, err error) {
	err = inBatches(&stateOf[closingSizes](s).jobs, rows, func(part []int64) error {
		var what *closing
		if start != nil {
			of := *start
			of.seeds, what = part, &of
		}
		more, err := s.closeRows(ctx, part, what, total)
		marked = append(marked, more...)
		return err
	}, func(id int64, err error) error {
		err = fmt.Errorf("job %d: %w", id, err)
		if total.past == nil {
			return err
		}
		total.past[id], total.refused = false, append(total.refused, err)
		return nil
	})
	return marked, err
}

// closeRows ends the given rows that can end, on any number of levels, and marks the others as closing if an ancestor
// among the rows or their parents is. With start, it first closes the seeds among the rows; the other rows are their
// descendants. It returns the finalizers that it marked, some of which may have ended too, and uses one transaction.
// Locks: the rows and their live parents by ascending id, then dead parents. A background sweep skips locked rows.
func (s *Store) closeRows(ctx context.Context, rows []int64, start *closing, total *tally) (marked []int64, err error) {
	rows = slices.Compact(slices.Sorted(slices.Values(rows)))
	for tries := 0; ; {
		parentOf, failing, err := s.parentsOf(ctx, rows)
		if err != nil {
			return nil, err
		}
		if rows = total.ahead(rows, parentOf); len(rows) == 0 {
			return nil, nil
		}
		batch := newClosingBatch(rows, parentOf, failing)
		marked, err = s.closeTogether(ctx, batch, start, total)
		if total.past == nil || !IsLockedOut(err) {
			return marked, err
		}
		locks, err := s.inTheWay(ctx, err, union(rows, batch.parents), &tries)
		if err != nil {
			return nil, err
		}
		for id := range locks {
			total.past[int64(id)] = true
		}
	}
}

// closingBatch describes the rows of one closing transaction.
type closingBatch struct {
	rows     []int64 // ascending
	children []int64 // the rows that have a parent, ordered by parent
	parents  []int64 // the parent of each of children
	failing  bool    // some child is closing because of a dead descendant, and may fail its own parent
}

func newClosingBatch(rows []int64, parentOf map[int64]int64, failing bool) *closingBatch {
	b := &closingBatch{rows: rows, failing: failing}
	b.children = slices.DeleteFunc(slices.Clone(rows), func(id int64) bool { return parentOf[id] == 0 })
	slices.SortFunc(b.children, func(x, y int64) int { return cmp.Or(cmp.Compare(parentOf[x], parentOf[y]), cmp.Compare(x, y)) })
	for _, id := range b.children {
		b.parents = append(b.parents, parentOf[id])
	}
	return b
}

func (s *Store) closeTogether(ctx context.Context, b *closingBatch, start *closing, total *tally) (marked []int64, err error) {
	o := txOptions{plan: cachedPlan, lockWait: longWait, retry: retryLockTimeouts}
	if total.past != nil {
		o = txOptions{plan: cachedPlan, lockWait: briefWait}
	}
	rows, parents := b.rows, slices.Compact(slices.Clone(b.parents))
	done := newSettleReader(len(rows))
	var got Swept
	workers := map[tree.WorkerID]struct{}{}
	told := func(rows pgx.Rows) error {
		var id int64
		var worker *int64
		_, err := pgx.ForEachRow(rows, []any{&id, &worker}, func() error {
			if worker == nil {
				marked = append(marked, id)
				return nil
			}
			got.Stopping++
			workers[tree.WorkerID(*worker)] = struct{}{}
			return nil
		})
		return err
	}
	o.reset = func() {
		marked, got = nil, Swept{}
		clear(workers)
		done.reset()
	}
	steps := []step{
		{sql: s.sql(lockSQL), args: []any{union(rows, parents)}},
		{sql: s.sql(lockDeadSQL), args: []any{parents}},
	}
	switch {
	case start != nil:
		steps = append(steps, step{sql: s.sql(startSQL), args: []any{
			total.ahead(start.seeds, nil), start.as, orNull(start.by.Actor), orNull(start.by.Reason), start.action, start.childless,
		}, rows: told})
	case b.failing:
		steps = append(steps, step{sql: s.sql(failUpSQL), args: []any{rows}, rows: told})
	}
	steps = append(steps,
		step{sql: s.sql(handOnSQL), args: []any{b.children, b.parents}, rows: told},
		step{sql: s.sql(endSQL), args: []any{rows}, rows: func(r pgx.Rows) error {
			return done.readEnded(r, &got)
		}})
	if err := s.batch(ctx, o, steps...); err != nil {
		return nil, err
	}
	got.Woken, got.Workers = done.settled(nil).Woken, slices.Collect(maps.Keys(workers))
	total.Add(got)
	return marked, nil
}

// parentsOfSQL reads by jobs_pkey.
const parentsOfSQL = `
SELECT u.id, j.parent_id, j.closing IS NOT DISTINCT FROM 'fail_fast' FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT parent_id, closing FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j WHERE j.parent_id IS NOT NULL`

// parentsOf maps each job that has a parent to that parent, and reports whether any of these jobs is failing fast.
func (s *Store) parentsOf(ctx context.Context, ids []int64) (of map[int64]int64, failing bool, err error) {
	err = s.batch(ctx, txOptions{}, step{sql: s.sql(parentsOfSQL), args: []any{ids}, rows: func(rows pgx.Rows) error {
		of, failing = make(map[int64]int64, len(ids)), false
		var id, parent int64
		var fails bool
		_, err := pgx.ForEachRow(rows, []any{&id, &parent, &fails}, func() error {
			of[id], failing = parent, failing || fails
			return nil
		})
		return err
	}})
	return of, failing, err
}

// readEnded reads the result of endSQL: the numbers of ended jobs, the awaited ones, and the queues to wake.
func (r settleReader) readEnded(rows pgx.Rows, into *Swept) error {
	var became, queue *string
	var n int
	var ended *int64
	_, err := pgx.ForEachRow(rows, []any{&became, &queue, &n, &ended}, func() error {
		switch {
		case ended != nil:
			into.Ended = append(into.Ended, tree.ID(*ended))
		case queue != nil:
			r.woken[*queue] = struct{}{}
		case *became == string(tree.Cancelled):
			into.Cancelled += n
		default:
			into.DeadLettered += n
		}
		return nil
	})
	return err
}

// closingSizes holds the batch size for ending jobs or asking them to stop.
type closingSizes struct{ jobs BatchSize }
