package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// sweepChunk bounds the rows of one transaction of a sweep.
const sweepChunk = 2_000

// Swept is the result of a sweep.
type Swept struct {
	Cancelled    int // jobs that went to the history
	DeadLettered int // jobs that went to the dead-letter queue
	Stopping     int // running jobs that were asked to stop
	// Woken are the queues in which something became ready, ascending.
	Woken []string
	// Workers lists the workers whose jobs were asked to stop. They are notified on a best-effort basis.
	Workers []tree.WorkerID
	// Ended lists the awaited jobs ([Store.Await]) that ended.
	Ended []tree.ID
}

// Add merges the result of another sweep into s.
func (s *Swept) Add(more Swept) {
	s.Cancelled += more.Cancelled
	s.DeadLettered += more.DeadLettered
	s.Stopping += more.Stopping
	s.Woken = union(s.Woken, slices.Sorted(slices.Values(more.Woken)))
	s.Workers = union(s.Workers, slices.Sorted(slices.Values(more.Workers)))
	s.Ended = append(s.Ended, more.Ended...)
}

// tally accumulates the results of a sweep's transactions and reports the total after each.
type tally struct {
	Swept
	progress func(Swept) // called after each commit; may be nil
	// past holds the rows left for a later sweep: true if the row is locked, false if its parent is locked or the
	// server rejected it. If past is nil, the sweep waits for locks instead.
	past    map[int64]bool
	refused []error // one error for each row that the server rejected
}

// background returns the tally for a sweep that skips locked rows. A caller's transaction may stay open for hours, and
// would otherwise block all other closings.
func background() tally { return tally{past: map[int64]bool{}} }

// ahead returns the rows that the sweep has not skipped. Given parentOf, it also skips rows whose parent is locked.
func (t *tally) ahead(rows []int64, parentOf map[int64]int64) (out []int64) {
	for _, id := range rows {
		if _, past := t.past[id]; past {
			continue
		}
		if t.past[parentOf[id]] {
			t.past[id] = false
			continue
		}
		out = append(out, id)
	}
	return out
}

// Add adds the result of a committed transaction.
func (t *tally) Add(more Swept) {
	t.Swept.Add(more)
	if t.progress != nil {
		t.progress(t.Swept)
	}
}

// Sweep advances the cancellations and failures in progress in a tree as far as it can (docs/internals.md, Closing).
// Descendants of a closing finalizer end, or are asked to stop if they are running; a closing finalizer without live
// children ends. It uses transactions of at most a few thousand rows, may be interrupted at any time, and may run in
// several processes at once. Jobs that stay locked for seconds are left for a later Sweep without an error. Jobs that
// the server rejects cause an error but do not block the others. After an error, the result reports the work done.
func (s *Store) Sweep(ctx context.Context, root tree.ID) (Swept, error) {
	total := background()
	err := s.sweep(ctx, root, &total)
	s.hintDirectives(ctx, total.Workers)
	if err = errors.Join(append(total.refused, err)...); err != nil {
		return total.Swept, fmt.Errorf("sweep tree %d: %w", root, err)
	}
	return total.Swept, nil
}

// SweepMany does the part of [Store.Sweep] that can be batched across trees: it ends closing jobs without live
// children, from the leaves up. After an outage, a hundred thousand small trees may need nothing more. It returns the
// trees that still need a Sweep. After an error, the result reports the work done, and the list may also include
// finished trees.
func (s *Store) SweepMany(ctx context.Context, roots []tree.ID) (Swept, []tree.ID, error) {
	total := background()
	var left []tree.ID
	for chunk := range slices.Chunk(roots, sweepChunk) {
		of := make([]int64, len(chunk))
		for i, id := range chunk {
			of[i] = int64(id)
		}
		var still []int64
		err := s.endMany(ctx, of, &total)
		if err == nil {
			still, err = s.ids(ctx, stillClosingSQL, of)
		}
		if err != nil {
			s.hintDirectives(ctx, total.Workers)
			return total.Swept, roots, fmt.Errorf("sweep %d trees: %w", len(roots), err)
		}
		for _, id := range still {
			left = append(left, tree.ID(id))
		}
	}
	s.hintDirectives(ctx, total.Workers)
	if err := errors.Join(total.refused...); err != nil {
		return total.Swept, left, fmt.Errorf("sweep %d trees: %w", len(roots), err)
	}
	return total.Swept, left, nil
}

// endMany ends closing jobs from the leaves up, in all the trees at once.
func (s *Store) endMany(ctx context.Context, roots []int64, total *tally) error {
	for {
		was := total.Cancelled + total.DeadLettered
		endable, err := s.ids(ctx, endableOfSQL, roots, int32(sweepChunk))
		if endable = total.ahead(endable, nil); err != nil || len(endable) == 0 {
			return err
		}
		if err := s.endUpward(ctx, endable, total); err != nil {
			return err
		}
		if total.Cancelled+total.DeadLettered == was {
			return nil // another process ended them
		}
	}
}

func (s *Store) sweep(ctx context.Context, root tree.ID, total *tally) error {
	for {
		was := total.Swept
		if err := s.sweepDown(ctx, root, total); err != nil {
			return err
		}
		if err := s.sweepUp(ctx, root, total); err != nil {
			return err
		}
		// Ending these jobs may have made an ancestor fail in turn.
		if total.Cancelled+total.DeadLettered == was.Cancelled+was.DeadLettered {
			return nil
		}
	}
}

// sweepDown visits every child of a closing finalizer once, then the children of those it marks. It goes newest first,
// because workers claim oldest first and would otherwise stay ahead until most of a large tree had run. No children can
// be added meanwhile: a closing finalizer accepts none, and a job that was asked to stop cannot fan out.
func (s *Store) sweepDown(ctx context.Context, root tree.ID, total *tally) error {
	parents, err := s.ids(ctx, closingParentsSQL, int64(root))
	for before := int64(math.MaxInt64); err == nil && len(parents) > 0; {
		batch := parents[:min(len(parents), sweepChunk)]
		from := slices.Repeat([]int64{math.MaxInt64}, len(batch))
		from[0] = before
		var children, marked []int64
		var reached int
		if children, reached, err = s.openChildren(ctx, root, batch, from); err != nil {
			break
		}
		if len(children) < sweepChunk {
			parents, before = parents[len(batch):], math.MaxInt64
		} else {
			parents, before = parents[reached:], children[len(children)-1]
		}
		if len(children) > 0 {
			marked, err = s.closeAll(ctx, children, nil, total)
			parents = append(parents, marked...)
		}
	}
	return err
}

// sweepUp ends closing finalizers without live children: descending, so that children end before their parents.
func (s *Store) sweepUp(ctx context.Context, root tree.ID, total *tally) error {
	for before := int64(0); ; {
		chunk, err := s.ids(ctx, closingRowsSQL, int64(root), before, int32(sweepChunk))
		if err != nil || len(chunk) == 0 {
			return err
		}
		before = chunk[len(chunk)-1]
		for {
			endable, err := s.ids(ctx, endableSQL, chunk)
			if err != nil {
				return err
			}
			if endable = total.ahead(endable, nil); len(endable) == 0 {
				break // none can end, or another process ended them
			}
			if err := s.endUpward(ctx, endable, total); err != nil {
				return err
			}
		}
	}
}

// endUpward ends the given closing jobs, then those of their parents that can now end, and so on. It follows parent
// links because searching all closing jobs again for each level would be quadratic in the depth of the tree.
func (s *Store) endUpward(ctx context.Context, rows []int64, total *tally) error {
	for len(rows) > 0 {
		parentOf, err := s.parentsOf(ctx, rows)
		if err != nil {
			return err
		}
		if _, err := s.closeAll(ctx, rows, nil, total); err != nil || len(parentOf) == 0 {
			return err
		}
		endable, err := s.ids(ctx, endableSQL, slices.Compact(slices.Sorted(maps.Values(parentOf))))
		if err != nil {
			return err
		}
		rows = total.ahead(endable, nil)
	}
	return nil
}

// openChildren lists the parents' children that are not yet closing, in parent order and by descending id, below the
// ids in from. It also returns the index of the last child's parent.
func (s *Store) openChildren(ctx context.Context, root tree.ID, parents, from []int64) (children []int64, reached int, err error) {
	err = s.pipe(ctx, step{sql: fixedPlan}, step{
		sql: s.sql(openChildrenSQL), args: []any{int64(root), parents, from, int32(sweepChunk)},
		rows: func(rows pgx.Rows) error {
			children = nil
			var n, id int64
			_, err := pgx.ForEachRow(rows, []any{&n, &id}, func() error {
				children, reached = append(children, id), int(n-1)
				return nil
			})
			return err
		},
	})
	return children, reached, err
}

const (
	// closingParentsSQL reads by jobs_closing.
	closingParentsSQL = `
		SELECT id FROM {s}.jobs WHERE root_id = $1::bigint AND closing IS NOT NULL AND state = 'waiting' AND pending > 0 ORDER BY id`
	// openChildrenSQL uses jobs_tree and returns rows in array order. The parent is given as a range; otherwise
	// jobs_pkey would also provide the order, and all newer jobs might be scanned for the last few children.
	openChildrenSQL = `
		SELECT u.n, c.id
		FROM unnest($2::bigint[], $3::bigint[]) WITH ORDINALITY AS u(parent, below, n)
		CROSS JOIN LATERAL (
			SELECT c.id FROM {s}.jobs c
			WHERE c.root_id = $1::bigint AND c.parent_id >= u.parent AND c.parent_id <= u.parent AND c.id < u.below AND c.closing IS NULL
			ORDER BY c.parent_id DESC, c.id DESC LIMIT $4::integer) c
		LIMIT $4::integer`
	// closingRowsSQL scans jobs_closing backward from $2, or from the end if $2 is 0.
	closingRowsSQL = `
		SELECT id FROM {s}.jobs
		WHERE root_id = $1::bigint AND closing IS NOT NULL AND state <> 'running'
			AND id < CASE WHEN $2::bigint = 0 THEN 9223372036854775807 ELSE $2::bigint END
		ORDER BY id DESC LIMIT $3::integer`
	// endableOfSQL reads by jobs_closing, tree by tree.
	endableOfSQL = `
		SELECT j.id FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (
			SELECT c.id FROM {s}.jobs c
			WHERE c.root_id = u.root AND c.closing IS NOT NULL AND c.state <> 'running' AND c.pending = 0 OFFSET 0) j
		LIMIT $2::integer`
	// stillClosingSQL reads one entry of jobs_closing per tree.
	stillClosingSQL = `
		SELECT u.root FROM unnest($1::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.jobs c WHERE c.root_id = u.root AND c.closing IS NOT NULL LIMIT 1)`
	// endableSQL reads by jobs_pkey.
	endableSQL = `
		SELECT u.id FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (
			SELECT FROM {s}.jobs j WHERE j.id = ANY (ARRAY[u.id]) AND j.pending = 0 AND j.state <> 'running' AND coalesce(j.closing, '') <> '') j`
)

// ids runs a query for ids under the fixed plan, which keeps it on the index that it is written for.
func (s *Store) ids(ctx context.Context, sql string, args ...any) (ids []int64, err error) {
	err = s.pipe(ctx, step{sql: fixedPlan}, step{sql: s.sql(sql), args: args, rows: func(rows pgx.Rows) (err error) {
		ids, err = pgx.CollectRows(rows, pgx.RowTo[int64])
		return err
	}})
	return ids, err
}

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
	err = inParts(&s.most.closing, rows, func(part []int64) error {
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

// closeRows ends the given rows that can end, and marks the others as closing if their parent is. With start, it first
// closes the seeds among the rows; the other rows are their descendants. It returns the finalizers that it marked, and
// uses one transaction. Locks: the rows and their live parents by ascending id, then dead parents. A background sweep
// skips locked rows.
func (s *Store) closeRows(ctx context.Context, rows []int64, start *closing, total *tally) (marked []int64, err error) {
	rows = slices.Sorted(slices.Values(rows))
	for tries := 0; ; {
		parentOf, err := s.parentsOf(ctx, rows)
		if err != nil {
			return nil, err
		}
		if rows = total.ahead(rows, parentOf); len(rows) == 0 {
			return nil, nil
		}
		var parents []int64
		for _, id := range rows {
			if parent, has := parentOf[id]; has {
				parents = append(parents, parent)
			}
		}
		slices.Sort(parents)
		parents = slices.Compact(parents)
		marked, err = s.closeTogether(ctx, rows, parents, start, total)
		if total.past == nil || !IsLockedOut(err) {
			return marked, err
		}
		locks, err := s.inTheWay(ctx, err, union(rows, parents), &tries)
		if err != nil {
			return nil, err
		}
		for id := range locks {
			total.past[int64(id)] = true
		}
	}
}

func (s *Store) closeTogether(ctx context.Context, rows, parents []int64, start *closing, total *tally) (marked []int64, err error) {
	plan := closePlan
	if total.past != nil {
		plan = passingPlan
	}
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
	steps := []step{
		{sql: plan, rows: func(r pgx.Rows) error {
			marked, got = nil, Swept{}
			clear(workers)
			return done.begin(r)
		}},
		{sql: s.lockSQL, args: []any{union(rows, parents)}},
		{sql: s.lockDeadSQL, args: []any{parents}},
	}
	if start != nil {
		steps = append(steps, step{sql: s.sql(startSQL), args: []any{
			rows, start.as, orNull(start.by.Actor), orNull(start.by.Reason), start.action, total.ahead(start.seeds, nil), start.childless,
		}, rows: told})
	}
	steps = append(steps,
		step{sql: s.sql(handOnSQL), args: []any{rows}, rows: told},
		step{sql: s.endSQL, args: []any{rows}, rows: func(r pgx.Rows) error {
			return done.readEnded(r, &got)
		}})
	if err := s.pipe(ctx, steps...); err != nil {
		return nil, err
	}
	got.Woken, got.Workers = done.settled(nil).Woken, slices.Collect(maps.Keys(workers))
	total.Add(got)
	return marked, nil
}

// parentsOfSQL reads by jobs_pkey.
const parentsOfSQL = `
SELECT u.id, j.parent_id FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT parent_id FROM {s}.jobs j WHERE j.id = ANY (ARRAY[u.id]) AND coalesce(parent_id, 0) <> 0) j`

// parentsOf maps each job that has a parent to that parent.
func (s *Store) parentsOf(ctx context.Context, ids []int64) (of map[int64]int64, err error) {
	err = s.pipe(ctx, step{sql: fixedPlan}, step{sql: s.sql(parentsOfSQL), args: []any{ids}, rows: func(rows pgx.Rows) error {
		of = map[int64]int64{}
		var id, parent int64
		_, err := pgx.ForEachRow(rows, []any{&id, &parent}, func() error { of[id] = parent; return nil })
		return err
	}})
	return of, err
}

// startSQL marks the seeds, and their descendants among the given rows, as closing. It reads each row once, using
// jobs_pkey. It stops at jobs that are already closing, so the first request wins for a whole subtree. Jobs that are
// not running and have no live children end in the same transaction. The rows are already locked. It rechecks
// deadlines, which may have been extended, in a form that avoids jobs_deadline and jobs_unsealed, where each seed would
// scan all overdue jobs.
const startSQL = `WITH RECURSIVE below AS (
	SELECT j.id, j.root_id
	FROM unnest($6::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = ANY (ARRAY[u.id])) j
	WHERE j.closing IS NULL AND NOT ($7::boolean AND j.pending > 0) AND CASE $5::text
		WHEN 'deadline' THEN coalesce(j.deadline_at, 'infinity') <= now()
		WHEN 'never_sealed' THEN j.sealed IS NOT TRUE AND NOT j.held AND coalesce(j.seal_by, 'infinity') <= now()
		ELSE true END
	UNION ALL
	SELECT c.id, c.root_id
	FROM below b JOIN {s}.jobs c ON coalesce(c.parent_id, 0) = b.id
	WHERE c.closing IS NULL AND c.id = ANY ($1::bigint[])
), started AS (
	UPDATE {s}.jobs j SET closing = $2::text, closing_by = $3::text, closing_why = $4::text
	FROM below b
	WHERE j.id = ANY (ARRAY[b.id]) AND (j.state = 'running' OR j.pending > 0 OR j.id = ANY ($6::bigint[]))
	RETURNING j.id, j.root_id, j.worker_id, j.queue
), noted AS (
	INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
	SELECT root_id, id, $5::text, queue, coalesce($3::text, 'coppice'), $4::text FROM started WHERE id = ANY ($6::bigint[])
)
SELECT id, worker_id FROM started`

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
