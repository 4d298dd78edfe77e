package settle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Closing describes how some jobs and their descendants are to end, and who requested it.
type Closing struct {
	As     string    // 'cancelled', or a tree.Reason
	Action string    // the audit action
	By     jobsql.By // without an actor: the engine itself
	Seeds  []int64
	// Childless skips any seed that has live children once it is locked.
	Childless bool
}

// CloseAll is closeRows in batches as large as the server allows. With start, all rows are seeds. A background sweep
// skips rows that the server rejects, so that they do not block others.
func CloseAll(ctx context.Context, db *pgdb.DB, rows []int64, start *Closing, total *Tally) (marked []int64, err error) {
	err = pgdb.InBatches(&pgdb.StateOf[ClosingSizes](db).Jobs, rows, func(part []int64) error {
		var what *Closing
		if start != nil {
			of := *start
			of.Seeds, what = part, &of
		}
		more, err := CloseRows(ctx, db, part, what, total)
		marked = append(marked, more...)
		return err
	}, func(id int64, err error) error {
		err = fmt.Errorf("job %d: %w", id, err)
		if total.Past == nil {
			return err
		}
		total.Past[id], total.Refused = false, append(total.Refused, err)
		return nil
	})
	return marked, err
}

// CloseRows ends the given rows that can end, on any number of levels, and marks the others as closing if an ancestor
// among the rows or their parents is. With start, it first closes the seeds among the rows; the other rows are their
// descendants. It returns the finalizers that it marked, some of which may have ended too, and uses one transaction.
// Locks: the rows and their live parents by ascending id, then dead parents. A background sweep skips locked rows.
func CloseRows(ctx context.Context, db *pgdb.DB, rows []int64, start *Closing, total *Tally) (marked []int64, err error) {
	rows = slices.Compact(slices.Sorted(slices.Values(rows)))
	for tries := 0; ; {
		parentOf, failing, err := readParents(ctx, db, rows)
		if err != nil {
			return nil, err
		}
		if rows = total.Ahead(rows, parentOf); len(rows) == 0 {
			return nil, nil
		}
		batch := newClosingBatch(rows, parentOf, failing)
		marked, err = closeTogether(ctx, db, batch, start, total)
		if total.Past == nil || !pgdb.IsLockTimeout(err) {
			return marked, err
		}
		locks, err := InTheWay(ctx, db, err, pgdb.Union(rows, batch.parents), &tries)
		if err != nil {
			return nil, err
		}
		for id := range locks {
			total.Past[int64(id)] = true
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

func closeTogether(ctx context.Context, db *pgdb.DB, b *closingBatch, start *Closing, total *Tally) (marked []int64, err error) {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.LongWait, Retry: pgdb.RetryLockTimeouts}
	if total.Past != nil {
		o = pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.BriefWait}
	}
	rows, parents := b.rows, slices.Compact(slices.Clone(b.parents))
	done := NewSettleReader(len(rows))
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
	o.Reset = func() {
		marked, got = nil, Swept{}
		clear(workers)
		done.reset()
	}
	steps := []pgdb.Step{
		{SQL: db.SQL(LockSQL), Args: []any{pgdb.Union(rows, parents)}},
		{SQL: db.SQL(LockDeadSQL), Args: []any{parents}},
	}
	switch {
	case start != nil:
		steps = append(steps, pgdb.Step{SQL: db.SQL(startSQL), Args: []any{
			total.Ahead(start.Seeds, nil), start.As, pgdb.OrNull(start.By.Actor), pgdb.OrNull(start.By.Reason), start.Action, start.Childless,
		}, Rows: told})
	case b.failing:
		steps = append(steps, pgdb.Step{SQL: db.SQL(failUpSQL), Args: []any{rows}, Rows: told})
	}
	steps = append(steps,
		pgdb.Step{SQL: db.SQL(handOnSQL), Args: []any{b.children, b.parents}, Rows: told},
		pgdb.Step{SQL: db.SQL(endSQL), Args: []any{rows}, Rows: func(r pgx.Rows) error {
			return done.readEnded(r, &got)
		}})
	if err := db.Batch(ctx, o, steps...); err != nil {
		return nil, err
	}
	got.Woken, got.Workers = done.Settled(nil).Woken, slices.Collect(maps.Keys(workers))
	total.Add(got)
	return marked, nil
}

// parentsOfSQL reads by jobs_pkey.
const parentsOfSQL = `
SELECT u.id, j.parent_id, j.closing IS NOT DISTINCT FROM 'fail_fast' FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT parent_id, closing FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j WHERE j.parent_id IS NOT NULL`

// readParents maps each job that has a parent to that parent, and reports whether any of these jobs is failing fast.
func readParents(ctx context.Context, db *pgdb.DB, ids []int64) (of map[int64]int64, failing bool, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(parentsOfSQL), Args: []any{ids}, Rows: func(rows pgx.Rows) error {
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

// ClosingSizes holds the batch size for ending jobs or asking them to stop.
type ClosingSizes struct{ Jobs pgdb.BatchSize }
