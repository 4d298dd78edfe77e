package claim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

const (
	// treesPerUnpark bounds the trees that one transaction unparks under the claim lock.
	treesPerUnpark = 100
	// maxLimitPasses bounds the passes over a tree that gets its first limit, for jobs that were locked or added meanwhile.
	maxLimitPasses = 20
)

// ErrTreeEnded means that the root of a tree is neither live nor a dead letter.
var ErrTreeEnded = errors.New("its root is neither live nor a dead letter")

// joinLimit is the SET list that makes row j part of a tree with the limit $2. The jobs that a tree has when it gets its
// first limit count as its top level.
const joinLimit = `tree_limit = $2::integer, tree_level = coalesce(j.tree_level, 0), parked = false,
	limit_key = coalesce(j.limit_key, '` + jobsql.TreeOnlyKey + `')`

// LimitTree sets how many jobs of a tree may run at once, effective from the next claim; 0 removes the limit. It reports
// whether the limit changed. Repeating a call that failed finishes it.
//
// Locks: the root; in chunks, the jobs and dead letters that the limit does not cover yet, SKIP LOCKED; as a claim.
func LimitTree(ctx context.Context, db *pgdb.DB, root tree.ID, maxRunning int, by storetype.By) (changed bool, err error) {
	if maxRunning < 0 || maxRunning > tree.MaxRunningLimit {
		return false, fmt.Errorf("coppice: max running %d is outside 0 to %d", maxRunning, tree.MaxRunningLimit)
	}
	if err := by.Check(); err != nil {
		return false, err
	}
	var queues []string
	changed, err = limitRoot(ctx, db, root, maxRunning, by, &queues)
	if err == nil && maxRunning > 0 {
		err = limitMembers(ctx, db, root, maxRunning, &queues)
	}
	var woken []string
	if err == nil {
		woken, err = unparkTrees(ctx, db, []int64{int64(root)})
	}
	if woken = pgdb.Union(woken, queues); len(woken) > 0 {
		_ = notify.Wake(ctx, db, woken) // if this fails, the next poll finds the jobs
	}
	if err != nil {
		return changed, fmt.Errorf("limit tree %d: %w", root, err)
	}
	if changed && maxRunning > 0 {
		outwaitAdmissions(ctx, db, treeExceededSQL, int64(root), int32(maxRunning))
	}
	return changed, nil
}

// limitRoot changes the limit in the root's row (jobs_pkey, dead_jobs_pkey), and writes the audit row.
func limitRoot(ctx context.Context, db *pgdb.DB, root tree.ID, maxRunning int, by storetype.By, queues *[]string) (changed bool, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{LockWait: pgdb.InteractiveWait}, func(tx pgx.Tx) error {
		for _, table := range []string{"jobs", "dead_jobs", "jobs"} { // it may be restored meanwhile
			var before int
			var queue string
			err := tx.QueryRow(ctx, db.SQL(`SELECT coalesce(tree_limit, 0), queue FROM {s}.`+table+`
				WHERE id = $1::bigint AND parent_id IS NULL FOR UPDATE`), int64(root)).Scan(&before, &queue)
			if errors.Is(err, pgx.ErrNoRows) {
				continue
			}
			if changed = err == nil && before != maxRunning; !changed {
				return err
			}
			*queues = []string{queue}
			_, err = tx.Exec(ctx, db.SQL(`WITH limited AS (UPDATE {s}.`+table+` j SET `+joinLimit+` WHERE j.id = $1::bigint)
				INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
				VALUES ($1::bigint, $1::bigint, 'tree_limit', $3::text, $4::text, $5::text,
					json_build_object('before', nullif($6::integer, 0), 'after', nullif($2::integer, 0)))`),
				int64(root), int32(maxRunning), queue, by.Actor, pgdb.OrNull(by.Reason), int32(before))
			return err
		}
		return ErrTreeEnded
	})
	return changed && err == nil, err
}

// limitMembers extends a root's limit to the jobs and dead letters of its tree (jobs_tree, dead_jobs_tree). Once one
// snapshot has none without it, all later ones inherit it.
func limitMembers(ctx context.Context, db *pgdb.DB, root tree.ID, maxRunning int, queues *[]string) error {
	const uncovered = ` WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND tree_limit IS NULL`
	update := func(table string) string {
		return `UPDATE {s}.` + table + ` j SET ` + joinLimit + ` FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT l.id FROM {s}.` + table + ` l WHERE l.id = u.id AND l.tree_limit IS NULL FOR UPDATE SKIP LOCKED) l
			WHERE j.id = ANY (ARRAY[l.id])`
	}
	for pass := range maxLimitPasses {
		ids, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int64],
			`SELECT id FROM {s}.jobs`+uncovered+` UNION ALL SELECT id FROM {s}.dead_jobs`+uncovered, int64(root))
		if err != nil || len(ids) == 0 {
			return err
		}
		for chunk := range slices.Chunk(ids, jobsql.UpdateChunk) {
			changed, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[string],
				`WITH live AS (`+update("jobs")+` RETURNING j.queue), dead AS (`+update("dead_jobs")+`) SELECT DISTINCT queue FROM live`,
				chunk, int32(maxRunning))
			if err != nil {
				return err
			}
			*queues = pgdb.Union(*queues, changed)
		}
		if pass > 0 {
			if err := pgdb.WaitToRetry(ctx, pass); err != nil {
				return err
			}
		}
	}
	return errors.New("some jobs stayed locked, and the limit does not cover them yet; set it again")
}

// unparkTrees unparks the next jobs of limited trees, and returns their queues. Locks: as a claim.
func unparkTrees(ctx context.Context, db *pgdb.DB, roots []int64) (woken []string, err error) {
	unparked := newUnparkedQueues()
	for chunk := range slices.Chunk(roots, treesPerUnpark) {
		err = db.Batch(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, claimLockStep(db),
			pgdb.Step{SQL: db.SQL(unparkTreesSQL), Args: []any{chunk}, Rows: unparked.scan})
		if err != nil {
			break
		}
	}
	return slices.Sorted(maps.Keys(unparked.woken)), err
}

// unparkAllTrees is unparkTrees for all limited trees that have ready jobs.
func unparkAllTrees(ctx context.Context, db *pgdb.DB) (woken []string, err error) {
	roots, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int64], contendedTreesSQL)
	if err != nil {
		return nil, err
	}
	return unparkTrees(ctx, db, roots)
}
