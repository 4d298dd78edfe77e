package claim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Claim is a job that a worker has just claimed, with the data needed to run it.
type Claim struct {
	jobsql.Fence
	RootID      tree.ID
	ParentID    tree.ID // 0: a root
	Kind        string
	Queue       string
	Args        []byte
	Tags        []string
	Meta        []byte // JSON, nil: none
	Attempt     int    // the current attempt, from 1
	MaxAttempts int
	Round       int           // 0: run Work; otherwise Finalize
	Timeout     time.Duration // 0: the worker decides; negative: none
	AgeLeft     time.Duration // time left until the maximum age when claimed; valid only if HasAge
	HasAge      bool
	Backoff     *tree.Backoff // nil: the worker decides
	KeepFor     *time.Duration
	Checkpoint  []byte // JSON that an earlier attempt recorded; nil: none
	Keys        jobsql.Keys
	Completed   int // numbers of children, by outcome
	Dead        int
	Cancelled   int
	Removed     int
	CreatedAt   time.Time
	Position    jobsql.Position
	Location    jobsql.Location // for Ending.Location
	MustBegin   bool            // Begin must record the start before the job runs, in case the worker is lost
	Dropped     bool            // Args, Meta and Checkpoint were dropped because of ClaimRequest.MaxBytes; the job must be released
	TakenAt     time.Time       // for the caller to record when it received the claim; Jobs leaves it zero
}

// InTree reports whether settling the job touches another job's row.
func (c *Claim) InTree() bool { return c.ParentID != 0 || c.Round > 0 }

// ClaimRequest says which jobs a worker wants. Flags that depend on the previous claim of the queue are
// copied from its [Claimed].
type ClaimRequest struct {
	WorkerID      tree.WorkerID // the claiming worker; it gets no jobs without a lease
	Queue         string        // the one queue to claim from
	Limit         int           // maximum number of jobs, at least 1
	WorkKinds     []string      // kinds whose Work handler the worker has
	FinalizeKinds []string      // kinds whose Finalize handler it has
	Within        []Range       // ranges to search, in queue order; nil: the whole queue
	Except        []tree.ID     // jobs to skip; see [Unclaimable]
	// Free is the number of free slots. Jobs with a limit are claimed only for free slots, because a job waiting for a
	// slot would consume the limit's capacity. Zero means Limit; negative means none.
	Free int
	// Keyed and Flowing are copied from the queue's last [Claimed]. They let the claim start with keyed jobs.
	Keyed, Flowing bool
	// Buffer is memory that [Claimed.Jobs] may use, such as that of the previous claim. It is overwritten. nil:
	// allocate.
	Buffer []Claim
	// Most is the approximate maximum number of rows that each statement may change. Set it after the server has
	// cancelled a statement. Zero keeps the default batch sizes.
	Most int
	// MaxBytes bounds the args that the claim keeps from each statement. Jobs beyond it are claimed too, and marked as
	// Dropped. The first job is kept whatever its size. Zero means no limit.
	MaxBytes int
	// Promote also makes due scheduled jobs ready, at most max(Limit, promoteFloor) of them, and looks up the next due
	// time.
	Promote bool
	// PromoteAfter restricts Promote to jobs after this position; its Priority is ignored. The zero value means all.
	PromoteAfter jobsql.Position
	// UnparkedFor adds to Within the jobs that were unparked during so long a time before the claim, or by it.
	UnparkedFor time.Duration
	// PastBlocked makes [Claimed.Left] skip jobs that are locked, or that wait for a running job that is. It costs a
	// statement, so set it only once claims have been leaving a job for longer than a settle takes.
	PastBlocked bool
}

// Claimed is the result of a claim. "Keys" are groups and limits.
type Claimed struct {
	Jobs []Claim // in the queue's order
	// Due is the number of scheduled jobs that the claim made ready.
	Due int
	// PromotedTo is how far Promote got, for the next PromoteAfter. If it stopped at its limit, this is the position of
	// the last job made ready; otherwise it has the database's time and no ID. Locked jobs may remain before it.
	PromotedTo jobsql.Position
	// NextDue is the time until the next scheduled job is due (only with Promote) or a rate limit has a token for a
	// parked job. It is negative if unknown.
	NextDue time.Duration
	// Keyed is set if the queue has a limit or has had jobs with keys.
	Keyed bool
	// Flowing is set if the claim returned as many jobs as requested, all with a group and none with a limit.
	Flowing bool
	// Careful tells the worker not to prefetch, because a prefetched job could have started on another worker. It is
	// set if the queue or its next jobs have limits, or fewer keyed jobs could start than were requested.
	Careful bool
	// More is set if the claim stopped before examining every keyed job that might start. Claim again.
	More bool
	// Asked is how many jobs the claim could have returned: Limit, or the free slots where there are limits.
	Asked int
	// Woken lists other queues whose jobs may now start, in ascending order.
	Woken []string
	// NoLease is set if nothing was claimed because the worker's lease has expired or its row is gone. It requires
	// Promote.
	NoLease bool
	// Limited is set if the queue has a limit. The claim may then have searched nothing, for lack of capacity.
	Limited bool
	// UnparkedFor is, for a claim with Within, how long ago the first job was unparked that it left ready. Zero: none.
	UnparkedFor time.Duration
	// Left is the first job with keys that the claim left neither running nor parked. It may precede claimed jobs. If its
	// ID is 0, no such job precedes them.
	Left jobsql.Position
	// Blocked is the first job that Left has skipped because of [ClaimRequest.PastBlocked]. If its ID is 0, there is none.
	Blocked jobsql.Position
	// Examined is an upper bound on the jobs with keys that the claim looked at, and Waited is the time that it waited
	// for other claims of such jobs. Together they explain a long claim that did not have to search for long.
	Examined int
	Waited   time.Duration
}

// upTo caps n at r.Most, if that is set.
func (r *ClaimRequest) upTo(n int) int32 {
	if r.Most > 0 {
		n = min(n, r.Most)
	}
	return int32(n)
}

// ahead reports whether the claim may prefetch, that is, return more jobs than can start immediately.
func (r *ClaimRequest) ahead() bool { return r.Free != 0 && r.Limit > r.Free }

// claimSQL picks jobs in jobs_ready order and locks only those it claims. SKIP LOCKED never waits, so lock order does
// not matter. Jobs of kinds that this worker cannot handle are left for other workers.
//
// It updates by ctid. A job modified between the snapshot and the lock has a new ctid and is skipped; any change to a
// ready job wakes its queue. An array of ctids takes one scan, whereas a join would restart the scan for each row.
func claimSQL(ranges int) string {
	return `
WITH picked AS MATERIALIZED (
	` + search{when: mayClaim, limit: `$4::integer`, lock: true}.text(ranges) + `
)
UPDATE {s}.jobs j
SET worker_id = $5::bigint, ` + claimed("$6") + `
WHERE j.ctid = ANY (ARRAY(SELECT place FROM picked))
RETURNING ` + claimedColumns
}

// mayClaim checks, once per statement, that queue $1 is not paused (queues_pkey) and needs no careful claim, and that
// worker $5 has a valid lease (workers_pkey).
const mayClaim = `NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND q.paused_at IS NOT NULL)
		AND current_setting('coppice.careful', true) IS DISTINCT FROM 't'
		AND EXISTS (SELECT FROM {s}.workers w WHERE w.id = $5::bigint AND w.expires_at > now())`

// claimed returns the assignments that claim row j; ahead names the parameter that marks a prefetching claim.
// started_at is left for [Begin] to set if a rescue must know whether the job started: when losing the worker
// would dead-letter the job, or when the job is prefetched and has already lost a worker once at no cost.
func claimed(ahead string) string {
	return `state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = ` + ahead + `::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND (j.lost = 0 OR NOT ` + ahead + `::boolean) THEN now() END`
}

// claimedColumns are the columns that a claim returns for each claimed row j.
const claimedColumns = `j.id, j.claim_seq, j.root_id, coalesce(j.parent_id, 0), j.kind, j.args, j.tags, j.meta, j.attempt, j.max_attempts,
	j.round, j.timeout_ms,
	CASE WHEN j.max_age_ms IS NOT NULL THEN (extract(epoch FROM coalesce(j.age_from, j.created_at) - now()) * 1000)::bigint + j.max_age_ms END,
	j.backoff_base_ms, j.backoff_cap_ms, j.backoff_factor, j.backoff_jitter, j.keep_ms,
	j.completed, j.dead, j.cancelled, j.removed, j.created_at, j.priority, j.run_at, j.checkpoint,
	j.started_at IS NULL, j.ctid`

// Jobs claims ready jobs from one queue for a worker (docs/internals/claim.md). The claim is committed and fully read
// before Claim returns, so the jobs may be run and settled immediately. The commit does not wait for the disk. If a
// server crash loses a claim, the job is ready again, and the fence (worker id and claim number) distinguishes the lost
// claim's outcome from another worker's. A response that cannot be decoded is an [*UnreadableError].
func Jobs(ctx context.Context, db *pgdb.DB, r ClaimRequest) (*Claimed, error) {
	got := &Claimed{Jobs: r.Buffer[:0], NextDue: -1, Asked: r.Limit, Keyed: r.Keyed}
	var before, behind []pgdb.Step
	if r.Promote {
		before, behind = promoteSteps(db, &r, got)
	}
	var err error
	if !r.Keyed {
		err = db.Batch(ctx, claimOptions(r.Except), slices.Concat(before, PlainSteps(db, &r, got), behind)...)
		before, behind = nil, nil
	}
	if err == nil && got.Keyed {
		err = claimCarefully(ctx, db, r, got, before, behind)
	}
	if err != nil {
		return nil, fmt.Errorf("claim from queue %q: %w", r.Queue, explainClaim(err))
	}
	// RETURNING does not preserve the queue's order.
	slices.SortFunc(got.Jobs, func(a, b Claim) int { return a.Position.Compare(b.Position) })
	return got, nil
}

// PlainSteps returns the steps that claim jobs without keys, unless they find that the queue needs a careful claim.
func PlainSteps(db *pgdb.DB, r *ClaimRequest, got *Claimed) []pgdb.Step {
	return []pgdb.Step{
		carefulSearchSQL.step(db, r, func(rows pgx.Rows) error {
			var is string
			_, err := pgx.ForEachRow(rows, []any{&is}, func() error { return nil })
			got.Keyed = is == "t"
			return err
		}),
		claimSearchSQL.step(db, r, func(rows pgx.Rows) error {
			got.Jobs = got.Jobs[:0]
			return scanClaims(rows, r, false, &got.Jobs)
		}, int32(r.Limit), int64(r.WorkerID), r.ahead()),
	}
}

// scanClaims reads the rows returned by a claim. Those of a careful claim (keyed) also include the jobs' keys.
func scanClaims(rows pgx.Rows, r *ClaimRequest, keyed bool, into *[]Claim) error {
	var ( // reused for all rows: these escape to the heap, and a claim often has a thousand rows
		c                                           Claim
		timeout, age, backoffBase, backoffCap, keep pgtype.Int8
		factor, jitter                              pgtype.Float4
	)
	fields := []any{ // types that pgx scans without reflection
		(*int64)(&c.ID), &c.Seq, (*int64)(&c.RootID), (*int64)(&c.ParentID), &c.Kind, &c.Args, (*pgtype.FlatArray[string])(&c.Tags), &c.Meta, &c.Attempt,
		&c.MaxAttempts, &c.Round, &timeout, &age, &backoffBase, &backoffCap, &factor, &jitter, &keep,
		&c.Completed, &c.Dead, &c.Cancelled, &c.Removed, &c.CreatedAt, &c.Position.Priority, (*jobsql.DueTime)(&c.Position.RunAt), &c.Checkpoint, &c.MustBegin,
		&c.Location, &c.Keys.Group, &c.Keys.Limit,
	}
	if !keyed {
		fields = fields[:len(fields)-2]
	}
	size := 0
	for rows.Next() {
		c = Claim{}
		err := rows.Scan(fields...)
		if err == nil {
			err = c.checkText()
		}
		if err != nil {
			return &UnreadableError{ID: c.ID, Err: err}
		}
		if r.MaxBytes > 0 && size > 0 && size+len(c.Args) > r.MaxBytes {
			c.Args, c.Meta, c.Checkpoint, c.Dropped = nil, nil, nil, true
		}
		size += len(c.Args)
		c.Queue = r.Queue
		c.Position.ID = c.ID
		if c.MustBegin { // recording the start will move the row
			c.Location = jobsql.Location{}
		}
		if len(*into) == cap(*into) { // grow faster than append: there are often a thousand large claims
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

// ofMillis converts milliseconds to a duration, and NULL to 0.
func ofMillis(ms pgtype.Int8) time.Duration { return time.Duration(ms.Int64) * time.Millisecond }
