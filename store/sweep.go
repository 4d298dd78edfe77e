package store

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// sweepChunk bounds the rows of one transaction of a sweep.
const sweepChunk = 2_000

// A step of a sweep toward the root includes at most minClimb more jobs, plus climbGrowth for each job that the sweep
// has ended. A deep tree thus takes few transactions, and a sweep that cannot get far locks few rows in vain.
const (
	minClimb    = 8
	climbGrowth = 4
)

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

// Sweep advances the cancellations and failures in progress in a tree as far as it can (docs/internals/settle.md,
// Closing). Descendants of a closing finalizer end, or are asked to stop if they are running; a closing finalizer
// without live children ends. It uses transactions of at most a few thousand rows, may be interrupted at any time, and
// may run in several processes at once. Jobs that stay locked for seconds are left for a later Sweep without an error.
// Jobs that the server rejects cause an error but do not block the others. After an error, the result reports the work
// done.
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
			still, err = s.queryIDs(ctx, stillClosingSQL, of)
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
		endable, err := s.queryIDs(ctx, endableOfSQL, roots, int32(sweepChunk))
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
// because workers claim oldest first and would otherwise stay ahead until most of a large tree had run. A transaction
// with room to spare also takes deeper descendants. No children can be added meanwhile: a closing finalizer accepts
// none, and a job that was asked to stop cannot fan out.
func (s *Store) sweepDown(ctx context.Context, root tree.ID, total *tally) error {
	parents, err := s.queryIDs(ctx, closingParentsSQL, int64(root))
	for before := int64(math.MaxInt64); err == nil && len(parents) > 0; {
		batch := parents[:min(len(parents), sweepChunk)]
		from := slices.Repeat([]int64{math.MaxInt64}, len(batch))
		from[0] = before
		var children, deeper, marked []int64
		var reached int
		if children, deeper, reached, err = s.openChildren(ctx, root, batch, from); err != nil {
			break
		}
		if len(children) < sweepChunk {
			parents, before = parents[len(batch):], math.MaxInt64
		} else {
			parents, before = parents[reached:], children[len(children)-1]
		}
		if len(children) > 0 {
			marked, err = s.closeAll(ctx, append(children, deeper...), nil, total)
			parents = append(parents, marked...)
		}
	}
	return err
}

// sweepUp ends closing finalizers without live children: descending, so that children end before their parents.
func (s *Store) sweepUp(ctx context.Context, root tree.ID, total *tally) error {
	for before := int64(0); ; {
		chunk, err := s.queryIDs(ctx, closingRowsSQL, int64(root), before, int32(sweepChunk))
		if err != nil || len(chunk) == 0 {
			return err
		}
		before = chunk[len(chunk)-1]
		for {
			endable, err := s.queryIDs(ctx, endableSQL, chunk)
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

// endUpward ends the given closing jobs, then those of their ancestors that can now end, many levels per transaction.
// It follows parent links because searching all closing jobs again would be quadratic in the depth of the tree.
func (s *Store) endUpward(ctx context.Context, rows []int64, total *tally) error {
	for len(rows) > 0 {
		room := min(sweepChunk, minClimb+climbGrowth*(total.Cancelled+total.DeadLettered))
		batch, parents, err := s.upward(ctx, rows, room)
		if err != nil {
			return err
		}
		if _, err := s.closeAll(ctx, batch, nil, total); err != nil || len(parents) == 0 {
			return err
		}
		endable, err := s.queryIDs(ctx, endableSQL, parents)
		if err != nil {
			return err
		}
		rows = total.ahead(endable, nil)
	}
	return nil
}

// upward lists closing jobs, followed by up to room others that may end with them. It also returns the parents of all
// these, in ascending order.
func (s *Store) upward(ctx context.Context, rows []int64, room int) (batch, parents []int64, err error) {
	err = s.batch(ctx, txOptions{plan: cachedPlan}, step{
		sql: s.sql(upwardSQL), args: []any{rows, int32(len(rows) + room)},
		rows: func(rows pgx.Rows) error {
			batch, parents = nil, nil
			var id, parent int64
			_, err := pgx.ForEachRow(rows, []any{&id, &parent}, func() error {
				if batch = append(batch, id); parent != 0 {
					parents = append(parents, parent)
				}
				return nil
			})
			return err
		},
	})
	slices.Sort(parents)
	return batch, slices.Compact(parents), err
}

// openChildren lists the parents' children that are not yet closing, in parent order and by descending id, below the
// ids in from. If they are fewer than sweepChunk, deeper lists their descendants, level by level, up to that total.
// reached is the index of the last child's parent.
func (s *Store) openChildren(ctx context.Context, root tree.ID, parents, from []int64) (children, deeper []int64, reached int, err error) {
	err = s.batch(ctx, txOptions{}, step{
		sql: s.sql(openChildrenSQL), args: []any{int64(root), parents, from, int32(sweepChunk)},
		rows: func(rows pgx.Rows) error {
			children, deeper = nil, nil
			var n, id int64
			_, err := pgx.ForEachRow(rows, []any{&n, &id}, func() error {
				if n == 0 {
					deeper = append(deeper, id)
				} else {
					children, reached = append(children, id), int(n-1)
				}
				return nil
			})
			return err
		},
	})
	return children, deeper, reached, err
}

const (
	// closingParentsSQL reads by jobs_closing.
	closingParentsSQL = `
		SELECT id FROM {s}.jobs WHERE root_id = $1::bigint AND closing IS NOT NULL AND state = 'waiting' AND pending > 0 ORDER BY id`
	// openChildrenSQL uses jobs_tree and returns rows in array order. The parent is given as a range; otherwise
	// jobs_pkey would also provide the order, and all newer jobs might be scanned for the last few children.
	openChildrenSQL = `WITH RECURSIVE below AS (
			SELECT u.n, c.id, c.pending
			FROM unnest($2::bigint[], $3::bigint[]) WITH ORDINALITY AS u(parent, below, n)
			CROSS JOIN LATERAL (
				SELECT c.id, c.pending FROM {s}.jobs c
				WHERE c.root_id = $1::bigint AND c.parent_id >= u.parent AND c.parent_id <= u.parent AND c.id < u.below AND c.closing IS NULL
				ORDER BY c.parent_id DESC, c.id DESC LIMIT $4::integer) c
			UNION ALL
			SELECT 0, c.id, c.pending FROM below b CROSS JOIN LATERAL (
				SELECT c.id, c.pending FROM {s}.jobs c WHERE c.root_id = $1::bigint AND c.parent_id = b.id AND c.closing IS NULL OFFSET 0) c
			WHERE b.pending > 0
		) SELECT n, id FROM below LIMIT $4::integer`
	// upwardSQL lists closing jobs ($1) and, nearest first, what may end with them: ancestors that are closing or would
	// fail, and the other descendants of those that would fail. It uses jobs_pkey and jobs_tree and takes no locks, so
	// the list is only a proposal.
	upwardSQL = `WITH RECURSIVE near AS (
			SELECT j.* FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT id, root_id, parent_id, pending, closing FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j
			UNION
			SELECT j.* FROM near n CROSS JOIN LATERAL (
				(SELECT id, root_id, parent_id, pending, closing FROM {s}.jobs c
				WHERE n.closing IS NULL AND n.pending > 0 AND c.root_id = n.root_id AND c.parent_id = n.id AND c.closing IS NULL OFFSET 0)
				UNION ALL
				SELECT p.id, p.root_id, p.parent_id, p.pending, p.closing
				FROM (SELECT * FROM {s}.jobs p WHERE p.id = n.parent_id OFFSET 0) p, ` + oneDeath + `
				WHERE p.closing IS NOT NULL OR coalesce(n.closing, 'fail_fast') = 'fail_fast' AND ` + failsFast + `) j
		) SELECT id, coalesce(parent_id, 0) FROM near LIMIT $2::integer`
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
