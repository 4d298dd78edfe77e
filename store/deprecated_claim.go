package store

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/tree"
)

// ClaimRequest says which jobs a worker wants. Flags that depend on the previous claim of the queue are
// copied from its [Claimed].
//
// Deprecated: Workers do this themselves; see package engine.
type ClaimRequest struct {
	WorkerID      tree.WorkerID // the claiming worker; it gets no jobs without a lease
	Queue         string        // the one queue to claim from
	Limit         int           // maximum number of jobs, at least 1
	WorkKinds     []string      // kinds whose Work handler the worker has
	FinalizeKinds []string      // kinds whose Finalize handler it has
	Within        []Range       // ranges to search, in queue order; nil: the whole queue
	Except        []tree.ID     // jobs to skip; see [Store.Unclaimable]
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
	// Promote also makes due scheduled jobs ready, at most max(Limit, 100) of them, and looks up the next due
	// time.
	Promote bool
	// PromoteAfter restricts Promote to jobs after this position; its Priority is ignored. The zero value means all.
	PromoteAfter Position
	// UnparkedFor adds to Within the jobs that were unparked within this duration before the claim, or by it.
	UnparkedFor time.Duration
	// PastBlocked makes [Claimed.Left] skip jobs that are locked, or that wait for a running job that is. It costs a
	// statement, so set it only once claims have been leaving a job for longer than a settle takes.
	PastBlocked bool
}

// Claimed is the result of a claim. "Keys" are groups and limits.
//
// Deprecated: Workers do this themselves; see package engine.
type Claimed struct {
	Jobs []Claim // in the queue's order
	// Due is the number of scheduled jobs that the claim made ready.
	Due int
	// PromotedTo is how far Promote got, for the next PromoteAfter. If it stopped at its limit, this is the position of
	// the last job made ready; otherwise it has the database's time and no ID. Locked jobs may remain before it.
	PromotedTo Position
	// NextDue is the time until the next scheduled job is due (only with Promote) or a rate limit has a token for a
	// parked job. It is negative if unknown.
	NextDue time.Duration
	// Keyed is set if the queue has a limit or has had jobs with keys.
	Keyed bool
	// Flowing (saturated) is set if the claim returned as many jobs as requested, all with a group and none with a
	// limit.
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
	Left Position
	// Blocked is the first job that Left has skipped because of [ClaimRequest.PastBlocked]. If its ID is 0, there is none.
	Blocked Position
	// Examined is an upper bound on the jobs with keys that the claim looked at, and Waited is the time that it waited
	// for other claims of such jobs. Together they explain a long claim that did not have to search for long.
	Examined int
	Waited   time.Duration
}

func (r *ClaimRequest) request() claim.Request {
	return claim.Request{
		WorkerID: r.WorkerID, Queue: r.Queue, WorkKinds: r.WorkKinds, FinalizeKinds: r.FinalizeKinds, Limit: r.Limit,
		Ranges: r.Within, Exclude: r.Except, FreeSlots: r.Free, MaxRows: r.Most, Promote: r.Promote,
	}
}

// Claim claims ready jobs from one queue for a worker.
//
// Deprecated: Workers do this themselves; see package engine.
func (s *Store) Claim(ctx context.Context, r ClaimRequest) (*Claimed, error) {
	got, progress, err := claim.Jobs(ctx, s.db, r.request(), claim.Hints{
		Keyed: r.Keyed, Saturated: r.Flowing, PromoteAfter: r.PromoteAfter, UnparkedWithin: r.UnparkedFor, SkipBlocked: r.PastBlocked,
		Untimed: true, Buffer: r.Buffer,
	})
	if err != nil {
		return nil, err
	}
	return &Claimed{
		Jobs: got.Jobs, Due: got.Promoted, NextDue: got.NextDue, Careful: got.Contended, More: got.More, Asked: got.Asked,
		Woken: got.Woken, NoLease: got.NoLease, Limited: got.QueueLimited, Examined: got.Examined,
		PromotedTo: progress.PromotedTo, Keyed: progress.Keyed, Flowing: progress.Saturated, UnparkedFor: progress.UnparkedAgo,
		Left: progress.Left, Blocked: progress.Blocked, Waited: progress.Waited,
	}, nil
}

// Unclaimable finds jobs whose claim times out or is rejected, for example by a trigger.
//
// Deprecated: Workers do this themselves; see package engine.
func (s *Store) Unclaimable(ctx context.Context, r ClaimRequest) ([]tree.ID, error) {
	return claim.Unclaimable(ctx, s.db, r.request())
}
