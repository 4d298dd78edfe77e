package attempt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/validate"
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
const Tracked = validate.StepSeparator

// StepWrite is the arguments of one [BeginStep] or [EndStep].
type StepWrite struct {
	jobsql.Fence
	Worker         tree.WorkerID
	Name, InFlight string
	Begins, Done   bool
	Result         []byte
}

// stepsSQL sets the markers of running jobs and records their completed steps, using jobs_pkey. A step does not begin if the job
// is terminating, the step is already done or the step results are full. It is idempotent. Of two writes for one job, it returns
// one.
func stepsSQL(lock string) string {
	const (
		separator = `'` + validate.StepSeparator + `'`
		held      = `j.claim_seq = u.seq AND j.worker_id + 0 = u.worker`
		full      = `coalesce(octet_length(j.steps::text), 0) >= $9::integer`
	)
	return `UPDATE {s}.jobs j
SET effect = CASE WHEN u.begins AND (j.closing IS NOT NULL OR (j.steps -> u.name) IS NOT NULL OR ` + full + `) THEN j.effect
		WHEN u.in_flight <> '` + Tracked + `' THEN nullif(u.in_flight, '')
		ELSE nullif(array_to_string(array_remove(string_to_array(j.effect, ` + separator + `), u.name)
			|| CASE WHEN u.begins THEN ARRAY[u.name] END, ` + separator + `), '') END,
	steps = CASE WHEN u.done AND (j.steps -> u.name) IS NULL THEN ` + jobsql.AppendStep("j", "u.name", "u.result") + ` ELSE j.steps END
FROM (SELECT u.* FROM unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::text[], $5::text[], $6::boolean[], $7::boolean[], $8::text[])
		WITH ORDINALITY AS u(id, seq, worker, name, in_flight, begins, done, result, n)
	CROSS JOIN LATERAL (SELECT FROM {s}.jobs j WHERE j.id = u.id AND ` + held + ` ` + lock + `) l OFFSET 0) u
WHERE j.id = ANY (ARRAY[u.id])
RETURNING u.n, CASE WHEN u.begins THEN (j.steps -> u.name)::text END AS step_result, ` + full + `,
	coalesce(j.closing, ''), coalesce(j.closing_by, '') AS closing_by, coalesce(j.closing_why, '') AS closing_why`
}

var (
	// oneStepSQL locks the row of one job.
	oneStepSQL = stepsSQL("FOR NO KEY UPDATE")
	// manyStepsSQL skips locked rows, and so needs no order.
	manyStepsSQL = stepsSQL("FOR NO KEY UPDATE SKIP LOCKED")
)

// writeSteps returns a status for each write, also with an error.
func writeSteps(ctx context.Context, db *pgdb.DB, text string, poolWait time.Duration, writes ...StepWrite) ([]StepStatus, error) {
	out := make([]StepStatus, len(writes))
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts, PoolWait: poolWait, Reset: func() { clear(out) }}
	if slices.ContainsFunc(writes, func(w StepWrite) bool { return w.Begins }) {
		o.Commit = pgdb.DurableCommit
	}
	err := db.Batch(ctx, o, pgdb.Step{
		SQL: db.SQL(text),
		Args: []any{
			pgdb.Column(writes, func(w StepWrite) int64 { return int64(w.ID) }),
			pgdb.Column(writes, func(w StepWrite) int64 { return w.Seq }),
			pgdb.Column(writes, func(w StepWrite) int64 { return int64(w.Worker) }),
			pgdb.Column(writes, func(w StepWrite) string { return w.Name }),
			pgdb.Column(writes, func(w StepWrite) string { return w.InFlight }),
			pgdb.Column(writes, func(w StepWrite) bool { return w.Begins }),
			pgdb.Column(writes, func(w StepWrite) bool { return w.Done }),
			pgdb.Column(writes, func(w StepWrite) string { return cmp.Or(string(w.Result), "null") }),
			int32(tree.MaxStepsBytes),
		},
		Rows: func(rows pgx.Rows) error {
			return pgdb.ForEachRow(rows, func() error {
				var n int
				var result *string
				var stop control.Directive
				status := StepStatus{Held: true}
				if err := rows.Scan(&n, &result, &status.Full, &stop.Closing, &stop.Actor, &stop.Why); err != nil {
					return err
				}
				if result != nil {
					status.Done, status.Result = true, []byte(*result)
				}
				if stop.Closing != "" {
					stop.Fence, status.Asked = writes[n-1].Fence, &stop
				}
				out[n-1] = status
				return nil
			})
		},
	})
	if err != nil {
		clear(out)
	}
	return out, err
}

// Wrap adds the operation to an error of the write. Nil stays nil.
func (w StepWrite) Wrap(err error) error {
	switch {
	case err == nil:
		return nil
	case w.Begins:
		return fmt.Errorf("begin the step %q of job %d: %w", w.Name, w.ID, err)
	}
	return fmt.Errorf("end the step %q of job %d: %w", w.Name, w.ID, err)
}

// WriteSteps is [BeginStep] and [EndStep] for many jobs, in one round trip. It waits for no row: a write whose status is not Held
// is left to those functions.
func WriteSteps(ctx context.Context, db *pgdb.DB, writes []StepWrite) ([]StepStatus, error) {
	return writeSteps(ctx, db, manyStepsSQL, endStepPoolWait, writes...)
}

// BeginStep marks a running job before a once-only effect. Until [EndStep], the job is dead-lettered rather than
// returned to its queue (docs/internals/settle.md, Steps). inFlight names all of the job's steps in flight, including
// this one. The marker is on disk when BeginStep returns, regardless of the server's synchronous_commit. The call is
// safe to repeat. Locks: the job's row.
func BeginStep(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, name, inFlight string) (StepStatus, error) {
	w := StepWrite{Fence: f, Worker: worker, Name: name, InFlight: inFlight, Begins: true}
	out, err := writeSteps(ctx, db, oneStepSQL, 0, w)
	return out[0], w.Wrap(err)
}

// endStepPoolWait is how long EndStep waits for a connection of the pool.
const endStepPoolWait = 500 * time.Millisecond

// EndStep records that a once-only effect either was done, with a JSON result, or did not take effect. inFlight names the
// steps still in flight, if any. It returns false and changes nothing if the claim is stale. The call is safe to
// repeat. It waits only briefly for the pool, because an outcome not recorded within the lease stays unknown forever.
// Locks: the job's row.
func EndStep(
	ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, name, inFlight string, done bool, result []byte,
) (bool, error) {
	w := StepWrite{Fence: f, Worker: worker, Name: name, InFlight: inFlight, Done: done, Result: result}
	out, err := writeSteps(ctx, db, oneStepSQL, endStepPoolWait, w)
	return out[0].Held, w.Wrap(err)
}
