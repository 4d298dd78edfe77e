package engine

import (
	"cmp"
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/engine/internal/circuit"
	"github.com/coppicehq/coppice/engine/internal/collector"
	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

// batchRunner makes the calls of one batch handler on one worker.
type batchRunner struct {
	*batchHandler
	collector *collector.Collector[*batchMember]
	// starts is a semaphore for the attempts whose start is recorded; nil: no limit. Without it, a crash would dead-letter all
	// those that only wait for one of the Calls. It is not the limit on calls itself, because an attempt that held one of those
	// could wait in middleware for an attempt that needs it.
	starts chan struct{}
	// withinLimitsAt is when none of the worker's jobs was last found to exceed a limit.
	withinLimitsAt atomic.Pointer[time.Time]
}

func newBatchRunners(handlers handlerSet, fetchers *fetcherSet) map[*handler]*batchRunner {
	runners, neighbors := map[*handler]*batchRunner{}, new(collector.Neighbors[*batchMember])
	for _, h := range handlers.work {
		if h.options.batch == nil {
			continue
		}
		b := &batchRunner{batchHandler: h.options.batch}
		b.collector = collector.New(collector.Config[*batchMember]{
			Wait: cmp.Or(b.Wait, defaultBatchWait), Calls: b.Calls, Supply: fetchers.supply, Admit: (*batchMember).admit, Call: b.run,
			OverLimit: b.overLimit, Neighbors: neighbors,
		})
		if b.Calls > 0 {
			b.starts = make(chan struct{}, b.Calls)
		}
		runners[h] = b
	}
	return runners
}

func (s *fetcherSet) supply(queue string) collector.Supply {
	if members := s.nodes.list(); len(members) > 0 {
		all := collector.Supply{Full: s.nodes.budgets[queue].Full()}
		for _, m := range members {
			if m.fetchers.byQueue()[queue].held.Load() > 0 {
				one := m.fetchers.supply(queue)
				all.Stopped, all.Limited, all.Starting = all.Stopped || one.Stopped, all.Limited || one.Limited, all.Starting || one.Starting
			}
		}
		return all
	}
	f := s.byQueue()[queue]
	full, starting := f.pool.Occupancy()
	return collector.Supply{Stopped: s.stopping.Load() || f.suspended(), Limited: f.lastClaim.queueLimited.Load(), Full: full, Starting: starting}
}

// batchMember is an attempt's part in a batch. While the attempt waits in join, the call's goroutine owns it.
type batchMember struct {
	runner  *batchRunner
	attempt *jobAttempt
	ctx     context.Context //nolint:containedctx // the attempt's, outside all middleware
	cancel  context.CancelCauseFunc
	timeout time.Duration
	timer   *time.Timer // ends ctx; stopped while the job waits for its call; nil: no timeout
	job     any         // a *Job[A]

	circuitKey  string
	circuitCall *circuit.Call // nil until the call

	value      encodedResult
	fanOut     plannedFanOut
	err        error
	shared     bool   // the call had other jobs too
	callFailed bool   // err is that of the whole call
	stack      string // of a panic in the call, or in encoding value
}

// attempt is the end of [runner.run] for a job of a batch handler.
func (b *batchRunner) attempt(ctx context.Context, cancel context.CancelCauseFunc, a *jobAttempt, timeout time.Duration) (ran bool) {
	if a.claim.MustBegin && b.starts != nil {
		if !b.awaitStart(ctx, a.fetcher) {
			a.declined = holding.Release
			return false
		}
		defer func() { <-b.starts }()
	}
	b.collector.Enter()
	defer b.collector.Exit()
	r, m := a.info.runner, &batchMember{runner: b, attempt: a, ctx: ctx, cancel: cancel, timeout: timeout}
	a.batch = m
	if !r.admit(ctx, a) {
		return false
	}
	if timeout > 0 {
		m.timer = time.AfterFunc(timeout, func() { cancel(ErrTimeout) })
		defer m.timer.Stop()
	}
	return r.begin(ctx, a)
}

// awaitStart acquires starts. It gives up if the fetcher must not start jobs: a suspect that holds it may be waiting for this job.
func (b *batchRunner) awaitStart(ctx context.Context, f *fetcher) bool {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	mayStart := func() bool { return !f.set.stopping.Load() && !f.suspended() && waiting.Err() == nil }
	go func() { // polling in the select below would lose the job's place in line
		for mayStart() {
			_ = backoff.Sleep(waiting, claim.ReservedPoll)
		}
		stop()
	}()
	select {
	case b.starts <- struct{}{}:
		if mayStart() {
			return true
		}
		<-b.starts
	case <-waiting.Done():
	}
	return false
}

// size returns the most jobs that the attempt's call may have.
func (m *batchMember) size() int {
	a, c := m.attempt, m.attempt.claim
	// MustBegin covers the last attempt, and all jobs that a crash could dead-letter.
	if c.MustBegin || c.HasAge && time.Since(c.TakenAt)+a.backoff.Delay(c.Attempt, 1) > c.AgeLeft {
		return 1
	}
	return max(1, min(m.runner.Size, a.fetcher.slotCount())>>max(c.Attempt-1, 0))
}

// join waits for a call with the job, and returns the job's outcome.
func (m *batchMember) join(ctx context.Context, job any, key string) (any, error) {
	if m.timer != nil && !m.timer.Stop() {
		m.cancel(ErrTimeout)
	}
	c := m.attempt.claim
	m.job = job
	called := m.runner.collector.Join(ctx, &collector.Job[*batchMember]{
		Key:   collector.Key{Queue: c.Queue, Name: key, Size: m.size(), Timeout: m.timeout},
		Value: m, Bytes: len(c.Args), Limited: jobsql.HasKeys(c.Keys),
	})
	switch {
	case called:
		return m.value, m.contain(m.err)
	case ctx.Err() != nil:
		return nil, ctxerr.Of(ctx)
	}
	return nil, &controlError{action: actRelease, err: errors.New("returned to its queue before its batch started")}
}

// admit reports whether the job may still start, now that its call does.
func (m *batchMember) admit() bool {
	a := m.attempt
	return a.ctx.Err() == nil && !a.fetcher.settings.paused.Load() && a.info.runner.held.Begin(m.ctx, a.claim.Fence)
}

// encode sets the job's outcome. It is part of the call, because the next call may reuse the memory of a value or of children's args.
func (m *batchMember) encode(value any, err error) {
	defer func() {
		if p := recover(); p != nil {
			m.err, m.stack = panicError(p), string(debug.Stack())
		}
	}()
	m.err, m.fanOut = err, plannedFanOut{}
	if err == nil {
		m.value, m.err = m.attempt.info.encode(value)
	} else if c := find[controlError](err); c != nil && c.action == actFanOut {
		plan, err := m.attempt.planFanOut(c)
		m.fanOut = plannedFanOut{of: c, plan: plan, err: err}
	}
}

// batchMembersKey is the key of a call's members in its context.
type batchMembersKey struct{}

// batchJobBefore returns a job of ctx's call that may have to end before job id can, or nil. Asking the database about each job
// would be slow, so among several it looks only at their own, parents' and roots' ids.
func batchJobBefore(ctx context.Context, id tree.ID) *JobInfo {
	members, _ := ctx.Value(batchMembersKey{}).([]*batchMember)
	for _, m := range members {
		if job := m.attempt.info; len(members) == 1 || id == job.ID || id == job.ParentID || id == job.RootID {
			return job
		}
	}
	return nil
}

// unlessBatchContinues drops the loss of one job while other jobs need ctx's call. A handler that returned it would fail them all.
func unlessBatchContinues(ctx context.Context, err error) error {
	if errors.Is(err, ErrClaimLost) {
		members, _ := ctx.Value(batchMembersKey{}).([]*batchMember)
		if slices.ContainsFunc(members, func(m *batchMember) bool { return m.ctx.Err() == nil }) {
			return nil
		}
	}
	return err
}

// run makes one call.
func (b *batchRunner) run(members []*batchMember) {
	first := members[0]
	ctx, cancel := context.WithCancelCause(bridge.WithBatch(context.WithValue(context.WithoutCancel(first.attempt.ctx), jobKey{}, nil)))
	defer cancel(nil)
	if first.timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, first.timeout, ErrTimeout)
		defer stop()
	}
	contexts, circuits := make([]context.Context, len(members)), map[string]*circuit.Call{}
	for i, m := range members {
		contexts[i], m.shared = m.attempt.ctx, len(members) > 1
		m.attempt.called.Store(true)
		if m.timer != nil {
			m.timer.Reset(m.timeout)
		}
		if circuits[m.circuitKey] == nil {
			circuits[m.circuitKey] = new(circuit.Call)
		}
		m.circuitCall = circuits[m.circuitKey]
		m.circuitCall.Add()
	}
	go cancelAfterAll(ctx, cancel, contexts)

	var err error
	returned := false
	defer func() {
		stack := ""
		if p := recover(); !returned {
			err, stack = panicError(p), string(debug.Stack())
		}
		timedOut := errors.Is(context.Cause(ctx), ErrTimeout)
		for _, m := range members {
			if err != nil {
				m.err, m.callFailed, m.stack = err, true, stack
			}
			if timedOut { // its own timer is slightly later
				m.cancel(ErrTimeout)
			}
		}
	}()
	err = b.call(context.WithValue(ctx, batchMembersKey{}, members), members)
	returned = true
}

// cancelAfterAll cancels a call once the contexts of all its jobs have ended.
func cancelAfterAll(call context.Context, cancel context.CancelCauseFunc, jobs []context.Context) {
	for _, job := range jobs {
		select {
		case <-job.Done():
		case <-call.Done():
			return
		}
	}
	if cause := context.Cause(jobs[0]); !errors.Is(cause, ErrTimeout) { // the call has its own deadline
		cancel(cause)
	}
}

// contain keeps the error of a whole call from ending a job that may not be its cause.
func (m *batchMember) contain(err error) error {
	c := find[controlError](err)
	if c != nil && (m.stack != "" || m.shared && m.callFailed && c.action != actSnooze && c.action != actRetryAfter) {
		return &containedError{err}
	}
	return err
}

// finish corrects the attempt's error after middleware, which may have made the call's error fatal.
func (m *batchMember) finish() {
	a := m.attempt
	a.err, a.panicked, a.stack = m.contain(a.err), m.stack != "", m.stack
}

// containedError is an ordinary failure. It has no Unwrap method, so [find] does not see the control error in it.
type containedError struct{ err error }

func (e *containedError) Error() string { return errorText(e.err) }

// Is lets errors.Is see the original error.
func (e *containedError) Is(target error) bool { return errors.Is(e.err, target) }

// As lets errors.As see the original error.
func (e *containedError) As(target any) bool { return errors.As(e.err, target) }
