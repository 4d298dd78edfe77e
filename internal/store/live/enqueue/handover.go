package enqueue

import (
	"context"
	"errors"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// insertClaimedSQL is insertPlainSQL for one job. If worker $5 may claim it, the row is written as a plain claim would
// leave it, and otherwise as ready. It locks only the new row.
var insertClaimedSQL = sync.OnceValue(func() string {
	return `WITH n AS MATERIALIZED (
	SELECT nextval({seq}) AS id, ` + claim.MayClaimNew() + ` AS claimed
)
INSERT INTO {s}.jobs AS j (id, root_id, kind, args, queue, priority, max_attempts, tags, meta, state, worker_id, attempt, started_at)
SELECT id, id, $4::text, $6::text::json, $1::text, $7::integer, $8::integer, $9::text::text[], $10::text::json,
	CASE WHEN claimed THEN 'running' ELSE 'ready' END, CASE WHEN claimed THEN $5::bigint END, claimed::integer,
	CASE WHEN claimed AND $8::integer > 1 THEN now() END
FROM n
` + claim.ReturningNew
})

// ErrNotInserted means that [AndHandOver] wrote nothing, but that [Insert] may succeed. The server may have refused only
// the claim, and retries are left to Insert.
var ErrNotInserted = errors.New("the job was not inserted")

// MayHandOver reports whether [AndHandOver] supports a plan.
func MayHandOver(plan *tree.Plan) bool { return len(plan.Specs) == 1 && isPlain(plan) }

// HandedOver is the result of [AndHandOver].
type HandedOver struct {
	ID tree.ID
	// Jobs has the job if it was claimed.
	Jobs []claim.Claim
	// Unusable is set if the job was claimed, but a trigger has changed its kind. It must be released.
	Unusable bool
}

// AndHandOver inserts a plan's only job, and claims it for the worker of r if no other job is ready for that worker
// (docs/internals/claim.md, Handover in an insert). Of r, it uses the worker and the kinds, which must include the job's.
// The commit is as durable as that of [Insert], and has happened when it returns. Locks: only the new row.
func AndHandOver(ctx context.Context, db *pgdb.DB, plan *tree.Plan, r claim.Request) (out HandedOver, err error) {
	if plan, err = storedForm(db, plan); err != nil {
		return out, err
	}
	s := &plan.Specs[0]
	r.Queue = s.Queue
	text, args := r.Bind(insertClaimedSQL(),
		s.Kind, int64(r.WorkerID), string(s.Args), int32(s.Priority), int32(s.MaxAttempts), arrayLiteral(s.Tags), metaJSON(s.Meta))
	err = db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.NoRetry}, pgdb.Step{
		SQL: db.SQL(text), Args: args,
		Rows: func(rows pgx.Rows) (err error) {
			out, err = scanHandedOver(rows, s)
			return err
		},
	})
	switch {
	case pgdb.IsServerResponse(err), pgdb.IsReadOnly(err), err == nil && out.ID == 0: // a trigger may skip the row
		return HandedOver{}, ErrNotInserted
	case err != nil:
		return HandedOver{}, wrapInsert(db, err)
	}
	return out, nil
}

func scanHandedOver(rows pgx.Rows, s *tree.Spec) (HandedOver, error) {
	jobs, err := claim.ScanNew(rows, s.Queue)
	switch {
	case err != nil || len(jobs) == 0:
		return HandedOver{}, err
	case jobs[0].Attempt == 0:
		return HandedOver{ID: jobs[0].ID}, nil
	case jobs[0].Kind != s.Kind:
		return HandedOver{ID: jobs[0].ID, Unusable: true}, nil
	}
	return HandedOver{ID: jobs[0].ID, Jobs: jobs}, nil
}
