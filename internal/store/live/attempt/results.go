package attempt

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// ResultsSQL scans results_pkey from the given position. It takes no locks.
const ResultsSQL = `SELECT child_id, kind, coalesce(child_key, '') AS child_key, value FROM {s}.results
	WHERE parent_id = $1::bigint AND child_id > $2::bigint AND value IS NOT NULL
		AND ($3::integer = 0 OR round = $3::integer)
	ORDER BY child_id LIMIT $4::integer`

// Results reads a page of a parent's results, ordered by child id and starting above after. round selects the children
// of one round, or of all rounds if it is 0.
func Results(ctx context.Context, db *pgdb.DB, parent tree.ID, round int, after tree.ID, limit int) ([]storetype.ResultRow, error) {
	page, err := pgdb.QueryStructs[storetype.ResultRow](ctx, db, ResultsSQL, int64(parent), int64(after), int32(round), int32(limit))
	if err != nil {
		return nil, fmt.Errorf("read results of job %d: %w", parent, err)
	}
	return page, nil
}

// ResultsQuery asks for a page of results for the handler of a claim.
type ResultsQuery struct {
	Worker tree.WorkerID
	Parent jobsql.Fence
	Round  int     // only children of this round; 0: all
	After  tree.ID // only children with higher ids
	Limit  int
	// MaxBytes ends the page early, once its values take this many bytes. Zero means no limit.
	MaxBytes int
}

// ResultsPage is a page in child order.
type ResultsPage struct {
	Rows []storetype.ResultRow
	Held bool // the claim is valid; otherwise the page may be incomplete or include a later round
	Cut  bool // MaxBytes ended the page, and more results follow
}

const (
	// resultPagesSQL reads one page of results for each of many parents, using results_pkey. Nested loops preserve the
	// order of the queries and of each page's rows.
	resultPagesSQL = `SELECT q.n, r.child_id, r.kind, r.child_key, r.value
		FROM unnest($1::bigint[], $2::bigint[], $3::integer[], $4::integer[]) WITH ORDINALITY AS q(parent, after, round, size, n)
		CROSS JOIN LATERAL (
			SELECT child_id, kind, coalesce(child_key, '') AS child_key, value FROM {s}.results
			WHERE parent_id = q.parent AND child_id > q.after AND value IS NOT NULL AND (q.round = 0 OR round = q.round)
			ORDER BY child_id LIMIT q.size
		) AS r`

	// validClaimsSQL returns which claims are valid, using jobs_pkey. LIMIT keeps the planner from scanning all jobs.
	validClaimsSQL = `SELECT q.n FROM unnest($1::bigint[], $2::bigint[], $3::bigint[]) WITH ORDINALITY AS q(id, seq, worker, n)
		CROSS JOIN LATERAL (
			SELECT FROM {s}.jobs j WHERE j.id = q.id AND j.claim_seq = q.seq AND j.worker_id + 0 = q.worker LIMIT 1) AS valid`
)

// ResultsForClaims reads a page for each query, in one round trip. It takes no locks.
func ResultsForClaims(ctx context.Context, db *pgdb.DB, queries ...ResultsQuery) ([]ResultsPage, error) {
	n := len(queries)
	parents, after, seqs, workers := make([]int64, n), make([]int64, n), make([]int64, n), make([]int64, n)
	rounds, limits := make([]int32, n), make([]int32, n)
	for i, q := range queries {
		parents[i], after[i], rounds[i], limits[i] = int64(q.Parent.ID), int64(q.After), int32(q.Round), int32(q.Limit)
		seqs[i], workers[i] = q.Parent.Seq, int64(q.Worker)
	}
	var out []ResultsPage
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts}, pgdb.Step{
		SQL: db.SQL(resultPagesSQL), Args: []any{parents, after, rounds, limits},
		Rows: func(rows pgx.Rows) error {
			out = make([]ResultsPage, n)
			sizes := make([]int, n)
			var position int
			var r storetype.ResultRow
			_, err := pgx.ForEachRow(rows, []any{&position, &r.ChildID, &r.Kind, &r.Key, &r.Value}, func() error {
				if maxBytes := queries[position-1].MaxBytes; maxBytes > 0 && sizes[position-1] >= maxBytes {
					out[position-1].Cut = true
					return nil
				}
				out[position-1].Rows = append(out[position-1].Rows, r)
				sizes[position-1] += len(r.Value)
				return nil
			})
			return err
		},
	}, pgdb.Step{
		SQL: db.SQL(validClaimsSQL), Args: []any{parents, seqs, workers}, // last, so a valid claim means no result is gone
		Rows: func(rows pgx.Rows) error {
			var position int
			_, err := pgx.ForEachRow(rows, []any{&position}, func() error {
				out[position-1].Held = true
				return nil
			})
			return err
		},
	})
	if err != nil {
		return nil, fmt.Errorf("read results of %d jobs, the first with id %d: %w", n, queries[0].Parent.ID, err)
	}
	return out, nil
}

// DeadChild is a child in the dead-letter queue, as listed for its parent's finalizer.
type DeadChild struct {
	ID     tree.ID     `db:"id"`
	Kind   string      `db:"kind"`
	Key    string      `db:"child_key"` // "": none
	Reason tree.Reason `db:"reason"`
	Error  string      `db:"error"`
}

// deadChildrenSQL scans dead_jobs_tree from the given position, without locks. Ordering by the parent too rules out
// other indexes.
const deadChildrenSQL = `SELECT id, kind, coalesce(child_key, '') AS child_key, reason, coalesce(error, '') AS error
	FROM {s}.dead_jobs
	WHERE root_id = $1::bigint AND (parent_id, id) > ($2::bigint, $3::bigint) AND parent_id <= $2::bigint
		AND ($5::integer = 0 OR coalesce(parent_round, 1) = $5::integer)
	ORDER BY parent_id, id LIMIT $4::integer`

// DeadChildren reads a page of a parent's dead children, ordered by id and starting above after.
func DeadChildren(ctx context.Context, db *pgdb.DB, root, parent, after tree.ID, limit int) ([]DeadChild, error) {
	page, err := pgdb.QueryStructs[DeadChild](ctx, db, deadChildrenSQL, int64(root), int64(parent), int64(after), int32(limit), int32(0))
	if err != nil {
		return nil, fmt.Errorf("read dead children of job %d: %w", parent, err)
	}
	return page, nil
}

// DeadChildrenForClaim is [DeadChildren] for a claim's handler, limited to one round unless round is 0. It checks the
// claim afterwards, in the same round trip. If valid is false, dead children may have been restored.
func DeadChildrenForClaim(
	ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, root tree.ID, round int, after tree.ID, limit int,
) (page []DeadChild, valid bool, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts}, pgdb.Step{
		SQL: db.SQL(deadChildrenSQL), Args: []any{int64(root), int64(f.ID), int64(after), int32(limit), int32(round)},
		Rows: pgdb.ScanRows(&page, pgx.RowToStructByName[DeadChild]),
	}, pgdb.Step{
		SQL: db.SQL(validClaimsSQL), Args: []any{[]int64{int64(f.ID)}, []int64{f.Seq}, []int64{int64(worker)}},
		Rows: pgdb.ScanFound(&valid),
	})
	if err != nil {
		return nil, false, fmt.Errorf("read dead children of job %d: %w", f.ID, err)
	}
	return page, valid, nil
}
