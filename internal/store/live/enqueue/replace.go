package enqueue

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// replaceable matches live jobs that may be replaced: they are not running or terminating, and have never been parents.
const replaceable = `((state IN ('ready', 'scheduled') AND round = 0 OR ` + jobsql.BlockedLeaf + `) AND closing IS NULL) IS TRUE`

// replaceableSQL finds the replaceable holders of the keys $1, using jobs_dedup. It takes no locks.
const replaceableSQL = `SELECT id FROM {s}.jobs WHERE dedup_key = ANY ($1::text[]) AND ` + replaceable

// lockReplacedSQL locks the replaceable holders of the keys $1, and the jobs $2, by ascending id (jobs_pkey). It returns
// whether each was still replaceable once locked. It runs before the insert takes any key, because a fan-out also locks
// its job first and then takes keys. Other holders are not locked, so that no settle waits for a caller's transaction.
// OFFSET 0 forces the sort to follow the lookup; otherwise the planner could scan all jobs in id order.
//
// It also locks the parent of each blocked job. The settle of a dependency has to wait for the replacement in any case. If it
// finds its parent locked, the worker sets that outcome aside and writes its others.
const lockReplacedSQL = `WITH RECURSIVE wanted AS (
	SELECT id, false AS is_parent FROM (` + replaceableSQL + ` UNION ALL SELECT unnest($2::bigint[]) OFFSET 0) h
	UNION
	SELECT j.parent_id, true FROM wanted w
	CROSS JOIN LATERAL (SELECT parent_id, blocked_on FROM {s}.jobs WHERE id = w.id OFFSET 0) j WHERE ` + jobsql.Blocked + `
)
SELECT u.id, l.id IS NOT NULL FROM (SELECT * FROM wanted ORDER BY id) u
LEFT JOIN LATERAL (SELECT id FROM {s}.jobs j WHERE j.id = u.id AND (u.is_parent OR ` + replaceable + `) FOR UPDATE) l ON true`

// lockReplaced locks the jobs that the plan may replace and returns their ids. A job that starts running during the
// lock wait is locked anyway. lockReplaced then returns errKeyFreed to force a rollback, so that the job's settle does
// not wait for the caller's commit. With isRetry it accepts that wait, because among thousands of jobs being processed
// some start during every try.
func lockReplaced(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, plan *tree.Plan, isRetry bool) (map[int64]bool, error) {
	var keys []string
	for i := range plan.Specs {
		if plan.Specs[i].OnDuplicate == tree.Replace && plan.Specs[i].DedupKey != "" {
			keys = append(keys, plan.Specs[i].DedupKey)
		}
	}
	locked := map[int64]bool{}
	if len(keys) == 0 {
		return locked, nil
	}
	// One statement must take all the locks, for their order. Keys that do not fit in it are looked up beforehand.
	found := map[int64]bool{}
	for ; len(keys) > chunkRows; keys = keys[chunkRows:] {
		if err := pgdb.QueryTx(ctx, tx, db.SQL(replaceableSQL), []any{keys[:chunkRows]}, readSet(found)); err != nil {
			return nil, err
		}
	}
	args := []any{keys, slices.Collect(maps.Keys(found))}
	var id int64
	var ok, changed bool
	err := pgdb.QueryTx(ctx, tx, db.SQL(lockReplacedSQL), args, pgdb.ScanEach([]any{&id, &ok}, func() {
		locked[id], changed = ok || locked[id], changed || !ok
	}))
	if err == nil && changed && !isRetry {
		err = errKeyFreed
	}
	return locked, err
}

// replaceSQL overwrites the already locked holders of dedup keys with new specs, using jobs_pkey, and resets their
// attempts and progress. It writes unpark requests for their former groups and limits in their new queue, which is the
// one that gets woken. The parameters are those of insertText, with the holders' ids.
var replaceSQL = sync.OnceValue(func() string {
	return `WITH held AS MATERIALIZED (
	SELECT j.id, u.queue, j.group_key, j.limit_key, j.root_id, j.tree_limit
	FROM unnest(` + arrayParam("id") + `, ` + arrayParam("queue") + `) AS u(id, queue)
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = u.id LIMIT 1) j
), replaced AS (
	UPDATE {s}.jobs j SET
		` + sqlList(assignment) + `,
		claim_seq = j.claim_seq + 1, attempt = 0, lost = 0, snoozes = 0, restores = 0, age_from = statement_timestamp(), parked = false,
		progress = NULL, checkpoint = NULL, steps = NULL, circuit = NULL
	FROM ` + unnested() + `
	WHERE j.id = ANY (ARRAY[n.id])
	RETURNING j.id
), unpark AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM held WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
)
SELECT id FROM replaced`
})

func assignment(c column) string {
	if c.replace == "" {
		return ""
	}
	return c.name + " = " + c.replace
}

// childLimitKey is the limit key of a replaced child j, whose tree may or may not have a limit.
const childLimitKey = `CASE WHEN j.tree_limit IS NULL THEN nullif(n.limit_key, '` + jobsql.TreeOnlyKey + `')
			ELSE coalesce(n.limit_key, '` + jobsql.TreeOnlyKey + `') END`

// childMeta returns the metadata of a replaced child j. A blocked one also keeps its policy for missing dependencies.
func childMeta() string {
	kept := []string{tree.MetaSubject, tree.MetaOrigin, tree.MetaShare, reserved.After}
	return `CASE WHEN j.sealed THEN ` + jobsql.MetaKeeping(kept...) + ` ELSE ` + jobsql.MetaKeeping(append(kept, reserved.OnMissing)...) + ` END`
}

// replaceJobs overwrites key holders with specs of a plan, given the index of a spec for each holder's id. The holders must
// be replaceable, and either locked or created by this insert.
func replaceJobs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, in *insertion, by map[tree.ID]int) error {
	ids := pgdb.Column(in.out, func(r Inserted) int64 { return int64(r.ID) })
	jobs := pgdb.Column(slices.Sorted(maps.Keys(by)), func(id tree.ID) newJob { return *(&newJob{plan: in.plan, ids: ids}).moveTo(by[id]) })
	var id tree.ID
	return queueChunks(ctx, tx, db.SQL(replaceSQL()), jobs, pgdb.ScanEach([]any{(*int64)(&id)}, func() { in.out[by[id]].Replaced = true }))
}
