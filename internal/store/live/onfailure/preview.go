package onfailure

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// This file predicts what the SQL functions _stall_tree and _fail_tree would insert after an operation. Nothing in it takes locks.

// maxNamed is the number of jobs that a preview lists.
const maxNamed = 100

// Sum returns the total of two previews, either of which may be nil. It changes neither.
func Sum(a, b *tree.FailurePreview) *tree.FailurePreview {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	first := append(slices.Clip(a.First), b.First[:min(len(b.First), maxNamed-len(a.First))]...)
	return &tree.FailurePreview{Jobs: a.Jobs + b.Jobs, Undos: a.Undos + b.Undos, First: first}
}

func previewOf(f tree.PlannedFailure) *tree.FailurePreview {
	p := &tree.FailurePreview{Jobs: 1, First: []tree.PlannedFailure{f}}
	if f.Undoes {
		p.Undos = 1
	}
	return p
}

// preview names the root's failure job, or one of that job's descendants.
func (r root) preview(job *treedoc.Job) *tree.FailurePreview {
	return previewOf(tree.PlannedFailure{Tree: tree.ID(r.id), Kind: job.Kind, Queue: queueOf(job), Undoes: r.undoes()})
}

// predict names the failure jobs of those trees of the given jobs for which starts is true.
func predict(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64, starts func(root) bool) (p *tree.FailurePreview, err error) {
	err = eachRoot(ctx, db, tx, ids, func(r root) {
		if !r.closing && (!r.undoes() || !r.skipsUndo) && starts(r) {
			p = Sum(p, r.preview(r.job))
		}
	})
	return p, err
}

// DefinedFor is true if the tree with the given id has a live root with a failure job. It uses jobs_pkey.
func DefinedFor(rootID string) string {
	return `(SELECT ` + jobsql.HasFailureJob + ` FROM {s}.jobs WHERE id = ` + rootID + `)`
}

// cancelledWithSQL lists the live jobs that are cancelled if the jobs $1 leave their trees, as far as these have failure jobs. It
// uses the primary keys.
var cancelledWithSQL = sync.OnceValue(func() string {
	return `WITH leaving AS MATERIALIZED (
		SELECT j.* FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
			SELECT root_id, ` + jobsql.LeavingColumns + ` FROM {s}.jobs WHERE id = u.id
			UNION ALL SELECT root_id, ` + jobsql.LeavingColumns + ` FROM {s}.dead_jobs WHERE id = u.id LIMIT 1) j
		WHERE j.parent_id IS NOT NULL AND ` + DefinedFor("j.root_id") + `
	)
	SELECT id FROM (` + jobsql.FinalizersAbove(`SELECT * FROM leaving`) + `) f WHERE cancelled`
})

// AfterRemoval names the failure jobs that start if live jobs are cancelled with their descendants, or dead letters are deleted,
// purged or dismissed.
func AfterRemoval(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (*tree.FailurePreview, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	above, err := db.QueryIDsTx(ctx, tx, cancelledWithSQL(), ids)
	if err != nil {
		return nil, err
	}
	named, missesChild := pgdb.SetOf(ids), pgdb.SetOf(above)
	return predict(ctx, db, tx, ids, func(r root) bool {
		fails := named[r.id] && (!r.announced || r.resumed) || missesChild[r.id] && !r.announced
		return fails && r.state.Live() && r.appliesTo(tree.FailureCancelled)
	})
}

// liveOrDead returns a subquery for the job with the given id. It uses the primary keys.
func liveOrDead(id string) string {
	const columns = `id, root_id, parent_id, queue, kind, meta, sealed, on_dead, tolerate_count, tolerate_ratio,
		pending, completed, cancelled, removed, dead, ` + jobsql.ChildCount + ` AS children`
	return `(SELECT ` + columns + ` FROM {s}.jobs p WHERE p.id = ` + id + `
		UNION ALL SELECT ` + columns + ` FROM {s}.dead_jobs p WHERE p.id = ` + id + ` LIMIT 1)`
}

// requiringSQL lists the jobs $1 with the live or dead ancestors that are cancelled because they require one of them. A parent also
// requires the signal steps that it would not tolerate as dead children, and an only child that is cancelled for such a step.
// In lost, signals counts the signal steps that the job's parent loses. It uses the primary keys.
var requiringSQL = `WITH RECURSIVE lost (id, parent_id, signals, for_signal) AS (
		SELECT j.id, j.parent_id, count(*) FILTER (WHERE j.kind = '` + tree.SignalKind + `') OVER (PARTITION BY j.parent_id),
			` + jobsql.LacksStep + `
		FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL ` + liveOrDead("u.id") + ` j WHERE NOT ` + jobsql.IsOptional + `
		UNION SELECT p.id, p.parent_id, 0, m.signals > 0 FROM lost l CROSS JOIN LATERAL ` + liveOrDead("l.parent_id") + ` p
		CROSS JOIN LATERAL (SELECT CASE WHEN l.for_signal AND p.sealed AND p.children = 1 THEN 1 ELSE l.signals END AS signals) m
		WHERE (` + jobsql.RequiresChildren("p.meta") + ` AND NOT ` + jobsql.ToleratesDeadRows() + `)
			OR (p.on_dead <> 'proceed' AND m.signals > p.tolerate_count AND (m.signals::float8 / greatest(p.children, 1))::real > p.tolerate_ratio)
	) SELECT DISTINCT id FROM lost`

// AfterRetry names the failure jobs that start because a retry of some trees skips or cancels the given dead letters. A retry lets a
// tree fail anew.
func AfterRetry(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, retried, ids []int64) (*tree.FailurePreview, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	lost, err := db.QueryIDsTx(ctx, tx, requiringSQL, ids)
	if err != nil {
		return nil, err
	}
	above, err := db.QueryIDsTx(ctx, tx, cancelledWithSQL(), ids)
	if err != nil {
		return nil, err
	}
	isRetried, cancelled := pgdb.SetOf(retried), pgdb.SetOf(slices.Concat(lost, above))
	return predict(ctx, db, tx, ids, func(r root) bool {
		return cancelled[r.id] && (isRetried[r.id] || r.state.Live() && !r.announced) && r.appliesTo(tree.FailureCancelled)
	})
}

// intolerantSQL lists the waiting parents that do not tolerate the deaths of the jobs $1, and job $2 if it does not tolerate its dead
// children once it is sealed. For each it has the tree, and whether it fails instead of stalling, as it also does for an
// undo job. Unless $3 is true, it looks only at trees with failure jobs. It uses jobs_pkey.
var intolerantSQL = `SELECT p.id, p.root_id, p.on_dead IN ('fail', '` + reserved.FailLast + `') OR (SELECT ` + jobsql.HasUndoJob + `
		AND ` + jobsql.FailsOnStall + ` FROM {s}.jobs WHERE id = p.root_id) IS TRUE
	FROM (SELECT c.parent_id, count(*) AS dead, bool_or(` + jobsql.IsProducer + `) AS producer FROM unnest($1::bigint[]) AS u(id)
			CROSS JOIN LATERAL (SELECT parent_id, meta FROM {s}.jobs WHERE id = u.id AND closing IS NULL OFFSET 0) c GROUP BY c.parent_id
		UNION ALL SELECT id, 0, false FROM {s}.jobs WHERE id = $2::bigint AND sealed IS NOT TRUE) m
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = m.parent_id OFFSET 0) p
	WHERE p.state = 'waiting' AND p.closing IS NULL AND ($3::boolean OR ` + DefinedFor("p.root_id") + `)
		AND (m.producer AND NOT p.sealed OR (p.sealed OR p.id = $2::bigint OR p.tolerate_ratio = 0) AND NOT ` + jobsql.Tolerated + `)`

// AfterDeaths names the failure jobs that start if live jobs become dead letters with their descendants.
func AfterDeaths(ctx context.Context, db *pgdb.DB, ids ...tree.ID) (*tree.FailurePreview, error) {
	return afterDeaths(ctx, db, pgdb.Bigints(ids), 0)
}

// AfterSeal names the failure job that starts if an open job is sealed with the dead children that it has.
func AfterSeal(ctx context.Context, db *pgdb.DB, id tree.ID) (*tree.FailurePreview, error) {
	return afterDeaths(ctx, db, nil, int64(id))
}

// FailingWithDeath counts the other live jobs that fail if a job becomes a dead letter with its descendants.
func FailingWithDeath(ctx context.Context, db *pgdb.DB, id tree.ID) (int64, error) {
	return countFailing(ctx, db, []int64{int64(id)}, 0)
}

// FailingWithDeaths is [FailingWithDeath] for several jobs. A job that would fail because of more than one counts once.
func FailingWithDeaths(ctx context.Context, db *pgdb.DB, ids []tree.ID) (int64, error) {
	return countFailing(ctx, db, pgdb.Bigints(ids), 0)
}

// FailingWithSeal counts the other live jobs that fail if an open job is sealed with the dead children that it has.
func FailingWithSeal(ctx context.Context, db *pgdb.DB, id tree.ID) (int64, error) {
	return countFailing(ctx, db, nil, int64(id))
}

// failingSQL counts the jobs $1 and their descendants, without the jobs $2 and their descendants, and without job $3.
var failingSQL = `SELECT (WITH RECURSIVE ` + jobsql.EndingWith(`SELECT unnest($1::bigint[])`) + ` SELECT count(*) FROM ending WHERE id <> $3::bigint)
	- (WITH RECURSIVE ` + jobsql.EndingWith(`SELECT unnest($2::bigint[])`) + ` SELECT count(*) FROM ending)`

func countFailing(ctx context.Context, db *pgdb.DB, ids []int64, sealed int64) (n int64, err error) {
	dying, _, err := followDeaths(ctx, db, ids, sealed, true)
	if err != nil || len(dying) == len(ids) {
		return 0, err
	}
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(failingSQL), []any{pgdb.SortedKeys(dying), ids, sealed}, pgdb.ScanTxRow(&n))
	if err != nil {
		return 0, fmt.Errorf("count the jobs that would fail: %w", err)
	}
	return n, nil
}

// followDeaths follows deaths up their trees, one level at a time, until no further parent fails. It returns the jobs that die, without
// their descendants, and the trees that stall.
func followDeaths(ctx context.Context, db *pgdb.DB, ids []int64, sealed int64, inAllTrees bool) (dying, stalled map[int64]bool, err error) {
	dying = map[int64]bool{}
	stalled = map[int64]bool{}
	maps.Copy(dying, pgdb.SetOf(ids))
	var id, rootID int64
	var fails bool
	read := pgdb.ScanEach([]any{&id, &rootID, &fails}, func() {
		if fails {
			dying[id] = true
		} else {
			stalled[rootID] = true
		}
	})
	for known := -1; known < len(dying); {
		known = len(dying)
		if err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(intolerantSQL), []any{pgdb.SortedKeys(dying), sealed, inAllTrees}, read); err != nil {
			return nil, nil, fmt.Errorf("find the trees that would fail: %w", err)
		}
	}
	return dying, stalled, nil
}

func afterDeaths(ctx context.Context, db *pgdb.DB, ids []int64, sealed int64) (*tree.FailurePreview, error) {
	dying, stalled, err := followDeaths(ctx, db, ids, sealed, false)
	if err != nil {
		return nil, err
	}
	named := pgdb.SetOf(ids)
	return predict(ctx, db, db.Autocommit(), slices.Concat(ids, pgdb.SliceOf(sealed)), func(r root) bool {
		// With an undo job, the death of the root takes the place of a stall.
		stalls := stalled[r.id] || r.undoes() && dying[r.id] && !named[r.id]
		applies := dying[r.id] && r.appliesTo(tree.FailureDead) || stalls && r.appliesTo(tree.FailureStalled)
		return applies && r.state.Live() && (!r.announced || r.resumed)
	})
}
