package bulk

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// dependentsSQL reads what is needed to find the steps that wait for restored jobs. These jobs are those of bulk operation $1 in
// the trees $2 or among the ids $3. It returns them and their ancestors if they have blocked siblings, and those siblings. It reads
// no tree unless the schema has a blocked job (jobs_unsealed). It uses jobs_tree, jobs_pkey and jobs_blocked, without locks.
const dependentsSQL = `WITH RECURSIVE path AS (
		SELECT id, parent_id, child_key FROM (
			SELECT j.* FROM unnest($2::bigint[]) AS u(root) CROSS JOIN LATERAL (
				SELECT id, parent_id, child_key, bulk_id FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL OFFSET 0) j
			UNION ALL SELECT id, parent_id, child_key, bulk_id FROM {s}.jobs WHERE id = ANY ($3::bigint[])
		) restored WHERE bulk_id = $1::bigint
			AND (SELECT true FROM {s}.jobs WHERE ` + jobsql.AllBlocked + ` ORDER BY blocked_on LIMIT 1)
		UNION
		SELECT p.* FROM path CROSS JOIN LATERAL (SELECT id, parent_id, child_key FROM {s}.jobs WHERE id = path.parent_id OFFSET 0) p
	), blocked AS MATERIALIZED (
		SELECT c.* FROM (SELECT DISTINCT parent_id AS id FROM path) p CROSS JOIN LATERAL (
			SELECT id, parent_id, coalesce(child_key, ''), ` + jobsql.After + ` FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `p.id OFFSET 0) c
	)
	SELECT *, false FROM blocked
	UNION ALL
	SELECT *, NULL, true FROM path WHERE child_key IS NOT NULL AND (parent_id IN (SELECT parent_id FROM blocked)) IS TRUE`

// followSQL assigns to bulk operation $1 the steps $2, the jobs that are blocked below them (jobs_blocked) and the finalizers $3.
// It adds their number to the operation's outcomes, and subtracts it from those of the retries that had them, which would otherwise
// count them as completed (bulk_outcomes_pkey). The jobs are locked by ascending id (jobs_pkey), but after those of the restore, so
// it relies on the step's short lock timeout.
const followSQL = `WITH RECURSIVE steps AS (
		SELECT unnest($2::bigint[]) AS id
		UNION
		SELECT c.id FROM steps s CROSS JOIN LATERAL (SELECT id FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `s.id OFFSET 0) c
	), locked AS MATERIALIZED (
		SELECT id, bulk_id FROM {s}.jobs WHERE id = ANY (ARRAY(SELECT id FROM steps) || $3::bigint[])
			AND bulk_id IS DISTINCT FROM $1::bigint AND EXISTS (SELECT FROM {s}.bulk_outcomes WHERE bulk_id = $1::bigint)
		ORDER BY id FOR UPDATE
	), assigned AS (
		UPDATE {s}.jobs SET bulk_id = $1::bigint, judged = false WHERE id = ANY (ARRAY(SELECT id FROM locked))
	)
	UPDATE {s}.bulk_outcomes o SET followed = o.followed + (
		SELECT count(l.id) FILTER (WHERE o.bulk_id = $1::bigint) - count(*) FILTER (WHERE l.bulk_id = o.bulk_id)
		FROM locked l)
	WHERE o.bulk_id = ANY (ARRAY(SELECT bulk_id FROM locked UNION SELECT $1::bigint FROM locked))`

// childKey names a job by its parent and its key.
type childKey struct {
	parent int64
	key    string
}

type child struct {
	id int64
	childKey
}

// followDependents makes the steps that wait for the restored jobs, directly or not, part of the operation. Their deaths then count
// for its stop condition, their ends for its outcomes, and in a fair queue they run in its share.
func followDependents(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result *deadletter.Restored, singly []int64) error {
	args := []any{int64(b.ID), pgdb.Bigints(result.Roots), []int64{}}
	if len(singly) > 0 { // a large tree then takes many steps, which must not each read all of it
		args = []any{int64(b.ID), []int64{}, singly}
	}
	var (
		c          child
		after      []string
		onPath     bool
		path       []child
		dependents = map[childKey][]child{}
	)
	err := pgdb.QueryTx(ctx, tx, db.SQL(dependentsSQL), args, pgdb.ScanEach([]any{&c.id, &c.parent, &c.key, &after, &onPath}, func() {
		if onPath {
			path = append(path, c)
		}
		for _, key := range after {
			dependency := childKey{c.parent, key}
			dependents[dependency] = append(dependents[dependency], c)
		}
	}))
	if err != nil {
		return err
	}
	var steps, finalizers []int64
	for _, job := range path { // a step that fanned out must complete too before its dependents can start
		if len(dependents[job.childKey]) > 0 {
			finalizers = append(finalizers, job.id)
		}
	}
	for next := path; len(next) > 0; next = next[1:] {
		for _, step := range dependents[next[0].childKey] {
			steps, next = append(steps, step.id), append(next, step)
		}
		delete(dependents, next[0].childKey)
	}
	if len(steps) == 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, followSQL, int64(b.ID), steps, finalizers)
}

// A retry also follows the finalizers that stayed live above its jobs. They do not get its bulk_id, because they may wait for
// other children for any length of time, and because the outcomes do not count those that complete. The children that they
// add from then on do get it, from package enqueue.
const (
	// followFinalizersSQL records the jobs $2 and their ancestors for bulk operation $1. It uses the primary keys, and locks no job.
	followFinalizersSQL = `WITH RECURSIVE path AS (
			SELECT j.* FROM unnest($2::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT id, parent_id, bulk_id FROM {s}.jobs WHERE id = u.id OFFSET 0) j
			UNION
			SELECT p.* FROM path CROSS JOIN LATERAL (SELECT id, parent_id, bulk_id FROM {s}.jobs WHERE id = path.parent_id OFFSET 0) p
		)
		INSERT INTO {s}.bulk_finalizers (bulk_id, job_id) SELECT $1::bigint, id FROM path WHERE bulk_id IS DISTINCT FROM $1::bigint
		ON CONFLICT DO NOTHING`

	// fromLiveFinalizers selects the finalizers j that operation $1 follows, and that can run or have started since the restore.
	// One that no worker serves is left out, because a script may start that worker only after its wait. It uses the primary keys,
	// and scans workers.
	fromLiveFinalizers = `FROM {s}.bulk_finalizers f CROSS JOIN LATERAL (
			SELECT id, root_id, queue, kind, state, held, bulk_id, started_at, lost FROM {s}.jobs WHERE id = f.job_id OFFSET 0) j
		WHERE f.bulk_id = $1::bigint AND j.bulk_id IS DISTINCT FROM $1::bigint
			AND (j.state = 'running' OR j.started_at >= f.restored_at OR ` + wasInterrupted + ` OR j.state = 'ready' AND ` + isServedFinalizer + `)`

	// wasInterrupted is true if the finalizer j has lost a worker, and then a claim that it had not started. That claim has cleared started_at.
	wasInterrupted = `(j.state <> 'waiting' AND j.lost > 0 AND j.started_at IS NULL)`

	// isServedFinalizer is true if a worker would run the finalizer j once it is ready.
	isServedFinalizer = `NOT j.held AND (SELECT paused_at FROM {s}.queues WHERE name = j.queue) IS NULL
		AND EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now()
			AND (j.queue = ANY (w.queues) AND j.kind = ANY (w.finalizes) OR j.id <> j.root_id AND j.` + jobsql.IsGroup + `))`

	// fromOpenFinalizers selects the live finalizers j that operation $1 follows and that may yet add jobs. One may lack a worker during a
	// restart, and add its next round afterwards, so the outcomes are not final. A group adds none, a stalled tree needs another retry,
	// and a later retry gets the jobs itself. It uses the primary keys, bulk_finalizers_job and jobs_stalled.
	fromOpenFinalizers = `FROM {s}.bulk_finalizers f CROSS JOIN LATERAL (
			SELECT id, root_id, queue, kind, held FROM {s}.jobs WHERE id = f.job_id AND closing IS NULL OFFSET 0) j
		WHERE f.bulk_id = $1::bigint AND NOT j.` + jobsql.IsGroup + `
			AND (SELECT true FROM {s}.bulk_finalizers later WHERE later.job_id = j.id AND later.bulk_id > $1::bigint LIMIT 1) IS NULL
			AND j.root_id NOT IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.Stalled + `)`

	// countBusyTrees counts the trees in which such a finalizer has a worker, and another job is in progress (jobs_tree). After an outage,
	// half of a page may be dead while the other half is still backing off. A wait that ended with the restored half would miss the next page.
	countBusyTrees = `SELECT count(*) FROM (SELECT DISTINCT j.root_id ` + fromOpenFinalizers + ` AND ` + isServedFinalizer + ` OFFSET 0) t
		WHERE (SELECT true FROM {s}.jobs c
		WHERE c.root_id = t.root_id AND c.parent_id IS NOT NULL AND (c.state IN ('ready', 'running') OR c.state = 'scheduled' AND c.attempt > 0)
			AND NOT c.held AND (SELECT paused_at FROM {s}.queues WHERE name = c.queue) IS NULL
			AND EXISTS (SELECT FROM {s}.workers w WHERE w.expires_at > now() AND c.queue = ANY (w.queues)
				AND c.kind = ANY (CASE WHEN c.round = 0 THEN w.kinds ELSE w.finalizes END)) LIMIT 1)`

	// isDeadFinalizer is true of a dead letter d that operation $1 follows, and that has run since the restore. One that only died
	// with its child does not count. It uses bulk_finalizers_pkey.
	isDeadFinalizer = `CASE WHEN d.round > 0 AND d.bulk_id IS DISTINCT FROM $1::bigint
		THEN d.started_at >= (SELECT restored_at FROM {s}.bulk_finalizers WHERE bulk_id = $1::bigint AND job_id = d.id) END`

	// followsFinalizers is true if operation $1 follows any. It spares the other operations a search.
	followsFinalizers = `(SELECT true FROM {s}.bulk_finalizers WHERE bulk_id = $1::bigint LIMIT 1)`
)

// followFinalizers makes the operation's stop condition and outcomes count the deaths of the live finalizers above the restored jobs.
func followFinalizers(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result *deadletter.Restored) error {
	parents := deadletter.LiveParents(result)
	if len(parents) == 0 {
		return nil
	}
	return db.ExecTx(ctx, tx, followFinalizersSQL, int64(b.ID), parents)
}
