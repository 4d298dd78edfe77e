package work

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/groups"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

const (
	hintLifetime    = 30 * time.Second
	maxExcluded     = 1_000
	maxClaimTries   = 10 // of one queue in one pass
	maxPasses       = 12 // that follow each other without waiting, once the wait is over
	minRetryDelay   = 2 * time.Millisecond
	maxRetryDelay   = 200 * time.Millisecond
	pollPerQueue    = 50 * time.Millisecond // lengthens the poll interval of a worker with many queues
	maxBeginRetries = 8
)

// queueHints is what recent claims have learned about a queue.
type queueHints struct {
	limit   int       // how many of its jobs fit into a response or a statement_timeout; 0: unknown
	exclude []tree.ID // jobs that cannot be claimed or read
	until   time.Time
}

func (s *Service) hints(queue string) queueHints {
	s.mu.Lock()
	defer s.mu.Unlock()
	if hints, ok := s.queues[queue]; ok && time.Now().After(hints.until) {
		delete(s.queues, queue)
	}
	return s.queues[queue]
}

func (s *Service) setHints(queue string, hints queueHints) {
	if hints.until.IsZero() {
		hints.until = time.Now().Add(hintLifetime)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queues[queue] = hints
}

// poll is one pass of a claim request over one node.
type poll struct {
	*Service
	worker   *remote.Worker
	cursor   string // of the last claim that the worker has received or no longer holds
	limit    int
	interval time.Duration // between polls

	deferStart    bool
	idle          bool // the last pass found nothing, and only the poll interval has passed since
	shared        bool // the worker also serves other nodes
	busyElsewhere bool // and a job that is to run alone must wait for its jobs there

	outlook
	reserved bool // the worker must claim nothing
	jobs     []view.ClaimedJob
}

// pass looks for jobs once, in the given queues.
func (p *poll) pass(request context.Context, queues []string) (_ []view.ClaimedJob, err error) {
	// Cancelling a statement would close its connection, so one that has started may finish.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request), p.timeout)
	defer cancel()
	defer func() { p.db.ResetAfterTimeout(err) }()
	p.due = -1
	w := p.worker
	switch {
	case w.Expired:
		return nil, ErrLeaseExpired
	case w.Stopping, request.Err() != nil:
		return nil, nil
	case w.Cursor != p.cursor && w.Unacked:
		if p.shared { // other nodes may have filled its slots since, so the jobs wait until they fit or are abandoned
			if last, err := remote.AbandonIfOld(ctx, p.db, w); err != nil || !last.Abandoned && !w.Reserved && len(last.Jobs) > p.limit {
				return nil, err
			}
		}
		if jobs, err := p.resend(ctx); err != nil || len(jobs) > 0 {
			return jobs, err
		}
	}
	p.cursor = w.Cursor
	if w.Reserved {
		if p.reserved, err = claim.StillReserved(ctx, p.db, w.ID); err != nil || p.reserved {
			p.dueIn(claim.ReservedPoll)
			return nil, err
		}
	}
	var empty map[string]claim.Empty
	if p.idle {
		r := claim.Request{WorkerID: w.ID, WorkKinds: claim.WithGroup(w.Kinds), FinalizeKinds: claim.WithGroup(w.Finalizes)}
		// If the server refuses the poll, the claims of single queues may still succeed.
		if empty, err = claim.Poll(ctx, p.db, &r, queues); err != nil && !pgdb.IsServerResponse(err) {
			return nil, err
		}
	}
	first := slices.Index(w.Queues, w.LastQueue) + 1
	for _, queue := range slices.Concat(w.Queues[first:], w.Queues[:first]) {
		if !slices.Contains(queues, queue) || request.Err() != nil {
			continue
		}
		if found, ok := empty[queue]; ok {
			p.dueIn(found.NextDue)
			continue
		}
		got, cursor, err := p.claimFrom(ctx, queue)
		switch {
		case errors.Is(err, remote.ErrChanged):
			p.again = true
			return nil, nil
		case err != nil:
			return nil, err
		}
		if len(got.Jobs) > 0 {
			p.stats.Claimed(queue, got.Jobs)
			p.counted()
			p.cursor, p.again = cursor, true // in case none of them can be sent
			return p.prepare(ctx, got.Jobs)
		}
		p.again = p.again || got.More || got.Promoted > 0
		p.dueIn(got.NextDue)
	}
	return nil, nil
}

// resend returns the jobs of the last claim that the worker still holds and may still start. It releases the others, or all
// if the claim was abandoned.
func (p *poll) resend(ctx context.Context) ([]view.ClaimedJob, error) {
	w := p.worker
	last, err := remote.Resend(ctx, p.db, w)
	switch {
	case err != nil || len(last.Jobs) == 0:
		return nil, err
	case last.Abandoned:
		return nil, p.release(ctx, w, last.Jobs)
	}
	withheld, err := remote.Withheld(ctx, p.db, last.Jobs)
	if err == nil {
		err = p.release(ctx, w, withheld)
	}
	if err != nil {
		return nil, err
	}
	jobs, err := claim.Reread(ctx, p.db, w.ID, w.LastQueue, last.Jobs)
	if err != nil {
		return nil, err
	}
	if p.busyElsewhere && len(jobs) > 0 {
		return nil, errDraining
	}
	p.cursor = w.Cursor
	return p.prepare(ctx, jobs)
}

// claimFrom claims from one queue. It retries with fewer jobs, or without those that make the claim fail.
func (p *poll) claimFrom(ctx context.Context, queue string) (*claim.Result, string, error) {
	w, hints := p.worker, p.hints(queue)
	for try := 1; ; try++ {
		r := claim.Request{
			WorkerID: w.ID, Queue: queue, Limit: p.limit, Exclude: hints.exclude,
			WorkKinds: claim.WithGroup(w.Kinds), FinalizeKinds: claim.WithGroup(w.Finalizes),
		}
		if hints.limit > 0 {
			r.Limit, r.MaxRows = min(r.Limit, hints.limit), hints.limit
		}
		r.Ranges = p.drains.ranges(&r, p.interval)
		got, cursor, err := remote.Claim(ctx, p.db, w, &r, MaxResponseBytes)
		if got != nil { // a fair claim can fail after unparking jobs
			p.followUp(ctx, got.Woken, nil, nil)
		}
		tooLarge, isTooLarge := errors.AsType[*remote.TooLargeError](err)
		switch {
		case err == nil:
			p.drains.update(&r, got)
			got.More = got.More || r.Ranges != nil // the front may have jobs
			return got, cursor, nil
		case try == maxClaimTries:
			return nil, "", err
		case isTooLarge:
			hints.limit = tooLarge.Fit
		case pgdb.IsStatementCancelled(err) && hints.limit != 1:
			hints.limit = max(r.Limit/4, 1)
		default:
			ids := p.culprits(ctx, r, err)
			if len(ids) == 0 || len(hints.exclude) >= maxExcluded {
				return nil, "", err
			}
			p.unclaimable.Failed(err, "queue", queue, "jobs", len(ids), "first", int64(ids[0]))
			hints.exclude = slices.Concat(hints.exclude, ids)
		}
		p.setHints(queue, hints)
	}
}

// culprits returns the jobs that made a claim fail, if particular jobs did.
func (p *poll) culprits(ctx context.Context, r claim.Request, cause error) (ids []tree.ID) {
	if unreadable, ok := errors.AsType[*claim.UnreadableError](cause); ok {
		found, _ := claim.Unreadable(ctx, p.db, r) // the claim's own error is reported
		for _, job := range append(found, unreadable) {
			if job.ID != 0 {
				ids = append(ids, job.ID)
			}
		}
	} else if pgdb.IsRejected(cause) || pgdb.IsStatementCancelled(cause) {
		ids, _ = claim.Unclaimable(ctx, p.db, r)
	}
	return ids
}

// prepare returns claimed jobs as they are sent. It leaves out those that cannot be decrypted, which become dead letters,
// groups, which it completes, and outdated failure jobs, which it skips.
func (p *poll) prepare(ctx context.Context, jobs []claim.Claim) ([]view.ClaimedJob, error) {
	details, err := remote.Details(ctx, p.db, jobs, p.cursor == p.worker.Cursor)
	if err != nil {
		return nil, err
	}
	out := make([]view.ClaimedJob, 0, len(jobs))
	var unsent []settle.Outcome
	sendable := make([]*claim.Claim, 0, len(jobs))
	var ticks view.TickReader
	for i := range jobs {
		c := &jobs[i]
		if c.Kind == tree.GroupKind {
			unsent, p.advanced = append(unsent, groups.Outcome(c, p.worker.KeepsHistory(c))), true
			continue
		}
		why, err := onfailure.WhySkipped(ctx, p.db, c)
		if err != nil {
			return nil, err
		}
		if why != "" {
			skipped := failure.OutcomeOf(c, settle.Completed)
			skipped.Error = why
			skipped.Keep = p.worker.KeepsHistory(c)
			unsent = append(unsent, skipped)
			continue
		}
		job, err := newJob(p.db.Cipher(), c)
		if err != nil {
			unsent = append(unsent, undecodable(c, err))
			continue
		}
		if p.deferStart && c.MustBegin && !details[c.ID].Suspect { // a suspect's start decides what else may be sent
			job.Unstarted, c.MustBegin = true, false
		}
		sendable = append(sendable, c)
		job.Key, job.KeepSlot, job.Tick = details[c.ID].Key, claim.KeepsSlot(c), ticks.Read(job.Meta)
		job.Once = claim.IsOnce(c)
		if details[c.ID].DiesIfLost || job.Once {
			job.OnLost = tree.LostDeadLetter
		}
		out = append(out, job)
	}
	if err := p.writeAll(ctx, p.worker, unsent); err != nil {
		return nil, err
	}
	released, err := p.start(ctx, sendable)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(out, func(job view.ClaimedJob) bool { return released[job.ID] }), nil
}

// undecodable returns the outcome of a job with a payload that cannot be decrypted.
func undecodable(c *claim.Claim, err error) settle.Outcome {
	return failure.Classify(c, &failure.Attempt{Cause: failure.Undecodable, Error: err.Error()})
}

func newJob(cipher payload.Cipher, c *claim.Claim) (job view.ClaimedJob, err error) {
	job = view.ClaimedJob{
		ID: c.ID, Claim: c.Seq, Kind: c.Kind, Queue: c.Queue, Attempt: c.Attempt, MaxAttempts: c.MaxAttempts, RootID: c.RootID,
		CreatedAt: c.CreatedAt.UTC(), ParentID: c.ParentID, Priority: int(c.Position.Priority), Tags: c.Tags,
		Finalizer: c.Round > 0, Round: c.Round, Group: c.Keys.Group, Limited: c.Keys.Limit != "",
	}
	if year := job.CreatedAt.Year(); year < 0 || year > 9999 { // set with SQL; it could not be encoded
		job.CreatedAt = time.Time{}
	}
	if job.Finalizer {
		job.Children = &view.ChildCounts{
			Total:     c.Completed + c.Dead + c.Cancelled + c.Removed,
			Completed: c.Completed, Dead: c.Dead, Cancelled: c.Cancelled, Removed: c.Removed,
		}
	}
	if c.Timeout != 0 {
		job.Timeout = new(max(c.Timeout, 0).Seconds())
	}
	if c.HasAge {
		longest := cmp.Or(c.Backoff, new(tree.DefaultBackoff())).WithDefaults().Delay(c.Attempt, 1)
		job.RetryWithin = new(max(c.AgeLeft-longest, 0).Seconds())
	}
	if len(c.Meta) > 0 {
		meta := jobsql.HandlerMeta(c.Meta)
		delete(meta, reserved.OnFailure) // it has the args of another job
		delete(meta, reserved.OnFailureChecked)
		job.Meta, job.Failure = meta, tree.FailureOf(meta)
	}
	if job.Args, err = cipher.Decrypt(payload.Args(c.Kind), c.Args); err == nil {
		job.Checkpoint, err = cipher.Decrypt(payload.Checkpoint(c.Kind), c.Checkpoint)
	}
	return job, err
}
