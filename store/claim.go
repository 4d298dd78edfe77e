package store

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/tree"
)

// Fence names one claim of one job. A write under a fence that has been passed changes nothing.
type Fence struct {
	ID  tree.ID
	Seq int64
}

// Claim is a job that a worker has just taken, with what it needs to run it.
type Claim struct {
	Fence
	RootID      tree.ID
	ParentID    tree.ID // 0: a root
	Kind        string
	Queue       string
	Args        []byte
	Tags        []string
	Meta        []byte // JSON, nil: none
	Attempt     int    // this one, from 1
	MaxAttempts int
	Round       int           // 0: works; else finalizes
	Timeout     time.Duration // 0: the worker decides; negative: none
	AgeLeft     time.Duration // what was left of the retry budget in time at the claim; meaningful with HasAge
	HasAge      bool
	Backoff     *tree.Backoff // nil: the worker decides
	KeepFor     *time.Duration
	Checkpoint  []byte // JSON that an earlier attempt recorded; nil: none
	Keys        Keys
	Completed   int // children, by how they ended
	Dead        int
	Cancelled   int
	Removed     int
	CreatedAt   time.Time
	Position    Position
	MustBegin   bool      // should its worker be lost, it must be known whether it began: it may start once Begin has noted that
	TakenAt     time.Time // for the caller, who may note when it had the claim; Claim leaves it zero
}

// InTree reports whether settling the job touches another job's row.
func (c *Claim) InTree() bool { return c.ParentID != 0 || c.Round > 0 }

// ClaimRequest says which jobs a worker wants. Flags that depend on the previous claim of the queue are
// copied from its [Claimed].
type ClaimRequest struct {
	WorkerID      tree.WorkerID // who claims; gets nothing without a lease
	Queue         string        // the one queue to claim from
	Limit         int           // at most so many jobs, 1 or more
	WorkKinds     []string      // kinds whose Work handler the worker has
	FinalizeKinds []string      // kinds whose Finalize handler it has
	Within        []Range       // look only there, in this order, for jobs without keys; nil: everywhere
	Except        []tree.ID     // leave these out: see [Store.Unclaimable]
	// Free is how many of the worker's slots are free. Jobs with a limit are claimed for free slots only:
	// one that waited for a slot would use up the limit. 0: as many as Limit; negative: none.
	Free int
	// Keyed and Flowing are those of the queue's last [Claimed]. They let the claim begin with jobs that
	// have keys.
	Keyed, Flowing bool
	// Buffer is memory that [Claimed.Jobs] may use, such as that of the previous claim. It is overwritten. nil: allocate.
	Buffer []Claim
	// Most is how many rows each statement of the claim may change, about: fewer than it likes to, where the server has cut one off. 0: as many as it likes.
	Most int
	// Promote also makes scheduled jobs ready that have come due, at most Limit or promoteFloor, whichever
	// is more, and asks when the next comes due.
	Promote bool
}

// Claimed is the result of a claim. "Keys" are groups and limits.
type Claimed struct {
	Jobs []Claim // in the queue's order
	// Due is how many scheduled jobs were made ready on the way.
	Due int
	// NextDue is the time until there may be something new to claim: until the next scheduled job comes due
	// (only with Promote), or until a rate has a token for a parked job. Negative: not known.
	NextDue time.Duration
	// Keyed: the queue has a limit, or has had jobs with keys.
	Keyed bool
	// Flowing: every job has a group and none a limit, and the claim brought all that was asked for.
	Flowing bool
	// Careful: claim no more jobs than there are free slots. The queue or its next jobs have limits, or
	// fewer jobs with keys could start than were asked for; a job that waited here might start elsewhere.
	Careful bool
	// More: the claim stopped before it had looked at every job with keys that might start. Claim again.
	More bool
	// Asked is how many jobs the claim could have returned: Limit, or the free slots where there are limits.
	Asked int
	// Woken are other queues whose jobs may start now, ascending.
	Woken []string
	// NoLease: nothing was claimed because the worker's lease is over or its row gone. Only set with
	// Promote.
	NoLease bool
}

// promoteFloor is how many due jobs a claim may make ready even if it asks for fewer.
const promoteFloor = 100

// upTo is n, or as many rows as a statement may change.
func (r *ClaimRequest) upTo(n int) int32 {
	if r.Most > 0 {
		n = min(n, r.Most)
	}
	return int32(n)
}

// ahead says whether the claim may bring more jobs than can start at once.
func (r *ClaimRequest) ahead() bool { return r.Free != 0 && r.Limit > r.Free }

// mayStart says of a row j of jobs that it may start if it is ready: it is of the queue $1, and has neither a group nor a limit; $2 and $3 are the kinds
// that the worker works on and finalizes. As jobs_ready has it.
const mayStart = `j.queue = $1::text AND NOT j.held AND j.group_key IS NULL AND j.limit_key IS NULL
			AND ((j.round = 0 AND j.kind = ANY ($2::text[])) OR (j.round > 0 AND j.kind = ANY ($3::text[])))`

// claimSQL picks by jobs_ready, in its order, locking only what it takes: FOR UPDATE SKIP LOCKED never
// waits, so it needs no order with others. Jobs of kinds that this worker does not know stay for one that does.
var claimSQL = claimText(`
	SELECT j.ctid AS place FROM {s}.jobs j
	WHERE j.state = 'ready' AND ` + mayStart + ` AND ` + mayClaim + `
	ORDER BY j.priority, j.run_at, j.id
	LIMIT $4::integer
	FOR UPDATE OF j SKIP LOCKED`)

// claimWithinSQL is claimSQL for some ranges of the queue, one after the other. A range of one job goes by jobs_pkey, the only index that serves
// where the state is part of an expression: of a comparison of whole keys only a difference in the priority ends a walk through jobs_ready.
var claimWithinSQL = claimText(`
	SELECT found.place
	FROM (SELECT unnest($7::smallint[]), unnest($8::timestamptz[]), unnest($9::bigint[]), unnest($10::smallint[]), unnest($11::timestamptz[]),
		unnest($12::bigint[]), unnest($13::bigint[])) AS r(priority, run_at, id, until_priority, until_run_at, until_id, only_id)
	CROSS JOIN LATERAL (
		SELECT place FROM (
			SELECT j.ctid AS place FROM {s}.jobs j
			WHERE r.only_id <> 0 AND j.id = ANY (ARRAY[r.only_id]) AND j.state || '' = 'ready' AND ` + mayStart + `
			FOR UPDATE OF j SKIP LOCKED) AS one
		UNION ALL
		SELECT place FROM (
			SELECT j.ctid AS place FROM {s}.jobs j
			WHERE r.only_id = 0 AND j.state = 'ready' AND ` + mayStart + `
				AND (j.priority, j.run_at, j.id) > (r.priority, r.run_at, r.id)
				AND (j.priority, j.run_at, j.id) <= (r.until_priority, r.until_run_at, r.until_id)
			ORDER BY j.priority, j.run_at, j.id
			FOR UPDATE OF j SKIP LOCKED) AS many) found
	WHERE ` + mayClaim + `
	LIMIT $4::integer`)

// mayClaim is evaluated once a statement: the queue $1 is not paused (queues_pkey) and needs no careful claim, and the worker $5 has its lease (workers_pkey).
const mayClaim = `NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND q.paused_at IS NOT NULL)
		AND current_setting('coppice.careful', true) IS DISTINCT FROM 't'
		AND EXISTS (SELECT FROM {s}.workers w WHERE w.id = $5::bigint AND w.expires_at > now())`

// claimText takes the rows that pick has locked, by their place. A job that somebody changed between the look and the lock is at
// another place, and is left; whoever changes a ready job wakes its queue. An array of places is one scan; a join would restart it for each row.
func claimText(pick string) string {
	return `
WITH picked AS MATERIALIZED (` + pick + `
)
UPDATE {s}.jobs j
SET worker_id = $5::bigint, ` + claimed("$6") + `
WHERE j.ctid = ANY (ARRAY(SELECT place FROM picked))
RETURNING ` + claimedColumns
}

// claimed is what a claim makes of a row j; ahead is the parameter that says whether it is made ahead of free slots. Where it must be known whether the
// job has begun, should its worker be lost, started_at waits for [Store.Begin]: where that costs the job its life, and where the job was claimed ahead
// and a worker was lost with it before, which cost it nothing then.
func claimed(ahead string) string {
	return `state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = ` + ahead + `::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND (j.lost = 0 OR NOT ` + ahead + `::boolean) THEN now() END`
}

// claimedColumns is what a claim answers of the rows j that it has taken.
const claimedColumns = `j.id, j.claim_seq, j.root_id, coalesce(j.parent_id, 0), j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	j.round, j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.completed, j.dead, j.cancelled, j.removed, j.created_at, j.priority, j.run_at, j.checkpoint,
	j.started_at IS NULL`

// promoteSQL makes due jobs ready, by jobs_scheduled, skipping what others have locked.
const promoteSQL = `
UPDATE {s}.jobs j SET state = 'ready'
FROM (
	SELECT d.id
	FROM {s}.jobs d
	WHERE d.queue = $1::text AND d.state = 'scheduled' AND NOT d.held AND d.run_at <= now()
	ORDER BY d.run_at, d.id
	LIMIT $2::integer
	FOR UPDATE OF d SKIP LOCKED
) due
WHERE j.id = ANY (ARRAY[due.id])`

// nextDueSQL reads the first entry of jobs_scheduled that is not due yet, and whether the worker has its lease
// (workers_pkey).
const nextDueSQL = `
SELECT coalesce((
	SELECT ceil(extract(epoch FROM j.run_at - now()) * 1000)::bigint
	FROM {s}.jobs j
	WHERE j.queue = $1::text AND j.state = 'scheduled' AND NOT j.held AND j.run_at > now()
	ORDER BY j.run_at LIMIT 1), -1),
	coalesce((
	SELECT ceil(extract(epoch FROM l.retry_at - now()) * 1000)::bigint
	FROM {s}.limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	EXISTS (SELECT FROM {s}.workers w WHERE w.id = $2::bigint AND w.expires_at > now())`

// Claim takes ready jobs of one queue for a worker (docs/internals.md, Claim). The claim is committed and
// read to the end when it returns, so a job may be run and settled at once. Its commit does not wait for
// the disk: a crash of the server that forgets a claim leaves the job ready, and the fence, which is worker
// and number together, keeps the forgotten claim's outcome apart from another worker's.
func (s *Store) Claim(ctx context.Context, r ClaimRequest) (*Claimed, error) {
	got := &Claimed{Jobs: r.Buffer[:0], NextDue: -1, Asked: r.Limit, Keyed: r.Keyed}
	var before, behind []step
	if r.Promote {
		before = []step{{
			sql: but(s.promoteSQL, r.Except), args: []any{r.Queue, r.upTo(max(r.Limit, promoteFloor))},
			rows: func(rows pgx.Rows) error {
				rows.Close()
				got.Due = int(rows.CommandTag().RowsAffected())
				return rows.Err()
			},
		}}
		behind = []step{{sql: s.nextDueSQL, args: []any{r.Queue, int64(r.WorkerID)}, rows: func(rows pgx.Rows) error {
			var ms, token int64
			var leased bool
			_, err := pgx.ForEachRow(rows, []any{&ms, &token, &leased}, func() error { return nil })
			got.NextDue, got.NoLease = time.Duration(ms)*time.Millisecond, !leased
			got.nextToken(token)
			return err
		}}}
	}
	var err error
	if !r.Keyed {
		text, args := s.claimSQL, []any{r.Queue, r.WorkKinds, r.FinalizeKinds, int32(r.Limit), int64(r.WorkerID), r.ahead()}
		if r.Within != nil {
			text, args = s.claimWithinSQL, append(args, rangeArgs(r.Within)...)
		}
		steps := append([]step{planOfClaim(r.Except)}, before...)
		steps = append(steps, step{sql: but(s.carefulSQL, r.Except), args: []any{r.Queue, r.WorkKinds, r.FinalizeKinds}, rows: func(rows pgx.Rows) error {
			var is string
			_, err := pgx.ForEachRow(rows, []any{&is}, func() error { return nil })
			got.Keyed = is == "t"
			return err
		}}, step{
			sql: but(text, r.Except), args: args,
			rows: func(rows pgx.Rows) error {
				got.Jobs = got.Jobs[:0]
				return scanClaims(rows, r.Queue, false, &got.Jobs)
			},
		})
		err = s.pipe(ctx, append(steps, behind...)...)
		before, behind = nil, nil
	}
	if err == nil && got.Keyed {
		err = s.claimCarefully(ctx, r, got, before, behind)
	}
	if err != nil {
		return nil, fmt.Errorf("claim from queue %q: %w", r.Queue, err)
	}
	// RETURNING has the order of the update's join, whatever that was.
	slices.SortFunc(got.Jobs, func(a, b Claim) int { return a.Position.Compare(b.Position) })
	return got, nil
}

// scanClaims reads what a claim answers; that of a careful one has the jobs' keys besides.
func scanClaims(rows pgx.Rows, queue string, keyed bool, into *[]Claim) error {
	var ( // one for all rows: they are on the heap, and a claim often has a thousand
		c                                           Claim
		timeout, age, backoffBase, backoffCap, keep pgtype.Int8
		factor, jitter                              pgtype.Float4
	)
	fields := []any{ // of types that pgx fills without reflection
		(*int64)(&c.ID), &c.Seq, (*int64)(&c.RootID), (*int64)(&c.ParentID), &c.Kind, &c.Args, (*pgtype.FlatArray[string])(&c.Tags), &c.Meta, &c.Attempt,
		&c.MaxAttempts, &c.Round, &timeout, &age, &backoffBase, &backoffCap, &factor, &jitter, &keep,
		&c.Completed, &c.Dead, &c.Cancelled, &c.Removed, &c.CreatedAt, &c.Position.Priority, &c.Position.RunAt, &c.Checkpoint, &c.MustBegin,
		&c.Keys.Group, &c.Keys.Limit,
	}
	if !keyed {
		fields = fields[:len(fields)-2]
	}
	for rows.Next() {
		c = Claim{}
		if err := rows.Scan(fields...); err != nil {
			return err
		}
		c.Queue = queue
		c.Position.ID = c.ID
		if len(*into) == cap(*into) { // by more than append does: claims are large, and often a thousand
			*into = slices.Grow(*into, 3*len(*into)+4)
		}
		c.Timeout, c.HasAge, c.AgeLeft = ofMillis(timeout), age.Valid, ofMillis(age)
		if backoffBase.Valid && backoffCap.Valid && factor.Valid && jitter.Valid {
			c.Backoff = &tree.Backoff{
				Base: ofMillis(backoffBase), Cap: ofMillis(backoffCap), Factor: float64(factor.Float32), Jitter: float64(jitter.Float32),
			}
		}
		if keep.Valid {
			c.KeepFor = new(ofMillis(keep))
		}
		*into = append(*into, c)
	}
	return rows.Err()
}

// ofMillis is a duration that came as milliseconds; 0 for NULL.
func ofMillis(ms pgtype.Int8) time.Duration { return time.Duration(ms.Int64) * time.Millisecond }
