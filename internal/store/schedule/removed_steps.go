package schedule

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A run keeps its steps when the definition changes, so it may have one that no worker will ever claim. Once it has nothing else to do,
// it gives way to the schedule's other runs. It is held while they work, so that it overlaps none if a worker with the step returns.

// removedKinds returns a query for the kinds among the jobs j of the run with the root r that the schedule s no longer has, and that no
// live worker runs. The kinds that a handler adds are in no definition, so they do not count. It scans workers.
func removedKinds(jobs string) string {
	return `SELECT k.kind FROM (SELECT DISTINCT j.kind FROM ` + jobs + ` WHERE j.kind NOT IN ('` + tree.GroupKind + `', '` + tree.SignalKind + `')
			AND (j.created_at = r.created_at OR (j.parent_id = r.id AND j.parent_round IS NULL)) OFFSET 0) k
		WHERE ` + isRemovedKind()
}

// isRemovedKind returns the condition that neither the schedule s nor any live worker has k.kind.
func isRemovedKind() string {
	return `CASE WHEN NOT ` + hasWorker("k.kind") + ` THEN strpos(s.job::text, '"kind":' || to_json(k.kind)::text) = 0 END`
}

func hasWorker(kind string) string {
	return `(` + kind + ` IN (SELECT unnest(kinds || finalizes) FROM {s}.workers WHERE expires_at > now()))`
}

// givesWay is true for a run of the schedule $1 whose jobs are all removed steps, or wait for other jobs. If runs build on each other,
// that applies only to one that had ended before a retry or rerun, as age_from shows. It uses the primary keys and jobs_tree.
func givesWay(root string) string {
	const hasWork = `(j.state <> 'waiting' OR j.closing IS NOT NULL OR (j.stalled_at IS NULL AND ` + jobsql.Open + `))`
	return `((SELECT CASE WHEN s.updated_at = s.created_at THEN false
			WHEN NOT (s.continue_on_failure OR r.age_from IS NOT NULL) THEN false
			WHEN ` + hasJob("r.id", hasWork+` AND (j.state NOT IN ('ready', 'scheduled') OR `+hasWorker("j.kind")+`)`) + ` THEN false
			ELSE (SELECT array_agg(DISTINCT j.kind) FROM ` + members("r.id") + ` WHERE ` + hasWork + `) <@ ARRAY(` + removedKinds(members("r.id")) + `) END
		FROM (SELECT * FROM {s}.jobs WHERE id = ` + root + ` OFFSET 0) r, {s}.schedules s WHERE s.name = $1::text) IS TRUE)`
}

// givingWaySQL lists the runs of the schedule $1 that give way. It uses schedule_runs_pkey, without locks.
var givingWaySQL = sync.OnceValue(func() string {
	return `SELECT run.job_id FROM {s}.schedule_runs run WHERE run.schedule = $1::text AND run.started_at IS NOT NULL AND ` + givesWay("run.job_id")
})

func listGivingWay(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string) (roots []int64, err error) {
	var root int64
	err = pgdb.QueryTx(ctx, tx, db.SQL(givingWaySQL()), []any{schedule}, pgdb.ScanEach([]any{&root}, func() { roots = append(roots, root) }))
	return roots, err
}

// giveWaySQL makes the runs $2 of the locked schedule $1 wait for their turn, unless they do. As in recordTurnsSQL, it skips locked
// jobs, and keeps an operator's hold. It uses the primary keys and jobs_tree.
var giveWaySQL = `WITH waiting AS (
		INSERT INTO {s}.schedule_waits (schedule, root_id) SELECT $1::text, unnest($2::bigint[]) ON CONFLICT DO NOTHING RETURNING *
	), held AS (
		UPDATE {s}.jobs SET held = true, hold_below = hold_below OR held WHERE id = ANY (ARRAY(SELECT id FROM {s}.jobs
			WHERE id = ANY (ARRAY(SELECT j.id FROM waiting w CROSS JOIN LATERAL ` + members("w.root_id") + `)) FOR UPDATE SKIP LOCKED))
		RETURNING id
	), audited AS (
		INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
		SELECT root_id, root_id, 'hold', (SELECT queue FROM {s}.jobs WHERE id = w.root_id), 'coppice',
			format('it needs a step that schedule %s no longer has, so other runs go first', $1::text), '{"scope": "tree"}' FROM waiting w
	) ` + suspendDeadlines

// markGivingWay finds the runs that give way. They then no longer count as in progress.
func (s *step) markGivingWay(ctx context.Context) error {
	if s.Overlap == OverlapAllow || s.UpdatedAt.Equal(s.CreatedAt) || len(s.inProgress()) == 0 {
		return nil
	}
	roots, err := listGivingWay(ctx, s.db, s.tx, s.Name)
	for _, r := range s.runs {
		r.givesWay = !r.StartedAt.IsZero() && slices.Contains(roots, int64(r.JobID))
	}
	return err
}

// holdGivingWay holds those runs, because another is starting.
func (s *step) holdGivingWay(ctx context.Context) error {
	var roots []int64
	for _, r := range s.runs {
		if r.givesWay && !r.retried {
			r.retried = true
			roots = append(roots, int64(r.JobID))
		}
	}
	if len(roots) == 0 {
		return nil
	}
	return s.db.ExecTx(ctx, s.tx, giveWaySQL, s.Name, roots)
}

// giveWayToWaiting returns the runs of a locked schedule that give way, and holds them if another run waits for its turn.
func giveWayToWaiting(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string) ([]int64, error) {
	roots, err := listGivingWay(ctx, db, tx, schedule)
	if err != nil || len(roots) == 0 {
		return nil, err
	}
	const othersSQL = `SELECT EXISTS (SELECT FROM {s}.schedule_waits WHERE schedule = $1::text AND root_id <> ALL ($2::bigint[]))` // by its key
	var othersWait bool
	err = pgdb.QueryTx(ctx, tx, db.SQL(othersSQL), []any{schedule, roots}, pgdb.ScanTxRow(&othersWait))
	if err != nil || !othersWait {
		return roots, err
	}
	return roots, db.ExecTx(ctx, tx, giveWaySQL, schedule, roots)
}

// changedScheduleOfRun selects the schedule of the root r, if it has ever changed. A pipeline's run that has no record gets the schedule
// of its file.
const changedScheduleOfRun = `(SELECT job FROM {s}.schedules WHERE updated_at > created_at AND name = coalesce(
	(SELECT schedule FROM {s}.period_runs WHERE root_id = r.id),
	CASE WHEN NOT starts_with(r.queue, '` + jobsql.LocalRunPrefix + `') THEN substring(r.kind FROM '^` + params.RootKindPrefix + `(.+)') END) OFFSET 0)`

// removedStepsSQL examines the live and dead jobs of the trees $1. It uses the primary keys and the indexes of trees, without locks.
var removedStepsSQL = sync.OnceValue(func() string {
	const columns = `SELECT id, kind, queue, created_at, parent_id, parent_round FROM `
	return `SELECT u.root, k.kind FROM unnest($1::bigint[]) AS u(root)
	CROSS JOIN LATERAL (` + columns + `{s}.dead_jobs WHERE id = u.root UNION ALL ` + columns + `{s}.jobs WHERE id = u.root LIMIT 1) r
	CROSS JOIN LATERAL ` + changedScheduleOfRun + ` s
	CROSS JOIN LATERAL (` + removedKinds(`(`+columns+`{s}.dead_jobs WHERE root_id = r.id UNION ALL `+columns+jobsOf("ARRAY[r.id]")+`) j`) + `) k
	WHERE EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND updated_at > created_at)`
})

// RemovedSteps returns, for the runs among some trees, the kinds of their unfinished steps that neither their schedule nor any live
// worker has.
func RemovedSteps(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) (map[int64][]string, error) {
	kinds := map[int64][]string{}
	if len(roots) == 0 {
		return kinds, nil
	}
	var root int64
	var kind string
	add := func() { kinds[root] = append(kinds[root], kind) }
	return kinds, pgdb.QueryTx(ctx, tx, db.SQL(removedStepsSQL()), []any{roots}, pgdb.ScanEach([]any{&root, &kind}, add))
}

// RemovedAmong is like [RemovedSteps] for some kinds of one tree, which may have ended. It scans workers and uses the primary keys,
// without locks.
func RemovedAmong(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, rootKind string, kinds []string) (removed []string, err error) {
	text := `SELECT k.kind FROM (SELECT $1::bigint AS id, $2::text AS kind, ''::text AS queue) r
		CROSS JOIN LATERAL ` + changedScheduleOfRun + ` s, unnest($3::text[]) AS k(kind) WHERE ` + isRemovedKind() + ` ORDER BY 1`
	var kind string
	add := func() { removed = append(removed, kind) }
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), []any{int64(root), rootKind, kinds}, pgdb.ScanEach([]any{&kind}, add))
	return removed, err
}
