package engine

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// driverHandle keeps the embedded field of [Worker] unexported.
type driverHandle = bridge.Handle

// driver runs the attempts of a worker that is never started, for package enginetest.
type driver struct{ w *Worker }

// Kinds implements [bridge.Worker].
func (d driver) Kinds() (work, finalize []string) {
	assigned := d.w.env.assigned.Load()
	return assigned.workKinds, assigned.finalizeKinds
}

// IsPaged implements [bridge.Worker].
func (d driver) IsPaged(kind string) bool {
	h := d.w.env.assigned.Load().handlers.work[kind]
	return h != nil && h.options.paged
}

// FormerNames implements [bridge.Worker].
func (d driver) FormerNames() map[string][]string {
	return d.w.env.assigned.Load().handlers.formerNames()
}

// IsHandlerContext implements [bridge.Worker].
func (d driver) IsHandlerContext(ctx context.Context) bool {
	job := JobFrom(ctx)
	if members, ok := ctx.Value(batchMembersKey{}).([]*batchMember); ok && job == nil {
		job = members[0].attempt.info
	}
	return job != nil && (job.runner == d.w.runner || job.runner.siblings == d.w.env.nodes)
}

// SetStore implements [bridge.Worker].
func (d driver) SetStore(s bridge.Store) { d.w.env.store = s }

// SetInsert implements [bridge.Worker].
func (d driver) SetInsert(f func(*tree.Plan) []enqueue.Inserted) { d.w.env.client.fakeInsert = f }

// Serve implements [bridge.Worker].
func (d driver) Serve(id tree.WorkerID, queues []string) {
	d.w.env.id.Store(int64(id))
	set := d.w.fetchers
	for _, queue := range queues {
		if set.byQueue()[queue] == nil {
			set.byQueue()[queue] = newFetcher(set, queue, 1)
		}
		set.byQueue()[queue].slots.Store(1) // so that no batch waits for a second job
	}
}

// ReadSettings implements [bridge.Worker].
func (d driver) ReadSettings(ctx context.Context) error { return d.w.fetchers.refreshSettings(ctx) }

// Run implements [bridge.Worker].
func (d driver) Run(claimed *claim.Claim) (ran bridge.Ran) {
	r := d.w.runner
	claimed.TakenAt = time.Now()
	r.held.Take([]claim.Claim{*claimed})
	var a *jobAttempt // stays nil if a circuit postpones the job
	handle := r.handle
	r.handle = func(ctx context.Context, job *JobInfo) error {
		a = job.attempt
		return handle(ctx, job)
	}
	done := make(chan struct{})
	go func() { // the handler may end its goroutine
		defer close(done)
		r.run(d.w.fetchers.byQueue()[claimed.Queue], claimed)
	}()
	<-done
	r.fanOuts.wait()
	r.handle = handle
	if a != nil {
		ran.Result, ran.Err, ran.Stack = a.result, a.err, a.stack
		if l := a.log.opened.Load(); l != nil {
			ran.Log = l.String()
		}
	}
	ran.Outcomes = r.settler.Take()
	return ran
}

// Settled implements [bridge.Worker].
func (d driver) Settled(batch []settle.Outcome, result *settle.Result) { d.w.settled(batch, result) }

// Interrupt implements [bridge.Worker].
func (d driver) Interrupt(cause error) { d.w.env.held.LoseAll(cause) }

// CallInstead implements [bridge.Worker].
func (driver) CallInstead(ctx context.Context, f func() error) error {
	job := JobFrom(ctx)
	if job == nil || job.attempt == nil || job.attempt.once != onceMarked {
		return f()
	}
	return job.attempt.callOnceOnly(ctx, func() error {
		job.attempt.called.Store(true)
		return f()
	})
}

// ApplyDirectives implements [bridge.Worker].
func (d driver) ApplyDirectives(ctx context.Context) { d.w.env.applyDirectives(ctx) }

// FlushHooks implements [bridge.Worker].
func (d driver) FlushHooks(ctx context.Context) error { return d.w.env.client.hooks.flush(ctx) }

// FlushLogs implements [bridge.Worker].
func (d driver) FlushLogs(ctx context.Context) error { return d.w.env.jobLogs.Flush(ctx) }

// SkipTime implements [bridge.Worker].
func (d driver) SkipTime(by time.Duration) { d.w.runner.circuits.SkipTime(by) }

// Close implements [bridge.Worker].
func (d driver) Close() {
	d.w.env.stopping.Store(true)
	d.w.runner.cancelHandlers()
	d.w.runner.fanOuts.abandon()
	d.w.env.logs.flush()
}
