package control

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// cascadeChunk bounds the rows of one transaction of a cascade.
const cascadeChunk = 2_000

// maxNarrow is the most live children of a finalizer that [CascadeMany] ends. More are worth a cascade of their own, which reads
// them in pages and starts with the newest.
const maxNarrow = 100

// A step of a cascade toward the root includes at most minClimb more jobs, plus climbGrowth for each job that the cascade
// has ended. A deep tree thus takes few transactions, and a cascade that cannot get far locks few rows in vain.
const (
	minClimb    = 8
	climbGrowth = 4
)

// Cascade advances the cancellations and failures in progress in a tree as far as it can (docs/internals/settle.md,
// Termination). Descendants of a terminating finalizer end, or are asked to stop if they are running; a terminating finalizer
// without live children ends. It uses transactions of at most a few thousand rows, may be interrupted at any time, and
// may run in several processes at once. Jobs that stay locked for seconds are left for a later Cascade without an error.
// Jobs that the server rejects cause an error but do not block the others. After an error, the result reports the work
// done.
func Cascade(ctx context.Context, db *pgdb.DB, root tree.ID) (storetype.Swept, error) {
	t := newBackgroundTerminator(db)
	if err := t.finish(ctx, t.cascade(ctx, root)); err != nil {
		return t.total, fmt.Errorf("cascade in tree %d: %w", root, err)
	}
	return t.total, nil
}

// CascadeWaiting is like [Cascade], but waits for locks, stops at the first rejected job, and notifies no workers.
func CascadeWaiting(ctx context.Context, db *pgdb.DB, root tree.ID) error {
	return (&terminator{db: db}).cascade(ctx, root)
}

// CascadeMany does the part of [Cascade] that can be batched across trees: it goes down narrow branches, and ends terminating
// jobs without live children, from the leaves up. After an outage or a bulk cancellation, a hundred thousand small trees may need
// nothing more. It returns the trees that still need a Cascade. After an error, the result reports the work done, and the list may
// also include finished trees.
func CascadeMany(ctx context.Context, db *pgdb.DB, roots []tree.ID) (storetype.Swept, []tree.ID, error) {
	t := newBackgroundTerminator(db)
	var unfinished []tree.ID
	var err error
	for chunk := range slices.Chunk(pgdb.Bigints(roots), cascadeChunk) {
		var found []tree.ID
		if err = t.endInTrees(ctx, chunk); err == nil {
			found, err = pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[tree.ID], stillTerminatingSQL, chunk)
		}
		if err != nil {
			unfinished = roots
			break
		}
		unfinished = append(unfinished, found...)
	}
	if err = t.finish(ctx, err); err != nil {
		err = fmt.Errorf("cascade in %d trees: %w", len(roots), err)
	}
	return t.total, unfinished, err
}

// endInTrees is cascade for all the trees at once, without the children of wide finalizers.
func (t *terminator) endInTrees(ctx context.Context, roots []int64) error {
	for {
		before := t.ended()
		if err := failLast(ctx, t.db, failedInTreesSQL, roots); err != nil {
			return err
		}
		below, err := t.list(ctx, narrowBranchesSQL, roots, int32(maxNarrow), int32(cascadeChunk))
		if err != nil {
			return err
		}
		if _, err := t.terminateAll(ctx, below, nil); err != nil {
			return err
		}
		endable, err := t.list(ctx, endableInTreesSQL, roots, int32(cascadeChunk))
		if err != nil {
			return err
		}
		if err := t.endUpward(ctx, endable); err != nil || t.ended() == before { // none is left, or another process ended them
			return err
		}
	}
}

// cascade goes down and up a tree until no more jobs end, since each that does may make an ancestor fail in turn.
func (t *terminator) cascade(ctx context.Context, root tree.ID) error {
	for {
		before := t.ended()
		if err := failLast(ctx, t.db, failedInTreesSQL, []int64{int64(root)}); err != nil {
			return err
		}
		if err := t.cascadeDown(ctx, root); err != nil {
			return err
		}
		if err := t.cascadeUp(ctx, root); err != nil || t.ended() == before {
			return err
		}
	}
}

// cascadeDown visits every child of a terminating finalizer once, then the children of those it marks. It goes newest
// first, because workers claim oldest first and would otherwise stay ahead until most of a large tree had run. A
// transaction with spare capacity also takes deeper descendants. No children can be added meanwhile: a terminating
// finalizer accepts none, and a job that was asked to stop cannot fan out.
func (t *terminator) cascadeDown(ctx context.Context, root tree.ID) error {
	parents, err := t.db.QueryIDs(ctx, terminatingParentsSQL, int64(root))
	if err != nil {
		return err
	}
	for cursor := int64(math.MaxInt64); len(parents) > 0; { // cursor is among the children of parents[0]
		batch := parents[:min(len(parents), cascadeChunk)]
		page, err := readChildPage(ctx, t.db, root, batch, cursor)
		if err != nil {
			return err
		}
		if len(page.children) < cascadeChunk {
			parents, cursor = parents[len(batch):], math.MaxInt64
		} else {
			parents, cursor = parents[page.lastParent:], page.children[len(page.children)-1]
		}
		marked, err := t.terminateAll(ctx, append(page.children, page.deeper...), nil)
		if err != nil {
			return err
		}
		parents = append(parents, marked...)
	}
	return nil
}

// cascadeUp ends terminating finalizers without live children, by descending id so that children end before their parents.
func (t *terminator) cascadeUp(ctx context.Context, root tree.ID) error {
	for cursor := int64(0); ; {
		chunk, err := t.db.QueryIDs(ctx, terminatingJobsSQL, int64(root), cursor, int32(cascadeChunk))
		if err != nil || len(chunk) == 0 {
			return err
		}
		cursor = chunk[len(chunk)-1]
		for {
			endable, err := t.list(ctx, endableSQL, chunk)
			if err != nil {
				return err
			}
			if len(endable) == 0 {
				break // none can end, or another process ended them
			}
			if err := t.endUpward(ctx, endable); err != nil {
				return err
			}
		}
	}
}

// endUpward ends the given terminating jobs, then those of their ancestors that can now end, many levels per transaction.
// It follows parent links because searching all terminating jobs again would be quadratic in the depth of the tree.
func (t *terminator) endUpward(ctx context.Context, ids []int64) error {
	for len(ids) > 0 {
		limit := len(ids) + min(cascadeChunk, minClimb+climbGrowth*t.ended())
		found, err := pgdb.QueryAll(ctx, t.db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, rowToEdge, upwardSQL, ids, int32(limit))
		if err != nil {
			return err
		}
		var batch, parents []int64
		for _, e := range found {
			if batch = append(batch, e.id); e.parent != 0 {
				parents = append(parents, e.parent)
			}
		}
		if _, err := t.terminateAll(ctx, batch, nil); err != nil || len(parents) == 0 {
			return err
		}
		if ids, err = t.list(ctx, endableSQL, pgdb.Union(nil, parents)); err != nil {
			return err
		}
	}
	return nil
}

// edge is a job and its parent, which is 0 for a root.
type edge struct{ id, parent int64 }

func rowToEdge(row pgx.CollectableRow) (e edge, err error) {
	err = row.Scan(&e.id, &e.parent)
	return e, err
}

// childPage holds up to cascadeChunk descendants of some parents that are not yet terminating.
type childPage struct {
	children   []int64 // in the order of their parents, and by descending id
	deeper     []int64 // descendants of children, level by level, if the page has capacity for them
	lastParent int     // the index of the last child's parent
}

// readChildPage reads a page that begins with the children of parents[0] whose ids are below cursor.
func readChildPage(ctx context.Context, db *pgdb.DB, root tree.ID, parents []int64, cursor int64) (page childPage, err error) {
	cursors := slices.Repeat([]int64{math.MaxInt64}, len(parents))
	cursors[0] = cursor
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(unmarkedChildrenSQL), Args: []any{int64(root), parents, cursors, int32(cascadeChunk)},
		Rows: func(rows pgx.Rows) error {
			page = childPage{}
			var n, id int64
			return pgdb.ScanEach([]any{&n, &id}, func() {
				if n == 0 {
					page.deeper = append(page.deeper, id)
				} else {
					page.children, page.lastParent = append(page.children, id), int(n-1)
				}
			})(rows)
		},
	})
	return page, err
}

const (
	// terminatingParentsSQL uses jobs_closing.
	terminatingParentsSQL = `
		SELECT id FROM {s}.jobs WHERE root_id = $1::bigint AND closing IS NOT NULL AND state = 'waiting' AND pending > 0 ORDER BY id`
	// unmarkedChildrenSQL uses jobs_tree and returns rows in array order. The parent is given as a range; otherwise
	// jobs_pkey would also provide the order, and all newer jobs might be scanned for the last few children.
	unmarkedChildrenSQL = `WITH RECURSIVE below AS (
			SELECT u.n, c.id, c.pending
			FROM unnest($2::bigint[], $3::bigint[]) WITH ORDINALITY AS u(parent, below, n)
			CROSS JOIN LATERAL (
				SELECT c.id, c.pending FROM {s}.jobs c
				WHERE c.root_id = $1::bigint AND c.parent_id >= u.parent AND c.parent_id <= u.parent
					AND c.id < u.below AND c.closing IS NULL
				ORDER BY c.parent_id DESC, c.id DESC LIMIT $4::integer) c
			UNION ALL
			SELECT 0, c.id, c.pending FROM below b CROSS JOIN LATERAL (
				SELECT c.id, c.pending FROM {s}.jobs c WHERE c.root_id = $1::bigint AND c.parent_id = b.id AND c.closing IS NULL OFFSET 0) c
			WHERE b.pending > 0
		) SELECT n, id FROM below LIMIT $4::integer`
	// upwardSQL lists terminating jobs ($1) and, nearest first, what may end with them: ancestors that are terminating or would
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
				FROM (SELECT * FROM {s}.jobs p WHERE p.id = n.parent_id OFFSET 0) p, ` + oneDeadChildSQL + `
				WHERE p.closing IS NOT NULL OR coalesce(n.closing, 'fail_fast') = 'fail_fast' AND ` + jobsql.FailsFast + `) j
		) SELECT id, coalesce(parent_id, 0) FROM near LIMIT $2::integer`
	// terminatingJobsSQL scans jobs_closing backward from $2, or from the end if $2 is 0.
	terminatingJobsSQL = `
		SELECT id FROM {s}.jobs
		WHERE root_id = $1::bigint AND closing IS NOT NULL AND state <> 'running'
			AND id < CASE WHEN $2::bigint = 0 THEN 9223372036854775807 ELSE $2::bigint END
		ORDER BY id DESC LIMIT $3::integer`
	// narrowBranchesSQL lists what is not yet terminating below the terminating finalizers of the trees $1, level by level. It does not
	// go below a finalizer with more than $2 live children. It uses jobs_closing and jobs_tree, and takes no locks.
	narrowBranchesSQL = `WITH RECURSIVE below AS (
			SELECT j.*, true AS marked FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
				SELECT id, root_id, pending FROM {s}.jobs WHERE root_id = u.root AND closing IS NOT NULL AND state = 'waiting' OFFSET 0) j
			UNION ALL
			SELECT c.*, false FROM below b CROSS JOIN LATERAL (
				SELECT id, root_id, pending FROM {s}.jobs c WHERE c.root_id = b.root_id AND c.parent_id = b.id AND c.closing IS NULL OFFSET 0) c
			WHERE b.pending BETWEEN 1 AND $2::integer
		) SELECT id FROM below WHERE NOT marked LIMIT $3::integer`
	// endableInTreesSQL uses jobs_closing, tree by tree.
	endableInTreesSQL = `
		SELECT j.id FROM unnest($1::bigint[]) AS u(root)
		CROSS JOIN LATERAL (
			SELECT c.id FROM {s}.jobs c
			WHERE c.root_id = u.root AND c.closing IS NOT NULL AND c.state <> 'running' AND c.pending = 0 OFFSET 0) j
		LIMIT $2::integer`
	// stillTerminatingSQL reads one entry of jobs_closing per tree.
	stillTerminatingSQL = `
		SELECT u.root FROM unnest($1::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.jobs c WHERE c.root_id = u.root AND c.closing IS NOT NULL LIMIT 1)`
	// endableSQL uses jobs_pkey.
	endableSQL = `
		SELECT u.id FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (
			SELECT FROM {s}.jobs j
			WHERE j.id = ANY (ARRAY[u.id]) AND j.pending = 0 AND j.state <> 'running' AND coalesce(j.closing, '') <> '') j`
)
