package claim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Request says which jobs a worker wants.
type Request struct {
	WorkerID      tree.WorkerID // the claiming worker; it gets no jobs without a lease
	Queue         string        // the one queue to claim from
	WorkKinds     []string      // kinds whose Work handler the worker has
	FinalizeKinds []string      // kinds whose Finalize handler it has
	KindsOf       tree.WorkerID // if not zero, the worker whose indexed kinds apply in place of these lists
	Limit         int           // maximum number of jobs, at least 1
	Ranges        []Range       // what to search, in queue order; nil: the whole queue
	Quotas        []Quota       // if not nil, the jobs to choose from instead, by their first ranks
	Exclude       []tree.ID     // jobs to skip; see [Unclaimable] and [Unreadable]
	// FreeSlots is how many jobs can start immediately. Jobs with a rate and those of a limited queue are claimed only for
	// free slots, and others with a limit sparingly beyond them. Zero means Limit; negative means none.
	FreeSlots int
	// MaxRows is the approximate maximum number of rows that each statement may change. Set it after the server has
	// cancelled a statement. Zero keeps the default batch sizes.
	MaxRows int
	// MaxBytes bounds the args that the claim keeps from each statement. Jobs beyond it are claimed too, and marked as
	// Dropped. The first job is kept whatever its size. Zero means no limit.
	MaxBytes int
	// Promote also makes due scheduled jobs ready, at most max(Limit, 100) of them, and looks up the next due time.
	Promote bool
	// Brief says that jobs end sooner than a round trip. A keyed claim then stops once it has filled the free slots.
	Brief bool
	// InWindow says that Limit fits the worker's [Window]. A keyed claim then examines no more jobs, unless none can start.
	InWindow bool
}

// WithGroup returns the kinds that a worker with these handlers claims. Its row lists only the handlers.
func WithGroup(kinds []string) []string { return append(slices.Clip(kinds), tree.GroupKind) }

// Bind returns the text and arguments of a statement that contains [jobsql.Handled], and then has more parameters.
func (r *Request) Bind(text string, more ...any) (string, []any) {
	text, args := jobsql.BindHandled(text, r.Queue, r.WorkKinds, r.FinalizeKinds, r.KindsOf)
	return text, append(args, more...)
}

// capRows caps n at MaxRows, if that is set.
func (r *Request) capRows(n int) int32 {
	if r.MaxRows > 0 {
		n = min(n, r.MaxRows)
	}
	return int32(n)
}

// prefetches reports whether the claim may return more jobs than can start immediately.
func (r *Request) prefetches() bool { return r.FreeSlots != 0 && r.Limit > r.FreeSlots }

// Result is what a claim returns to the worker.
type Result struct {
	Jobs     []Claim  // in queue order
	Asked    int      // how many jobs the claim could have returned: Limit, or the free slots where there are limits
	Promoted int      // scheduled jobs that the claim made ready
	Woken    []string // other queues whose jobs may now start, in ascending order
	// NextDue is the time until the next scheduled job is due (only with Promote), a rate limit has a token for a parked
	// job, or a locked job is worth another try. It is negative if unknown.
	NextDue time.Duration

	// More is set if the claim stopped before examining every keyed job that might start. Claim again.
	More bool
	// Contended tells the worker not to prefetch, because a prefetched job could have started on another worker. It is
	// set if the next job needs a free slot, or fewer keyed jobs could start than the workers might take.
	Contended bool
	// NoneWaiting is set if a keyed claim left no job that lacked only a slot, even if it was full or has more to examine.
	NoneWaiting bool
	// QueueLimited is set if the queue has a limit. The claim may then have searched nothing, for lack of capacity.
	QueueLimited bool
	// ByShare is set if the claim had quotas. It then says nothing about the jobs that precede its own.
	ByShare bool
	// NoLease is set if the worker's lease has expired or its row is gone. It requires Promote.
	NoLease bool

	Took     time.Duration // server time, without the wait for other keyed claims; zero after a fast claim
	Examined int           // an upper bound on the keyed jobs examined

	// Only [State.Claim] sets the following fields.

	Barrier jobsql.Position   // a ready job that a cursor must not pass; none if its ID is 0
	Skipped []jobsql.Position // keyed jobs that the claim left ready, and that the next one must search
}

// dueIn records that another claim is needed after d.
func (r *Result) dueIn(d time.Duration) {
	if r.NextDue < 0 || d < r.NextDue {
		r.NextDue = d
	}
}

// dueInMillis is dueIn for a value from SQL, which is negative if nothing is due.
func (r *Result) dueInMillis(ms int64) {
	if ms >= 0 {
		r.dueIn(time.Duration(ms) * time.Millisecond)
	}
}

// operation is a claim in progress.
type operation struct {
	Request
	Result
	db       *pgdb.DB
	hints    Hints
	progress Progress
}

// Jobs claims ready jobs from one queue for a worker (docs/internals/claim.md). A caller that claims repeatedly uses
// [State.Claim] instead, which derives the hints.
//
// The claim is committed and fully read before Jobs returns, so the jobs may be run and settled immediately. The commit
// does not wait for the disk. If a server crash loses a claim, the job is ready again, and the fence (worker id and claim
// number) distinguishes the lost claim's outcome from another worker's. A response that cannot be decoded is an
// [*UnreadableError].
func Jobs(ctx context.Context, db *pgdb.DB, r Request, hints Hints) (*Result, Progress, error) {
	if r.Quotas != nil {
		r.Ranges, hints.Keyed, hints.Saturated, hints.SkipBlocked = nil, hints.Keyed || r.OffersKeyed(), false, false
	}
	o := &operation{Request: r, Result: Result{NextDue: -1, Asked: r.Limit}, db: db, hints: hints, progress: Progress{Keyed: hints.Keyed}}
	o.Jobs, o.ByShare = hints.Buffer[:0], r.Quotas != nil
	var before, after []pgdb.Step
	if r.Promote {
		before, after = o.promoteSteps()
	}
	var err error
	if !hints.Keyed {
		err = o.run(ctx, func() []Claim { return o.Jobs }, before, o.plainSteps(), after)
		before, after = nil, nil
	}
	if err == nil && o.progress.Keyed {
		err = o.claimKeyed(ctx, before, after)
	}
	if err != nil {
		return nil, Progress{}, fmt.Errorf("claim from queue %q: %w", r.Queue, explainClaim(err))
	}
	o.Took = max(o.Took-o.progress.Waited, 0)
	// RETURNING does not preserve the queue's order.
	slices.SortFunc(o.Jobs, func(a, b Claim) int { return a.Position.Compare(b.Position) })
	return &o.Result, o.progress, nil
}

// run runs one transaction of the claim, and adds its server time to Took. claimed returns the jobs that its steps read.
func (o *operation) run(ctx context.Context, claimed func() []Claim, steps ...[]pgdb.Step) error {
	all := slices.Concat(steps...)
	if !o.hints.Untimed {
		all = append(all, pgdb.AddTime(&o.Took))
	}
	options := claimOptions(o.Exclude)
	if o.hints.Record != nil {
		options.BeforeCommit = func(conn *pgx.Conn) error {
			if jobs := claimed(); len(jobs) > 0 {
				return o.hints.Record(conn, jobs)
			}
			return nil
		}
	}
	return o.db.Batch(ctx, options, all...)
}
