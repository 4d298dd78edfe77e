package enqueue

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// insertText builds an INSERT from arrays with one element per spec. The expressions for id, parent and root depend on
// whether ids are allocated in the statement or known beforehand. Durations count from the start of the statement,
// because the caller's transaction may be much older.
func insertText(with, id, parent, root, from, order string) string {
	return with + `
	INSERT INTO {s}.jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority,
		max_attempts, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter,
		dedup_key, child_key, tags, meta, keep_ms, on_dead, on_lost, parent_round,
		tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, held, hold_below, tree_limit, tree_level)
	SELECT ` + id + `, ` + parent + `, ` + root + `,
		CASE WHEN n.children > 0 OR n.seal_ms IS NOT NULL THEN 'waiting'
			WHEN coalesce(n.delay_ms, 0) > 0 OR n.due_at > now() THEN 'scheduled' ELSE 'ready' END,
		greatest(n.due_at, statement_timestamp() + n.delay_ms * interval '1 millisecond', now()),
		n.children, CASE WHEN n.finalizes THEN 1 ELSE 0 END, n.kind, n.args::json, n.queue, n.priority,
		n.max_attempts, n.timeout_ms, n.max_age_ms, n.backoff_base_ms, n.backoff_cap_ms, n.backoff_factor,
		n.backoff_jitter, n.dedup_key, n.child_key, n.tags::text[], n.meta::json, n.keep_ms, n.on_dead, n.on_lost,
		n.parent_round, n.tolerate_count, n.tolerate_ratio, n.group_key, n.limit_key,
		statement_timestamp() + n.deadline_ms * interval '1 millisecond', statement_timestamp() + n.seal_ms * interval '1 millisecond',
		n.seal_ms IS NULL, $33::boolean, $33::boolean, n.tree_limit, n.tree_level
	FROM ` + from + specRows + order
}

// allocatingInsertText is insertText for ids allocated in the statement: id, parent and root are 1-based indexes into the plan.
// The ids are subscripted as an array rather than joined, so that no query plan can be quadratic. first is evaluated with
// them, before any row is inserted.
func allocatingInsertText(first, suffix string) string {
	return insertText(`WITH allocated AS MATERIALIZED (
		SELECT array(SELECT nextval({seq}) FROM generate_series(1, $36::integer)) AS ids`+first+`
	), inserted AS (`, `d.ids[n.id]`, `d.ids[n.parent]`, `d.ids[n.root]`, `allocated d CROSS JOIN `, suffix)
}

// insertAllocatingSQL allocates ids, inserts the jobs and returns the ids.
var insertAllocatingSQL = allocatingInsertText(``, ` RETURNING 1) SELECT d.ids FROM allocated d`)

// insertPreallocatedSQL inserts jobs with preallocated ids. It has no RETURNING, which would need the SELECT privilege.
var insertPreallocatedSQL = insertText(``, `n.id`, `n.parent`, `n.root`, ``, ``)

// allocateIDsSQL allocates $1 ids.
const allocateIDsSQL = `SELECT array(SELECT nextval({seq}) FROM generate_series(1, $1::integer))`

// insertOneStatement inserts a plan without dedup keys with one statement.
func insertOneStatement(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) ([]Inserted, error) {
	if len(plan.Specs) < minCopyRows && isPlain(plan) {
		ids, err := queryIDArray(ctx, db, tx, insertPlainSQL, plainArgs(plan)...)
		return newResults(ids), err
	}
	ids, err := queryIDArray(ctx, db, tx, insertAllocatingSQL, allocatingArgs(plan, indexes(plan))...)
	return newResults(ids), err
}

// insertChunks allocates ids, and then inserts a plan without dedup keys with one statement per chunk.
func insertChunks(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, link *parentLink) ([]Inserted, error) {
	ids, err := queryIDArray(ctx, db, tx, allocateIDsSQL, int32(len(plan.Specs)))
	if err != nil {
		return nil, err
	}
	for part := range chunks(plan, indexes(plan)) {
		if err := db.ExecTx(ctx, tx, insertPreallocatedSQL, specArgs(plan, part, ids, link)...); err != nil {
			return nil, err
		}
	}
	return newResults(ids), nil
}

// allocatingArgs returns the parameters of a statement built by allocatingInsertText, which inserts the specs in the given order.
func allocatingArgs(plan *tree.Plan, order []int) []any {
	ordinals := pgdb.Column(indexes(plan), func(i int) int64 { return int64(i + 1) })
	return append(specArgs(plan, order, ordinals, nil), int32(len(order)))
}

// queryIDArray runs a statement that returns one bigint[].
func queryIDArray(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, text string, args ...any) (ids []int64, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		if _, ok := row.(*sql.Rows); ok { // database/sql returns arrays as text
			return row.Scan(pgtype.NewMap().SQLScanner(&ids))
		}
		return row.Scan((*pgtype.FlatArray[int64])(&ids))
	}))
	return ids, err
}
