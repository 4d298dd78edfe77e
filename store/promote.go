package store

import (
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/tree"
)

// promoteFloor is how many due jobs a claim may make ready even if it asks for fewer.
const promoteFloor = 100

// promoteSQL makes due jobs ready, starting after the due time $3 and the id $4. It uses jobs_scheduled and skips
// locked rows.
var promoteSQL = promoteText(`d.state = 'scheduled' AND (d.run_at, d.id) > ($3::timestamptz, $4::bigint)`)

// promotePagesSQL is promoteSQL for the pages of the table from $3 to before $4. It uses no index to find the jobs,
// since the state is part of an expression.
var promotePagesSQL = promoteText(`d.state || '' = 'scheduled'
		AND d.ctid >= (SELECT format('(%s,0)', $3::bigint)::tid) AND d.ctid < (SELECT format('(%s,0)', $4::bigint)::tid)`)

// promoteText builds an UPDATE of the first $2 due jobs in queue $1 that meet a condition. It updates by jobs_pkey: by
// ctid it would miss a job that changed before it was locked, and the short count would suggest that none is left.
func promoteText(among string) string {
	return `
UPDATE {s}.jobs j SET state = 'ready'
FROM (
	SELECT d.id FROM {s}.jobs d
	WHERE d.queue = $1::text AND NOT d.held AND d.run_at <= now() AND ` + among + `
	ORDER BY d.run_at, d.id
	LIMIT $2::integer
	FOR UPDATE OF d SKIP LOCKED
) due
WHERE j.id = ANY (ARRAY[due.id])
RETURNING j.run_at, j.id`
}

// promotion is one run of promoteSQL.
type promotion struct {
	queue string
	limit int32
	after Position
	jobs  int      // made ready
	last  Position // of those jobs
}

// step returns the statement, given its text.
func (p *promotion) step(text string) step {
	args := []any{p.queue, p.limit, bound(p.after.RunAt, pgtype.NegativeInfinity), int64(p.after.ID)}
	return step{sql: text, args: args, rows: func(rows pgx.Rows) error {
		var at pgtype.Timestamptz // may be -infinity if set by hand
		var id int64
		p.last = Position{}
		tag, err := pgx.ForEachRow(rows, []any{&at, &id}, func() error {
			if job := (Position{RunAt: at.Time, ID: tree.ID(id)}); job.Compare(p.last) > 0 {
				p.last = job
			}
			return nil
		})
		p.jobs = int(tag.RowsAffected())
		return err
	}}
}

// reached returns [Claimed.PromotedTo], given the time of the transaction or an earlier one.
func (p *promotion) reached(now time.Time) Position {
	if p.jobs < int(p.limit) {
		return Position{RunAt: now}
	}
	return p.last
}

// nextDueSQL returns the time, the milliseconds until the next job is due (jobs_scheduled) and until the next rate
// token, each -1 if there is none, and whether the worker has a valid lease (workers_pkey).
const nextDueSQL = `
SELECT now(), coalesce((
	SELECT ceil(extract(epoch FROM j.run_at - now()) * 1000)::bigint
	FROM {s}.jobs j
	WHERE j.queue = $1::text AND j.state = 'scheduled' AND NOT j.held AND j.run_at > now()
	ORDER BY j.run_at LIMIT 1), -1),
	coalesce((
	SELECT ceil(extract(epoch FROM l.retry_at - now()) * 1000)::bigint
	FROM {s}.limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	EXISTS (SELECT FROM {s}.workers w WHERE w.id = $2::bigint AND w.expires_at > now())`

// promoteSteps returns the steps for [ClaimRequest.Promote] that precede and follow the claim's own.
func (s *Store) promoteSteps(r *ClaimRequest, got *Claimed) (before, behind []step) {
	p := &promotion{queue: r.Queue, limit: r.upTo(max(r.Limit, promoteFloor)), after: r.PromoteAfter}
	next := step{sql: s.nextDueSQL, args: []any{r.Queue, int64(r.WorkerID)}, rows: func(rows pgx.Rows) error {
		var now time.Time
		var ms, token int64
		var leased bool
		_, err := pgx.ForEachRow(rows, []any{&now, &ms, &token, &leased}, func() error { return nil })
		got.NextDue, got.NoLease = time.Duration(ms)*time.Millisecond, !leased
		got.nextToken(token)
		got.Due, got.PromotedTo = p.jobs, p.reached(now)
		return err
	}}
	return []step{p.step(but(s.promoteSQL, r.Except))}, []step{next}
}
