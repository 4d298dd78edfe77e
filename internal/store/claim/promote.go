package claim

import (
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// promoteFloor is how many due jobs a claim may make ready even if it asks for fewer.
const promoteFloor = 100

// mayPromote is the condition for scheduled job j to be made ready in queue $1.
const mayPromote = `j.queue = $1::text AND NOT j.held AND j.run_at <= now()`

// promoteSQL makes the first $2 due jobs ready, starting after the due time $3 and the id $4. It uses jobs_scheduled
// and skips locked rows. It updates by jobs_pkey: by ctid it would miss a job that changed before it was locked, and
// the short count would suggest that none is left.
const promoteSQL = `
UPDATE {s}.jobs j SET state = 'ready'
FROM (
	SELECT j.id FROM {s}.jobs j
	WHERE j.state = 'scheduled' AND ` + mayPromote + ` AND (j.run_at, j.id) > ($3::timestamptz, $4::bigint)
	ORDER BY j.run_at, j.id
	LIMIT $2::integer
	FOR UPDATE OF j SKIP LOCKED
) due
WHERE j.id = ANY (ARRAY[due.id])
RETURNING j.run_at, j.id`

// promoteTheseSQL makes the jobs $4 ready if they are still due, and returns the positions of those that a claim
// may take. It uses jobs_pkey, since the state is part of an expression, and skips locked rows.
const promoteTheseSQL = `WITH promoted AS (
	UPDATE {s}.jobs j SET state = 'ready'
	FROM unnest($4::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT j.id FROM {s}.jobs j WHERE j.id = u.id AND j.state || '' = 'scheduled' AND ` + mayPromote + ` FOR UPDATE SKIP LOCKED) due
	WHERE j.id = ANY (ARRAY[due.id])
	RETURNING j.priority, j.run_at, j.id, ` + jobsql.Eligible + ` AS claimable
)
SELECT false, priority, run_at, id FROM promoted WHERE claimable`

// nextDueSQL returns the time, the milliseconds until the next job is due (jobs_scheduled) and until the next rate
// token, each -1 if there is none, and whether the worker has a valid lease (workers_pkey).
var nextDueSQL = `
SELECT now(), coalesce((
	SELECT ` + pgdb.MillisUntil("j.run_at") + `
	FROM {s}.jobs j
	WHERE j.queue = $1::text AND j.state = 'scheduled' AND NOT j.held AND j.run_at > now()
	ORDER BY j.run_at LIMIT 1), -1),
	coalesce((
	SELECT ` + pgdb.MillisUntil("l.retry_at") + `
	FROM {s}.limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	EXISTS (SELECT FROM {s}.workers w WHERE w.id = $2::bigint AND w.expires_at > now())`

// promoteSteps returns the steps for [ClaimRequest.Promote] that precede and follow the claim's own.
func promoteSteps(db *pgdb.DB, r *ClaimRequest, got *Claimed) (before, behind []pgdb.Step) {
	limit := r.upTo(max(r.Limit, promoteFloor))
	args := []any{r.Queue, limit, bound(r.PromoteAfter.RunAt, pgtype.NegativeInfinity), int64(r.PromoteAfter.ID)}
	promote := pgdb.Step{SQL: but(db.SQL(promoteSQL), r.Except), Args: args, Rows: func(rows pgx.Rows) error {
		var at pgtype.Timestamptz // may be -infinity if set by hand
		var id int64
		got.PromotedTo = jobsql.Position{}
		tag, err := pgx.ForEachRow(rows, []any{&at, &id}, func() error {
			if p := (jobsql.Position{RunAt: at.Time, ID: tree.ID(id)}); p.Compare(got.PromotedTo) > 0 {
				got.PromotedTo = p
			}
			return nil
		})
		got.Due = int(tag.RowsAffected())
		return err
	}}
	next := pgdb.Step{SQL: db.SQL(nextDueSQL), Args: []any{r.Queue, int64(r.WorkerID)}, Rows: func(rows pgx.Rows) error {
		var now time.Time
		var ms, token int64
		var leased bool
		_, err := pgx.ForEachRow(rows, []any{&now, &ms, &token, &leased}, func() error { return nil })
		got.NextDue, got.NoLease = time.Duration(ms)*time.Millisecond, !leased
		got.nextToken(token)
		if got.Due < int(limit) {
			got.PromotedTo = jobsql.Position{RunAt: now}
		}
		return err
	}}
	return []pgdb.Step{promote}, []pgdb.Step{next}
}
