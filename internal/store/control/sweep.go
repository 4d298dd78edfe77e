package control

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/notify"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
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

// Cascade advances the cancellations and failures in progress in a tree as far as it can (docs/internals/settle.md,
// Closing). Descendants of a closing finalizer end, or are asked to stop if they are running; a closing finalizer
// without live children ends. It uses transactions of at most a few thousand rows, may be interrupted at any time, and
// may run in several processes at once. Jobs that stay locked for seconds are left for a later Sweep without an error.
// Jobs that the server rejects cause an error but do not block the others. After an error, the result reports the work
// done.
func Cascade(ctx context.Context, db *pgdb.DB, root tree.ID) (settle.Swept, error) {
	total := settle.Background()
	err := SweepTree(ctx, db, root, &total)
	notify.Directives(ctx, db, total.Workers)
	if err = errors.Join(append(total.Refused, err)...); err != nil {
		return total.Swept, fmt.Errorf("sweep tree %d: %w", root, err)
	}
	return total.Swept, nil
}

// CascadeMany does the part of [Sweep] that can be batched across trees: it ends closing jobs without live
// children, from the leaves up. After an outage, a hundred thousand small trees may need nothing more. It returns the
// trees that still need a Sweep. After an error, the result reports the work done, and the list may also include
// finished trees.
func CascadeMany(ctx context.Context, db *pgdb.DB, roots []tree.ID) (settle.Swept, []tree.ID, error) {
	total := settle.Background()
	var left []tree.ID
	for chunk := range slices.Chunk(roots, sweepChunk) {
		of := make([]int64, len(chunk))
		for i, id := range chunk {
			of[i] = int64(id)
		}
		var still []int64
		err := endMany(ctx, db, of, &total)
		if err == nil {
			still, err = db.QueryIDs(ctx, stillClosingSQL, of)
		}
		if err != nil {
			notify.Directives(ctx, db, total.Workers)
			return total.Swept, roots, fmt.Errorf("sweep %d trees: %w", len(roots), err)
		}
		for _, id := range still {
			left = append(left, tree.ID(id))
		}
	}
	notify.Directives(ctx, db, total.Workers)
	if err := errors.Join(total.Refused...); err != nil {
		return total.Swept, left, fmt.Errorf("sweep %d trees: %w", len(roots), err)
	}
	return total.Swept, left, nil
}

// endMany ends closing jobs from the leaves up, in all the trees at once.
func endMany(ctx context.Context, db *pgdb.DB, roots []int64, total *settle.Tally) error {
	for {
		was := total.Cancelled + total.DeadLettered
		endable, err := db.QueryIDs(ctx, endableOfSQL, roots, int32(sweepChunk))
		if endable = total.Ahead(endable, nil); err != nil || len(endable) == 0 {
			return err
		}
		if err := endUpward(ctx, db, endable, total); err != nil {
			return err
		}
		if total.Cancelled+total.DeadLettered == was {
			return nil // another process ended them
		}
	}
}

func SweepTree(ctx context.Context, db *pgdb.DB, root tree.ID, total *settle.Tally) error {
	for {
		was := total.Swept
		if err := sweepDown(ctx, db, root, total); err != nil {
			return err
		}
		if err := sweepUp(ctx, db, root, total); err != nil {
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
func sweepDown(ctx context.Context, db *pgdb.DB, root tree.ID, total *settle.Tally) error {
	parents, err := db.QueryIDs(ctx, closingParentsSQL, int64(root))
	for before := int64(math.MaxInt64); err == nil && len(parents) > 0; {
		batch := parents[:min(len(parents), sweepChunk)]
		from := slices.Repeat([]int64{math.MaxInt64}, len(batch))
		from[0] = before
		var children, deeper, marked []int64
		var reached int
		if children, deeper, reached, err = openChildren(ctx, db, root, batch, from); err != nil {
			break
		}
		if len(children) < sweepChunk {
			parents, before = parents[len(batch):], math.MaxInt64
		} else {
			parents, before = parents[reached:], children[len(children)-1]
		}
		if len(children) > 0 {
			marked, err = settle.CloseAll(ctx, db, append(children, deeper...), nil, total)
			parents = append(parents, marked...)
		}
	}
	return err
}

// sweepUp ends closing finalizers without live children: descending, so that children end before their parents.
func sweepUp(ctx context.Context, db *pgdb.DB, root tree.ID, total *settle.Tally) error {
	for before := int64(0); ; {
		chunk, err := db.QueryIDs(ctx, closingRowsSQL, int64(root), before, int32(sweepChunk))
		if err != nil || len(chunk) == 0 {
			return err
		}
		before = chunk[len(chunk)-1]
		for {
			endable, err := db.QueryIDs(ctx, endableSQL, chunk)
			if err != nil {
				return err
			}
			if endable = total.Ahead(endable, nil); len(endable) == 0 {
				break // none can end, or another process ended them
			}
			if err := endUpward(ctx, db, endable, total); err != nil {
				return err
			}
		}
	}
}

// endUpward ends the given closing jobs, then those of their ancestors that can now end, many levels per transaction.
// It follows parent links because searching all closing jobs again would be quadratic in the depth of the tree.
func endUpward(ctx context.Context, db *pgdb.DB, rows []int64, total *settle.Tally) error {
	for len(rows) > 0 {
		room := min(sweepChunk, minClimb+climbGrowth*(total.Cancelled+total.DeadLettered))
		batch, parents, err := upward(ctx, db, rows, room)
		if err != nil {
			return err
		}
		if _, err := settle.CloseAll(ctx, db, batch, nil, total); err != nil || len(parents) == 0 {
			return err
		}
		endable, err := db.QueryIDs(ctx, endableSQL, parents)
		if err != nil {
			return err
		}
		rows = total.Ahead(endable, nil)
	}
	return nil
}

// upward lists closing jobs, followed by up to room others that may end with them. It also returns the parents of all
// these, in ascending order.
func upward(ctx context.Context, db *pgdb.DB, rows []int64, room int) (batch, parents []int64, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgdb.Step{
		SQL: db.SQL(upwardSQL), Args: []any{rows, int32(len(rows) + room)},
		Rows: func(rows pgx.Rows) error {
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
func openChildren(ctx context.Context, db *pgdb.DB, root tree.ID, parents, from []int64) (children, deeper []int64, reached int, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(openChildrenSQL), Args: []any{int64(root), parents, from, int32(sweepChunk)},
		Rows: func(rows pgx.Rows) error {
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
				FROM (SELECT * FROM {s}.jobs p WHERE p.id = n.parent_id OFFSET 0) p, ` + settle.OneDeath + `
				WHERE p.closing IS NOT NULL OR coalesce(n.closing, 'fail_fast') = 'fail_fast' AND ` + jobsql.FailsFast + `) j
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
