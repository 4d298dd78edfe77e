package enqueue

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A step may start another pipeline, and wait for it, with "coppice tree insert FILE --wait". If that run fails, so does the step. An operator
// who retries both would get two runs, because the step inserts again. So the audit log of the step's tree records what it has asked for, and
// a later attempt gets the same run. One attempt that asks for the same twice gets two runs, and so does the next attempt: the same two.

// Caller is a running job whose program inserts the run of a pipeline file.
type Caller struct {
	Job, Root tree.ID
	Request   string // identifies the file and the params that it gives
}

const (
	// callerSQL uses jobs_pkey, without locks. The program may be inserting into another database, where the job is not running.
	callerSQL = `SELECT claim_seq, round FROM {s}.jobs WHERE id = $1::bigint AND root_id = $2::bigint AND state = 'running'`

	// earlierRunSQL finds the run that earlier attempts than the claim $3 have got, for as many equal requests as this one has made so far.
	// A rerun takes the place of that run. One that was cancelled, or is no longer stored, does not count. It uses audit_tree,
	// reruns_original, history_id and the primary keys, without locks.
	earlierRunSQL = `WITH asked AS (
		SELECT (detail ->> 'tree')::bigint AS tree, (detail ->> 'claim')::bigint = $3::bigint AS is_own, id,
			row_number() OVER (PARTITION BY detail ->> 'claim' ORDER BY id) AS nth
		FROM {s}.audit WHERE root_id = $2::bigint AND job_id = $1::bigint
			AND CASE action WHEN 'insert' THEN detail ->> 'request' = $5::text AND (detail ->> 'round')::integer = $4::integer END)
	SELECT run.id FROM (SELECT tree FROM asked WHERE nth = 1 + (SELECT count(*) FROM asked WHERE is_own) ORDER BY id DESC LIMIT 1) earlier
	CROSS JOIN LATERAL (SELECT coalesce(max(root_id), earlier.tree) AS id FROM {s}.reruns
		WHERE original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = earlier.tree)) run
	WHERE (SELECT closing IS DISTINCT FROM 'cancelled' FROM {s}.jobs WHERE id = run.id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = run.id
		UNION ALL SELECT state = 'completed' FROM {s}.history WHERE id = run.id LIMIT 1)`

	// recordRunSQL locks only a new row.
	recordRunSQL = `INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, detail)
		SELECT $2::bigint, $1::bigint, 'insert', (SELECT queue FROM {s}.jobs WHERE id = $1::bigint), 'coppice',
			json_build_object('tree', $6::bigint, 'claim', $3::bigint, 'round', $4::integer, 'request', $5::text)`
)

// InsertFor is [InsertWith] for the one run that a job inserts. If an earlier attempt has inserted it, it returns that run instead.
func InsertFor(ctx context.Context, db *pgdb.DB, c Caller, plan *tree.Plan, o Options) (earlier tree.ID, out []Inserted, found Findings, err error) {
	err = transactInSteps(ctx, db, func(tx pgdb.Tx) (err error) {
		earlier, out, found = 0, nil, nil
		var claim int64
		var round int32
		var isRunning bool
		args := []any{int64(c.Job), int64(c.Root)}
		if err := pgdb.QueryTx(ctx, tx, db.SQL(callerSQL), args, pgdb.ScanEach([]any{&claim, &round}, func() { isRunning = true })); err != nil {
			return err
		}
		args = append(args, claim, round, c.Request)
		if isRunning {
			if err := pgdb.QueryTx(ctx, tx, db.SQL(earlierRunSQL), args, pgdb.ScanTxRow(&earlier)); err != nil {
				return err
			}
		}
		run := earlier
		if run == 0 {
			if out, found, err = InsertWithTx(ctx, db, tx, plan, o); err != nil || !isRunning {
				return err
			}
			run = out[0].ID
		}
		return db.ExecTx(ctx, tx, recordRunSQL, append(args, int64(run))...)
	})
	return earlier, out, found, err
}
