package reaper

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/store"
)

// Pass names, as reported by [store.Store.Passes].
const (
	PassRescue  = "rescue"  // rescues the jobs of dead workers and enforces deadlines
	PassUpkeep  = "upkeep"  // creates partitions, unblocks stranded jobs, removes idle queues
	PassPurge   = "purge"   // removes dead letters past their queue's retention
	PassHistory = "history" // removes expired finished jobs, errors and audit rows
)

// noteLimit is the timeout for recording and reporting the end of an interrupted pass. After Stop, stopGrace applies
// instead, so that Stop returns within a second.
const (
	noteLimit = 5 * time.Second
	stopGrace = 700 * time.Millisecond
)

// did is the result of a pass.
type did struct {
	rows   int64
	queues []string
}

// pass is one of a reaper's maintenance tasks.
type pass struct {
	name, field, spec string
	failures          *faultlog.Log // failures of scheduled runs
	// do runs the pass once or, if drain is set, until no work is left. It returns the work done even with an error.
	do func(ctx context.Context, drain *DrainOptions) (did, error)
}

func (r *Reaper) passes() []pass {
	all := []pass{
		{name: PassRescue, field: "Rescue", spec: r.config.Rescue, do: r.rescue},
		{name: PassUpkeep, field: "Upkeep", spec: r.config.Upkeep, do: r.upkeep},
		{name: PassPurge, field: "Purge", spec: r.config.Purge, do: r.purge},
		{name: PassHistory, field: "History", spec: r.config.History, do: r.history},
	}
	for i := range all {
		all[i].failures = faultlog.New(r.config.Logger.With("pass", all[i].name), slog.LevelWarn,
			"coppice: a reaper's pass failed; the next will try again", "coppice: a reaper's pass succeeds again")
	}
	return all
}

// DrainOptions configures [Reaper.Drain]. The zero value is ready to use.
type DrainOptions struct {
	// Progress, if not nil, is called with the running total after each batch of dead letters is purged.
	Progress func(deadLetters int64)
}

func (d *DrainOptions) tell(deadLetters int64) {
	if d != nil && d.Progress != nil {
		d.Progress(deadLetters)
	}
}

// Pass immediately runs every pass once, regardless of the schedules, and advances each bulk operation by one
// step. An error in one pass does not stop the others.
func (r *Reaper) Pass(ctx context.Context) error { return r.all(ctx, nil) }

// Drain is like [Reaper.Pass], but keeps purging until no expired rows can be removed. It scans the whole
// history once.
func (r *Reaper) Drain(ctx context.Context, how DrainOptions) error { return r.all(ctx, &how) }

func (r *Reaper) all(ctx context.Context, drain *DrainOptions) error {
	var failed []error
	for _, p := range r.passes() {
		if ctx.Err() != nil {
			failed = append(failed, ctx.Err())
			break
		}
		failed = append(failed, r.record(ctx, p, drain, func() {}))
	}
	if ctx.Err() == nil {
		failed = append(failed, r.stepBulks(ctx))
	}
	return errors.Join(failed...)
}

// run runs a scheduled pass.
func (r *Reaper) run(p pass) {
	ctx, cancel := context.WithTimeout(r.ctx, passLimit)
	defer cancel()
	var err error
	if p.name == PassRescue {
		err = r.recordWithPatience(ctx, p)
	} else {
		err = r.record(ctx, p, nil, func() {})
	}
	switch {
	case err == nil:
		p.failures.Recovered()
	case r.ctx.Err() == nil:
		p.failures.Failed(err)
	}
}

// recordWithPatience is like record but applies answerLimit to each transaction.
func (r *Reaper) recordWithPatience(ctx context.Context, p pass) error {
	ctx, stop := r.store.WithPatience(ctx, answerLimit<<min(r.unanswered, 3))
	defer stop()
	err := r.record(ctx, p, nil, stop)
	if errors.Is(context.Cause(ctx), store.ErrUnanswered) {
		r.unanswered++
		r.noteOutage()
	} else {
		r.unanswered = 0
	}
	return err
}

// record runs a pass and records its result. The pass runs even if it cannot be recorded. record calls written after
// its last statement, before it waits for OnPass.
func (r *Reaper) record(ctx context.Context, p pass, drain *DrainOptions, written func()) error {
	host, _ := os.Hostname()
	elapsed := faultlog.Stopwatch()
	id, unnoted := r.store.BeginPass(ctx, p.name, host, os.Getpid())
	if p.name == PassRescue {
		r.waited(elapsed())
	}
	what, err := p.do(ctx, drain)
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, store.ErrUnanswered) {
		err = errors.Join(cause, err) // err only says "context canceled"
	}
	if unnoted != nil {
		return errors.Join(err, unnoted)
	}
	noting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(r.noteFor):
		case <-r.over:
		case <-noting.Done():
		}
		cancel()
	})()
	done, unnoted := r.store.EndPass(noting, id, what.rows, what.queues, err)
	if unnoted != nil {
		return errors.Join(err, unnoted)
	}
	written()
	r.report(noting, done)
	return err
}

// report logs the pass if it changed any rows, and calls OnPass.
func (r *Reaper) report(ctx context.Context, p *store.Pass) {
	if p.Rows > 0 {
		r.config.Logger.Info("coppice: a reaper's pass", "pass", p.Name, "rows", p.Rows, "queues", p.Queues, "took", *p.Took)
	}
	if r.config.OnPass != nil {
		r.tell(ctx, *p)
	}
}

// hookLimit is how long a pass waits for OnPass: one that hangs must not stop the schedule for ever.
const hookLimit = 10 * time.Second

var errHookHangs = errors.New("it did not return in time")

// tell calls OnPass, unless an earlier call is taking too long. It stops waiting when ctx ends.
func (r *Reaper) tell(ctx context.Context, p store.Pass) {
	late := time.NewTimer(r.patience)
	defer late.Stop()
	hangs := func() {
		r.hanging.Store(true)
		r.hookFailures.Failed(errHookHangs, "pass", p.Name)
	}
	select {
	case r.telling <- struct{}{}:
	default:
		if r.hanging.Load() { // the earlier call has already timed out
			hangs()
			return
		}
		select {
		case r.telling <- struct{}{}:
			late.Reset(r.patience)
		case <-ctx.Done():
			return
		case <-late.C:
			hangs()
			return
		}
	}
	told := make(chan struct{})
	go func() {
		defer func() {
			<-r.telling
			close(told)
		}()
		cron.Recover(panics{r.config.Logger})(cron.FuncJob(func() { r.config.OnPass(p) })).Run()
	}()
	select {
	case <-told:
		r.hanging.Store(false)
		r.hookFailures.Recovered()
	case <-ctx.Done():
	case <-late.C:
		hangs()
	}
}

// panics logs what cron recovers from, such as a panic of OnPass.
type panics struct{ logger *slog.Logger }

// Info does nothing, because cron does not report panics through it.
func (panics) Info(string, ...any) {}

func (p panics) Error(err error, _ string, more ...any) {
	p.logger.Error("coppice: a reaper's pass panicked; the next will still run", append([]any{"error", err}, more...)...)
}
