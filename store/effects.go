package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// Begun is what [Store.BeginStep] found. The step may begin if Held is set and nothing else.
type Begun struct {
	Held   bool       // the claim holds; if not, nothing was written
	Asked  *Directive // the job was asked to stop; nil: it was not
	Done   bool       // an earlier attempt has done the step
	Result []byte     // what came of it then, as JSON
	Full   bool       // the results of the job's steps take [tree.MaxStepsBytes]: no more can be kept
}

// durable makes the commit wait for the disk where the server's default is not to.
const durable = `SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'`

// beginStepSQL marks a running job, by jobs_pkey, unless something speaks against the step.
const beginStepSQL = `
UPDATE {s}.jobs j
SET effect = CASE WHEN j.closing IS NULL AND (j.steps -> $5::text) IS NULL AND coalesce(octet_length(j.steps::text), 0) < $6::integer
	THEN $4::text ELSE j.effect END
WHERE j.id = $1::bigint AND j.claim_seq = $2::bigint AND j.worker_id = $3::bigint
RETURNING (j.steps -> $5::text)::text, coalesce(octet_length(j.steps::text), 0) >= $6::integer,
	coalesce(j.closing, ''), coalesce(j.closing_by, ''), coalesce(j.closing_why, '')`

// stepAdded is the steps of a row with one more that was done, of a name and with a result. It is written behind the others as text, for json has
// no operator that adds.
func stepAdded(row, name, result string) string {
	one := `json_build_object(` + name + `::text, ` + result + `::text::json)`
	return `CASE WHEN ` + row + `.steps IS NULL THEN ` + one + `
		ELSE (left(` + row + `.steps::text, -1) || ', ' || right(` + one + `::text, -1))::json END`
}

// endStepSQL leaves the marker that there is still need for, by jobs_pkey, and keeps what was done, once however often it is sent.
var endStepSQL = `
UPDATE {s}.jobs j
SET effect = $4::text, steps = CASE WHEN $5::boolean AND (j.steps -> $6::text) IS NULL THEN ` + stepAdded("j", "$6", "$7") + ` ELSE j.steps END
WHERE j.id = $1::bigint AND j.claim_seq = $2::bigint AND j.worker_id = $3::bigint RETURNING true`

// BeginStep marks a running job before a step that must not be repeated. Until [Store.EndStep] the job can
// only go to the dead-letter queue, however its attempt ends (docs/internals.md, Effects). inFlight names
// all such steps of the job that have begun, this one included. The mark is on disk when BeginStep returns,
// whatever the server's synchronous_commit says. The call may be repeated. Locks: the job's row.
func (s *Store) BeginStep(ctx context.Context, worker tree.WorkerID, f Fence, name, inFlight string) (b Begun, err error) {
	err = s.pipe(ctx, step{sql: keptPlan}, step{sql: durable}, step{
		sql:  s.sql(beginStepSQL),
		args: []any{int64(f.ID), f.Seq, int64(worker), inFlight, name, int32(tree.MaxStepsBytes)},
		rows: func(rows pgx.Rows) error {
			b = Begun{}
			var result *string
			told := Directive{Fence: f}
			_, err := pgx.ForEachRow(rows, []any{&result, &b.Full, &told.Closing, &told.Actor, &told.Why}, func() error {
				b.Held = true
				if result != nil {
					b.Done, b.Result = true, []byte(*result)
				}
				if told.Closing != "" {
					b.Asked = &told
				}
				return nil
			})
			return err
		},
	})
	if err != nil {
		return b, fmt.Errorf("begin the step %q of job %d: %w", name, f.ID, err)
	}
	return b, nil
}

// endStepWithin is how long EndStep waits for a connection of the pool.
const endStepWithin = 500 * time.Millisecond

// EndStep says that a once-only step has ended: it was done, with a result as JSON, or it did not happen. inFlight names the steps
// that have not ended; "": none. It returns false, and changes nothing, if the claim is over. It may be sent again. It stands in no long line for a connection: what
// cannot be recorded while the lease lasts is unknown for ever. Locks: the job's row.
func (s *Store) EndStep(ctx context.Context, worker tree.WorkerID, f Fence, name, inFlight string, done bool, result []byte) (bool, error) {
	if len(result) == 0 {
		result = []byte("null")
	}
	held := false
	steps := []step{{sql: keptPlan}, {
		sql: s.sql(endStepSQL), args: []any{int64(f.ID), f.Seq, int64(worker), orNull(inFlight), done, name, string(result)}, rows: whether(&held),
	}}
	err := s.again(ctx, func() error {
		return s.withPromptConn(ctx, endStepWithin, func(conn *pgx.Conn) error { return pipeOn(ctx, conn, begin, steps) })
	})
	if err != nil {
		return false, fmt.Errorf("end the step %q of job %d: %w", name, f.ID, err)
	}
	return held, nil
}
