package attempt

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// StepStatus is the result of [BeginStep]. The step may begin if Held is the only field set.
type StepStatus struct {
	Held   bool               // the claim is valid; otherwise nothing was written
	Asked  *control.Directive // the job was asked to stop; nil: it was not
	Done   bool               // an earlier attempt completed the step
	Result []byte             // that attempt's result, as JSON
	Full   bool               // the job's step results have reached [tree.MaxStepsBytes]
}

// Tracked in place of the steps in flight adds the step to those in the job's row, or removes it. It is for a caller that does not know
// the others, and whose calls may overtake each other. No list of steps equals it.
const Tracked = tree.StepSeparator

// markerSQL returns the new marker: $4, or if that is [Tracked], the current one without the step, plus the array added.
func markerSQL(step, added string) string {
	const separator = `'` + tree.StepSeparator + `'`
	return `CASE WHEN $4::text = '` + Tracked + `' THEN nullif(array_to_string(
		array_remove(string_to_array(j.effect, ` + separator + `), ` + step + `) || ` + added + `, ` + separator + `), '') ELSE $4::text END`
}

// beginStepSQL writes a running job's step marker, using jobs_pkey, unless the job is terminating, the step is already done
// or the step results are full.
var beginStepSQL = `
UPDATE {s}.jobs j
SET effect = CASE WHEN j.closing IS NULL AND (j.steps -> $5::text) IS NULL AND coalesce(octet_length(j.steps::text), 0) < $6::integer
	THEN ` + markerSQL(`$5::text`, `ARRAY[$5::text]`) + ` ELSE j.effect END
WHERE j.id = $1::bigint AND j.claim_seq = $2::bigint AND j.worker_id = $3::bigint
RETURNING (j.steps -> $5::text)::text AS step_result, coalesce(octet_length(j.steps::text), 0) >= $6::integer,
	coalesce(j.closing, ''), coalesce(j.closing_by, '') AS closing_by, coalesce(j.closing_why, '') AS closing_why`

// endStepSQL sets the marker to the steps still in flight and records a completed step, using jobs_pkey. It is
// idempotent.
var endStepSQL = `
UPDATE {s}.jobs j
SET effect = ` + markerSQL(`$6::text`, `ARRAY[]::text[]`) + `, steps = CASE WHEN $5::boolean AND (j.steps -> $6::text) IS NULL
	THEN ` + jobsql.AppendStep("j", "$6", "$7") + ` ELSE j.steps END
WHERE j.id = $1::bigint AND j.claim_seq = $2::bigint AND j.worker_id = $3::bigint RETURNING true`

// BeginStep marks a running job before a once-only step. Until [EndStep], the job is dead-lettered rather than
// returned to its queue (docs/internals/settle.md, Steps). inFlight names all of the job's steps in flight, including
// this one. The marker is on disk when BeginStep returns, regardless of the server's synchronous_commit. The call is
// safe to repeat. Locks: the job's row.
func BeginStep(
	ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, name, inFlight string,
) (status StepStatus, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Commit: pgdb.DurableCommit, Retry: pgdb.RetryLockTimeouts}, pgdb.Step{
		SQL:  db.SQL(beginStepSQL),
		Args: []any{int64(f.ID), f.Seq, int64(worker), inFlight, name, int32(tree.MaxStepsBytes)},
		Rows: func(rows pgx.Rows) error {
			status = StepStatus{}
			var result *string
			stop := control.Directive{Fence: f}
			_, err := pgx.ForEachRow(rows, []any{&result, &status.Full, &stop.Closing, &stop.Actor, &stop.Why}, func() error {
				status.Held = true
				if result != nil {
					status.Done, status.Result = true, []byte(*result)
				}
				if stop.Closing != "" {
					status.Asked = &stop
				}
				return nil
			})
			return err
		},
	})
	if err != nil {
		return status, fmt.Errorf("begin the step %q of job %d: %w", name, f.ID, err)
	}
	return status, nil
}

// endStepPoolWait is how long EndStep waits for a connection of the pool.
const endStepPoolWait = 500 * time.Millisecond

// EndStep records that a once-only step either was done, with a JSON result, or did not take effect. inFlight names the
// steps still in flight, if any. It returns false and changes nothing if the claim is stale. The call is safe to
// repeat. It waits only briefly for the pool, because an outcome not recorded within the lease stays unknown forever.
// Locks: the job's row.
func EndStep(
	ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, name, inFlight string, done bool, result []byte,
) (bool, error) {
	if len(result) == 0 {
		result = []byte("null")
	}
	valid := false
	err := db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts, PoolWait: endStepPoolWait}, pgdb.Step{
		SQL: db.SQL(endStepSQL), Args: []any{int64(f.ID), f.Seq, int64(worker), pgdb.OrNull(inFlight), done, name, string(result)},
		Rows: pgdb.ScanFound(&valid),
	})
	if err != nil {
		return false, fmt.Errorf("end the step %q of job %d: %w", name, f.ID, err)
	}
	return valid, nil
}
