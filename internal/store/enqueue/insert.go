package enqueue

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Inserted is the result for one spec of a plan.
type Inserted struct {
	ID        tree.ID
	Duplicate bool // a live job held its dedup key: ID is that job's, and nothing was inserted for the spec
	Closing   bool // the holder is being cancelled or stopped, and frees the key when it ends
	Stalled   bool // the holder waits in a stalled tree until the tree's dead letters are retried or deleted
	Replaced  bool // the spec replaced the holder's definition (tree.Replace)
	Skipped   bool // omitted from its tree (tree.Skip): job ID holds its key, or ID is 0 and an ancestor was skipped
}

// bulk is the size from which a plan without dedup keys is streamed with COPY.
const bulk = 400

// Insert writes a plan in one transaction (docs/internals/settle.md, Inserts). If a live job holds the dedup key of
// a single job, nothing is inserted and the result has the live job's id; a tree with such a node is refused
// with [*DuplicateError]. For both the spec's [tree.DuplicatePolicy] may say otherwise. Locks: only the new
// rows and their unique keys, in ascending order of key.
func Insert(ctx context.Context, db *pgdb.DB, plan *tree.Plan) ([]Inserted, error) {
	if len(plan.Specs) == 0 {
		return nil, nil
	}
	if len(plan.Specs) >= bulk && !hasDedup(plan) {
		return insertBulk(ctx, db, plan)
	}
	if !hasDedup(plan) && !fitsOneChunk(plan) {
		var out []Inserted
		err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) (err error) {
			out, err = insertChunks(ctx, db, pgdb.PgxTx(tx), plan, nil)
			return err
		})
		if err != nil {
			return nil, wrapInsert(db, err)
		}
		return out, nil
	}
	if !hasDedup(plan) {
		// A single statement is its own transaction and takes one round trip. The isolation level does not matter for
		// rows that no other session knows of yet.
		var out []Inserted
		err := db.Retry(ctx, pgdb.RetryLockTimeouts, func() (err error) {
			if db.PoolSendsText() && len(plan.Specs) > 1 { // arrays may have NULL elements, which depend on array_nulls
				out, err = insertAtOnce(ctx, db, db.Autocommit(), plan)
				return err
			}
			return db.WithConn(ctx, pgdb.TxOptions{Retry: pgdb.NoRetry}, func(conn *pgx.Conn) (err error) {
				out, err = insertAtOnce(ctx, db, pgdb.OnConn(conn), plan)
				return err
			})
		})
		return out, wrapInsert(db, err)
	}
	if len(plan.Specs) == 1 && plan.Specs[0].OnDuplicate != tree.Replace {
		if out, err := insertAlone(ctx, db, plan); !errors.Is(err, errKeyFreed) {
			return out, wrapInsert(db, err)
		}
	}
	return insertKeyed(ctx, db, plan, func(f func(pgdb.Tx) error) error {
		return db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error { return f(pgdb.PgxTx(tx)) })
	})
}

// InsertTx is [Insert] in the caller's transaction. Workers see the jobs after its commit. After a
// [*DuplicateError] the transaction can still be used.
func InsertTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) (out []Inserted, err error) {
	if len(plan.Specs) == 0 {
		return nil, nil
	}
	err = inCallersSession(ctx, db, tx, plan, func(tx pgdb.Tx, plan *tree.Plan) (err error) {
		out, err = insertTx(ctx, db, tx, plan)
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func insertTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan) ([]Inserted, error) {
	if hasDedup(plan) {
		out, err := insertKeyed(ctx, db, plan, func(f func(pgdb.Tx) error) error { return pgdb.WithSavepoint(ctx, tx, f) })
		return out, snapshotTooOld(err)
	}
	var out []Inserted
	var err error
	if fitsOneChunk(plan) {
		out, err = insertAtOnce(ctx, db, tx, plan)
	} else {
		// If one of several statements fails, undo the others, since the caller may still commit.
		err = pgdb.WithSavepoint(ctx, tx, func(tx pgdb.Tx) (err error) {
			out, err = insertChunks(ctx, db, tx, plan, nil)
			return err
		})
	}
	if err != nil {
		return nil, wrapInsert(db, err)
	}
	return out, nil
}

func wrapInsert(db *pgdb.DB, err error) error {
	var dup *DuplicateError
	if err == nil || errors.As(err, &dup) {
		return err
	}
	return fmt.Errorf("insert jobs: %w", db.ExplainMissing(err))
}

// insertText builds an INSERT from arrays with one element per spec. The expressions for id, parent and root depend on
// whether ids are allocated in the statement or known beforehand. Durations count from the start of the statement,
// because the caller's transaction may be much older.
func insertText(with, id, parent, root, from, order string) string {
	return with + `
	INSERT INTO {s}.jobs (id, parent_id, root_id, state, run_at, pending, round, kind, args, queue, priority,
		max_attempts, timeout_ms, max_age_ms, backoff_base_ms, backoff_cap_ms, backoff_factor, backoff_jitter,
		dedup_key, child_key, tags, meta, keep_ms, on_dead, on_lost, parent_round,
		tolerate_count, tolerate_ratio, group_key, limit_key, deadline_at, seal_by, sealed, held, hold_below)
	SELECT ` + id + `, ` + parent + `, ` + root + `,
		CASE WHEN n.children > 0 OR n.seal_ms IS NOT NULL THEN 'waiting'
			WHEN coalesce(n.delay_ms, 0) > 0 OR n.due_at > now() THEN 'scheduled' ELSE 'ready' END,
		greatest(n.due_at, statement_timestamp() + n.delay_ms * interval '1 millisecond', now()),
		n.children, CASE WHEN n.finalizes THEN 1 ELSE 0 END, n.kind, n.args::json, n.queue, n.priority,
		n.max_attempts, n.timeout_ms, n.max_age_ms, n.backoff_base_ms, n.backoff_cap_ms, n.backoff_factor,
		n.backoff_jitter, n.dedup_key, n.child_key, n.tags::text[], n.meta::json, n.keep_ms, n.on_dead, n.on_lost,
		n.parent_round, n.tolerate_count, n.tolerate_ratio, n.group_key, n.limit_key,
		statement_timestamp() + n.deadline_ms * interval '1 millisecond', statement_timestamp() + n.seal_ms * interval '1 millisecond',
		n.seal_ms IS NULL, $33::boolean, $33::boolean
	FROM ` + from + specRows + order
}

// drawingText is insertText for ids allocated in the statement: id, parent and root are 1-based indexes into the plan.
// The ids are subscripted as an array rather than joined, so that no query plan can be quadratic.
func drawingText(answer string) string {
	return insertText(`WITH drawn AS MATERIALIZED (
		SELECT array(SELECT nextval({seq}) FROM generate_series(1, $34::integer)) AS ids
	), made AS (`, `d.ids[n.id]`, `d.ids[n.parent]`, `d.ids[n.root]`, `drawn d CROSS JOIN `, answer)
}

// insertOnceSQL allocates ids, inserts the jobs and returns the ids.
var insertOnceSQL = drawingText(` RETURNING 1) SELECT d.ids FROM drawn d`)

// insertAloneSQL returns no id if the job's dedup key is held (jobs_dedup). It sets the keepalives itself, because the
// key stays locked until the client's last message, which a broken network may never deliver.
var insertAloneSQL = drawingText(` ON CONFLICT (dedup_key) WHERE dedup_key IS NOT NULL DO NOTHING RETURNING id)
	SELECT array(SELECT id FROM made) FROM (SELECT ` + pgdb.Keepalives + `) AS settings`)

// insertKnownSQL inserts jobs with preallocated ids. It has no RETURNING, which would need the SELECT privilege.
var insertKnownSQL = insertText(``, `n.id`, `n.parent`, `n.root`, ``, ``)

const drawSQL = `SELECT array(SELECT nextval({seq}) FROM generate_series(1, $1::integer))`

func insertAtOnce(ctx context.Context, db *pgdb.DB, q pgdb.Tx, plan *tree.Plan) ([]Inserted, error) {
	var ids []int64
	var err error
	if len(plan.Specs) < bulk && isPlain(plan) {
		err = pgdb.QueryTx(ctx, q, db.SQL(insertPlainSQL), plainArgs(plan), pgdb.ScanIDArray(&ids))
	} else {
		err = pgdb.QueryTx(ctx, q, db.SQL(insertOnceSQL),
			append(specArgs(plan, places(plan), nil, nil), int32(len(plan.Specs))), pgdb.ScanIDArray(&ids))
	}
	if err != nil {
		return nil, err
	}
	return fresh(ids), nil
}

func draw(ctx context.Context, db *pgdb.DB, q pgdb.Tx, n int) ([]int64, error) {
	var ids []int64
	err := pgdb.QueryTx(ctx, q, db.SQL(drawSQL), []any{int32(n)}, pgdb.ScanIDArray(&ids))
	return ids, err
}

func insertChunks(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, on *graft) ([]Inserted, error) {
	ids, err := draw(ctx, db, tx, len(plan.Specs))
	if err != nil {
		return nil, err
	}
	for part := range chunks(plan, places(plan)) {
		if err := pgdb.QueryTx(ctx, tx, db.SQL(insertKnownSQL), specArgs(plan, part, ids, on), pgdb.DiscardRows); err != nil {
			return nil, err
		}
	}
	return fresh(ids), nil
}

func fresh(ids []int64) []Inserted {
	out := make([]Inserted, len(ids))
	for i, id := range ids {
		out[i].ID = tree.ID(id)
	}
	return out
}
