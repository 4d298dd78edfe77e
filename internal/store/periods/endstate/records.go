package endstate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// link is a tree's place among reruns and failure jobs.
type link struct {
	root, original tree.ID
	work           tree.ID // trees that share results have the same value
	period         periodLink

	// These are set for a failure job.
	failedTree, failedOriginal tree.ID
	undoes                     bool
}

// HasStates returns the condition that the tree with the given id may be in a state. It uses the primary keys, and skips the lookup
// in a table that is empty.
func HasStates(root string) string {
	in := func(table, key string) string {
		return `CASE WHEN (SELECT true FROM {s}.` + table + ` ORDER BY ` + key + ` DESC LIMIT 1)
			THEN (SELECT true FROM {s}.` + table + ` WHERE ` + key + ` = ` + root + `) END`
	}
	return `coalesce(` + in("failures", "root_id") + `, ` + in("failure_jobs", "job_id") + `, ` + in("reruns", "root_id") + `,
		` + in("period_runs", "root_id") + `, false)`
}

// linksSQL uses the primary keys, without locks. A bulk retry asks about thousands of trees at once, and usually none has a link.
// The statement therefore looks up no tree unless one of the tables has a row between the lowest id, $2, and the highest, $3.
var linksSQL = `SELECT u.root, coalesce(r.original_id, u.root), coalesce(r.work_id, u.root),
		coalesce(j.root_id, 0), coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = j.root_id), j.root_id, 0), j.undoes IS TRUE,
		p.others, coalesce(p.superseded_by, 0), coalesce(p.given_up, ''),
		(SELECT true FROM {s}.period_runs WHERE root_id = u.root) IS TRUE,
		(num_nonnulls(r.root_id, j.job_id, p.others, p.given_up) > 0 OR (SELECT true FROM {s}.failures WHERE root_id = u.root)) IS TRUE
	FROM (SELECT root FROM unnest($1::bigint[]) AS u(root) WHERE ` + HasStates("u.root") + ` AND $3::bigint >= least(
		(SELECT root_id FROM {s}.failures WHERE root_id >= $2::bigint ORDER BY 1 LIMIT 1),
		(SELECT job_id FROM {s}.failure_jobs WHERE job_id >= $2::bigint ORDER BY 1 LIMIT 1),
		(SELECT root_id FROM {s}.period_runs WHERE root_id >= $2::bigint ORDER BY 1 LIMIT 1),
		(SELECT root_id FROM {s}.reruns WHERE root_id >= $2::bigint ORDER BY 1 LIMIT 1)) OFFSET 0) u
	LEFT JOIN LATERAL (SELECT * FROM {s}.reruns WHERE root_id = u.root OFFSET 0) r ON true
	LEFT JOIN LATERAL (SELECT * FROM {s}.failure_jobs WHERE job_id = u.root OFFSET 0) j ON true
	LEFT JOIN LATERAL ` + PeriodOf("u.root") + ` p ON true`

// readLinks also returns the trees that are runs of schedules.
func readLinks(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (links []link, scheduled []int64, err error) {
	if len(roots) == 0 {
		return nil, nil, nil
	}
	var l link
	var isScheduled, isLinked bool
	targets := []any{
		&l.root, &l.original, &l.work, &l.failedTree, &l.failedOriginal, &l.undoes, &l.period.others, &l.period.supersededBy, &l.period.givenUp,
		&isScheduled, &isLinked,
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(linksSQL), []any{roots, slices.Min(roots), slices.Max(roots)}, pgdb.ScanEach(targets, func() {
		if isLinked {
			links = append(links, l)
		}
		if isScheduled {
			scheduled = append(scheduled, int64(l.root))
		}
	}))
	return links, scheduled, err
}

// run is an original tree or one of its reruns.
type run struct {
	root, work            tree.ID
	live, active, hasUndo bool
	reverted              bool // see period.Reverted

	// These describe its latest failure.
	failed                        bool // it has not recovered since
	job                           tree.ID
	undoes, jobDead, jobCompleted bool

	jobOriginal tree.ID // job, or the failure job that it is a rerun of
	repairedBy  tree.ID // the run that has completed since; 0: none
	cancelled   bool    // the failure is a cancellation
	resumed     bool    // a retry or an operator's result has ended the failure, and left no branch stalled

	// These are examples among all of its failure jobs, or 0.
	liveUndo, activeJob, retriedJob tree.ID
}

// hasJob is true if a live job of a tree meets a condition. It uses jobs_pkey and jobs_tree.
func hasJob(root, condition string) string {
	return `coalesce((SELECT true FROM {s}.jobs WHERE id = ` + root + ` AND ` + condition + `),
		(SELECT true FROM {s}.jobs WHERE root_id = ` + root + ` AND parent_id IS NOT NULL AND ` + condition + ` LIMIT 1), false)`
}

func isLive(root string) string { return hasJob(root, "true") }

func hasStall(root string) string { return hasJob(root, "num_nulls(stalled_at) = 0") }

// isActive is true of a live tree, unless it is stalled and all of its jobs are waiting.
func isActive(root string) string {
	return `(` + hasJob(root, "state || '' <> 'waiting'") + ` OR ` + isLive(root) + ` AND NOT ` + hasStall(root) + `)`
}

// isStored is true if anything is left of a tree that could run. It uses jobs_pkey, dead_jobs_tree, dismissed_jobs_tree and history_id.
func isStored(root string) string {
	return `coalesce((SELECT true FROM {s}.jobs WHERE id = ` + root + `), (SELECT true FROM {s}.dead_jobs WHERE root_id = ` + root + ` LIMIT 1),
		(SELECT true FROM {s}.dismissed_jobs WHERE root_id = ` + root + ` LIMIT 1),
		(SELECT true FROM {s}.history WHERE id = ` + root + ` LIMIT 1), false)`
}

// eachRun is the FROM clause for the runs r of the originals $1. It uses reruns_original.
const eachRun = ` FROM unnest($1::bigint[]) AS u(original) CROSS JOIN LATERAL (
	SELECT u.original AS root, u.original AS work UNION SELECT root_id, work_id FROM {s}.reruns WHERE original_id = u.original) r `

// runsSQL also uses the primary keys, history_id, failure_jobs_tree and audit_tree, without locks. A failure from before
// the column repaired_by existed has only the history to show that its tree completed.
// A tree that goes on without an optional step has not recovered from its death.
var runsSQL = `SELECT u.original, r.root, r.work, ` + isLive("r.root") + `, ` + isActive("r.root") + `,
		(SELECT ` + jobsql.HasUndoJob + ` FROM (SELECT meta FROM {s}.jobs WHERE id = r.root UNION ALL SELECT meta FROM {s}.dead_jobs WHERE id = r.root
			UNION ALL SELECT meta FROM {s}.history WHERE id = r.root LIMIT 1) m) IS TRUE,
		(NOT f.retried AND f.recovery IS NULL) IS TRUE, coalesce(f.job_id, 0), f.undoes IS TRUE,
		(SELECT true FROM {s}.dead_jobs WHERE id = f.job_id) IS TRUE, (SELECT completed FROM {s}.failure_jobs WHERE job_id = f.job_id) IS TRUE,
		coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = f.job_id), f.job_id, 0),
		coalesce(nullif(coalesce(f.repaired_by, (SELECT id FROM {s}.history WHERE id = f.root_id AND state = 'completed' LIMIT 1)), o.unrepaired), 0),
		CASE WHEN f.retried OR f.recovery = 'completed' THEN o.unrepaired IS NULL AND NOT ` + hasStall("r.root") + ` ELSE false END,
		(f.reason = 'cancelled') IS TRUE,
		coalesce(j.live_undo, 0), coalesce(j.active, 0), coalesce(j.retried, 0),
		(SELECT ` + period.Reverted + ` FROM (SELECT * FROM {s}.period_runs WHERE root_id = r.root) r) IS TRUE` + eachRun + `
	LEFT JOIN LATERAL (SELECT * FROM {s}.failures WHERE root_id = r.root OFFSET 0) f ON true
	LEFT JOIN LATERAL (SELECT f.root_id AS unrepaired WHERE ` + jobsql.HasDeadOptionalStep("f.root_id") + ` OFFSET 0) o ON true
	CROSS JOIN LATERAL (
		SELECT max(job_id) FILTER (WHERE undoes) AS live_undo, max(job_id) FILTER (WHERE NOT undoes AND NOT retried) AS active,
			max(job_id) FILTER (WHERE NOT undoes AND retried) AS retried
		FROM (SELECT job_id, undoes, (SELECT true FROM {s}.audit WHERE root_id = j.job_id AND action IN ('restore', 'rerun') LIMIT 1) IS TRUE AS retried
			FROM {s}.failure_jobs j
			WHERE root_id = r.root AND CASE WHEN undoes THEN ` + isLive("j.job_id") + ` ELSE ` + isActive("j.job_id") + ` END OFFSET 0) j) j
	ORDER BY r.root`

// These lock the rows of the originals $1, which are ascending, and those of the failure jobs of their runs.
const (
	lockRerunsSQL = `SELECT true FROM unnest($1::bigint[]) AS u(original)
		CROSS JOIN LATERAL (SELECT FROM {s}.reruns WHERE root_id = u.original FOR UPDATE) l`
	lockFailureJobsSQL = `SELECT true FROM (SELECT r.root` + eachRun + `ORDER BY 1) r
		CROSS JOIN LATERAL (SELECT FROM {s}.failure_jobs WHERE root_id = r.root ORDER BY job_id FOR UPDATE) l`
)

// readRuns returns the runs of the originals that the links name, by original and in ascending order.
func readRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, links []link, lock bool) (map[tree.ID][]run, error) {
	var originals []int64
	for _, l := range links {
		originals = append(originals, int64(l.original), int64(cmp.Or(l.failedOriginal, l.original)))
	}
	args := []any{pgdb.SortedUnique(originals)}
	if lock {
		err := pgdb.ExecSteps(ctx, tx, []pgdb.Step{{SQL: db.SQL(lockRerunsSQL), Args: args}, {SQL: db.SQL(lockFailureJobsSQL), Args: args}})
		if err != nil {
			return nil, err
		}
	}
	runs := map[tree.ID][]run{}
	var original tree.ID
	var r run
	targets := []any{
		&original, &r.root, &r.work, &r.live, &r.active, &r.hasUndo, &r.failed, &r.job, &r.undoes, &r.jobDead, &r.jobCompleted,
		&r.jobOriginal, &r.repairedBy, &r.resumed, &r.cancelled, &r.liveUndo, &r.activeJob, &r.retriedJob, &r.reverted,
	}
	return runs, pgdb.QueryTx(ctx, tx, db.SQL(runsSQL), args, pgdb.ScanEach(targets, func() { runs[original] = append(runs[original], r) }))
}

// restoredSQL also uses audit_tree and audit_shared_restores, without locks.
var restoredSQL = sync.OnceValue(func() string {
	return `SELECT u.original, r.root` + eachRun + `WHERE (SELECT true
	FROM (SELECT * FROM {s}.audit WHERE root_id = r.root UNION ALL ` + jobsql.SharedRestoresOf("r.root") + `) a
	WHERE CASE WHEN action = 'restore' THEN detail ->> 'bulk' = $2::bigint::text END LIMIT 1)`
})

// RestoredBy returns a run that a bulk operation has restored, for each of the originals that has one.
func RestoredBy(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64, originals []tree.ID) (map[tree.ID]tree.ID, error) {
	found := map[tree.ID]tree.ID{}
	var original, root tree.ID
	return found, pgdb.QueryTx(ctx, tx, db.SQL(restoredSQL()), []any{pgdb.Bigints(originals), bulk},
		pgdb.ScanEach([]any{&original, &root}, func() { found[original] = root }))
}

// Replacement says that a new tree repeats the work of an old one.
type Replacement struct {
	Old, New         tree.ID
	Queue            string  // of the root
	From             tree.ID // the job of the old tree from which the new one starts; 0: the root
	Repeated, Reused int     // jobs
	UndoReused       bool    // the new tree starts its undo job, even if it reuses work
	Allow            tree.Allow
}

// supersedeSQL audits the rerun of tree $1 from job $3 as tree $2, for both trees, and records it in the table reruns. It locks the row
// of the original there. A rerun from the root does all the work again, whatever it copies.
const supersedeSQL = `WITH audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root, job, 'rerun', $4::text, $5::text, $6::text,
			json_strip_nulls(json_build_object(link, other, 'jobs', $7::integer, 'reused', $8::integer, 'undo_reused', nullif($9::boolean, false),
				'allow', string_to_array(nullif($10::text, ''), ', ')))
		FROM (VALUES ($1::bigint, $3::bigint, 'to', $2::bigint), ($2::bigint, $2::bigint, 'from', $1::bigint)) AS r(root, job, link, other)
	)
	SELECT {s}.link_rerun({name}, $1::bigint, $2::bigint, $3::bigint <> $1::bigint AND $8::integer > 0, $9::boolean)`

// Supersede records that a new tree takes the place of an old one, and of all its other runs.
func Supersede(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, r Replacement, by storetype.By) error {
	return db.ExecTx(ctx, tx, supersedeSQL, int64(r.Old), int64(r.New), int64(cmp.Or(r.From, r.Old)), r.Queue, by.Actor, pgdb.OrNull(by.Reason),
		int32(r.Repeated), int32(r.Reused), r.UndoReused, r.Allow.String())
}

// isNeeded is true if a tree or one of its failure jobs is stored.
func isNeeded(root string) string {
	return `(` + isStored(root) + ` OR (SELECT true FROM {s}.failure_jobs j WHERE j.root_id = ` + root + ` AND ` + isStored("j.job_id") + ` LIMIT 1) IS TRUE)`
}

// anyRunNeeded is true if isNeeded holds for a run o of the tree t that meets a condition.
func anyRunNeeded(condition string) string {
	return `(SELECT true FROM {s}.reruns own CROSS JOIN LATERAL (SELECT * FROM {s}.reruns WHERE original_id = own.original_id OFFSET 0) o
		WHERE own.root_id = t.root_id AND (` + condition + `) AND ` + isNeeded("o.root_id") + ` LIMIT 1) IS TRUE`
}

// purgeSQL locks the rows t of a table that are due (its index of due_at, SKIP LOCKED). It postpones those that are needed, and
// deletes the others. The statement that follows it can read them as due.
func purgeSQL(table, needed string) string {
	return `WITH due AS MATERIALIZED (
		SELECT root_id, ` + needed + ` AS needed FROM {s}.` + table + ` t WHERE due_at <= now() ORDER BY due_at LIMIT 10000 FOR UPDATE SKIP LOCKED
	), postponed AS (
		UPDATE {s}.` + table + ` t SET due_at = DEFAULT FROM due d WHERE t.root_id = ANY (ARRAY[d.root_id]) AND d.needed
	), deleted AS (
		DELETE FROM {s}.` + table + ` t USING due d WHERE t.root_id = ANY (ARRAY[d.root_id]) AND NOT d.needed
	) `
}

var (
	// An undo matters to the runs that existed when it began, and to those that share the work.
	purgeFailuresSQL = purgeSQL("failures", isNeeded("t.root_id")+` OR t.undoes AND NOT t.retried AND `+
		anyRunNeeded(`o.root_id < coalesce(t.job_id, t.root_id) OR o.work_id = own.work_id`)) +
		`DELETE FROM {s}.failure_jobs j USING due d WHERE j.root_id = ANY (ARRAY[d.root_id]) AND NOT d.needed`
	// The row of the original is the lock of all runs, and that of the latest supersedes the others.
	purgeRerunsSQL = purgeSQL("reruns", isStored("t.root_id")+` OR (SELECT true FROM {s}.failures WHERE root_id = t.root_id) IS TRUE
		OR t.root_id IN (t.original_id, (SELECT max(root_id) FROM {s}.reruns WHERE original_id = t.original_id)) AND `+anyRunNeeded("true")) +
		`SELECT`
	purgeOutcomesSQL = purgeSQL("rerun_outcomes", `coalesce((SELECT true FROM {s}.reruns WHERE root_id = t.root_id),
		(SELECT true FROM {s}.rerun_bulks WHERE id = t.bulk_id), false)`) + `SELECT`
)

// PurgeRecords deletes a batch of the records of failures and reruns on which no stored tree's state depends. It examines each
// record once a day.
func PurgeRecords(ctx context.Context, db *pgdb.DB) error {
	for _, text := range []string{purgeFailuresSQL, purgeRerunsSQL, purgeOutcomesSQL} {
		if err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgdb.Step{SQL: db.SQL(text)}); err != nil {
			return fmt.Errorf("purge the records of failures and reruns: %w", err)
		}
	}
	return nil
}
