package reaper

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/store/storetype"
)

// Names of the passes.
const (
	PassRescue  = "rescue"  // rescues the jobs of dead workers and enforces deadlines
	PassUpkeep  = "upkeep"  // creates partitions, unblocks stranded jobs, removes idle queues
	PassPurge   = "purge"   // removes dead letters past their queue's retention
	PassHistory = "history" // removes expired finished jobs, errors and audit rows
)

// Pass is the record of one pass. Its Took field is never nil in OnPass.
type Pass = storetype.Pass

// passTimeout is the timeout of one pass, so that a hung database does not stop the schedule forever.
const passTimeout = time.Minute

// rescueTxTimeout is the timeout for one transaction of a scheduled rescue pass, so that a dead connection does not delay
// rescues for passTimeout. It is well above the time that such a transaction waits for locks. It doubles with each
// consecutive pass that exceeds it, up to a factor of eight, because the server may just be slow.
const rescueTxTimeout = 10 * time.Second

// defaultRecordTimeout is the timeout for recording and reporting the end of an interrupted pass. After Stop,
// stopGrace applies instead, so that Stop returns within a second.
const (
	defaultRecordTimeout = 5 * time.Second
	stopGrace            = 700 * time.Millisecond
)

// result is what a pass has changed.
type result struct {
	rows   int64
	queues []string
}

// task defines one kind of pass.
type task struct {
	name, field, spec string
	failures          *faultlog.Log // failures of scheduled runs
	// do runs the pass once or, if drain is set, until no work is left. It returns the work done even with an error.
	do func(ctx context.Context, drain *DrainOptions) (result, error)
}

func (r *Reaper) tasks() []task {
	all := []task{
		{name: PassRescue, field: "Rescue", spec: r.config.Rescue, do: r.rescue},
		{name: PassUpkeep, field: "Upkeep", spec: r.config.Upkeep, do: r.upkeep},
		{name: PassPurge, field: "Purge", spec: r.config.Purge, do: r.purge},
		{name: PassHistory, field: "History", spec: r.config.History, do: r.history},
	}
	for i := range all {
		all[i].failures = faultlog.New(r.config.Logger.With("pass", all[i].name), slog.LevelWarn,
			"coppice: reaper pass failed; the next will try again", "coppice: reaper pass succeeds again")
	}
	return all
}

// DrainOptions configures [Reaper.Drain]. The zero value is ready to use.
type DrainOptions struct {
	// Progress, if not nil, is called with the running total after each batch of dead letters is purged.
	Progress func(deadLetters int64)
}

// Pass immediately runs every pass once, regardless of the schedules, and advances each bulk operation by one
// step. An error in one pass does not stop the others.
func (r *Reaper) Pass(ctx context.Context) error { return r.runAll(ctx, nil) }

// Drain is like [Reaper.Pass], but keeps purging until no expired rows can be removed. It scans the whole
// history once.
func (r *Reaper) Drain(ctx context.Context, opts DrainOptions) error { return r.runAll(ctx, &opts) }

func (r *Reaper) runAll(ctx context.Context, drain *DrainOptions) error {
	if r.isCoordinator(ctx) {
		return r.runAllOnNodes(ctx, drain)
	}
	if err := r.checkSchema(ctx); err != nil { // one error instead of one for each pass
		return err
	}
	var errs []error
	for _, t := range r.tasks() {
		if ctx.Err() != nil {
			errs = append(errs, ctx.Err())
			break
		}
		errs = append(errs, r.record(ctx, t, drain, func() {}))
	}
	if ctx.Err() == nil {
		errs = append(errs, r.stepBulks(ctx))
	}
	return errors.Join(errs...)
}

// runScheduled runs a scheduled pass and logs its failure.
func (r *Reaper) runScheduled(t task) {
	ctx, cancel := context.WithTimeout(r.ctx, passTimeout)
	defer cancel()
	var err error
	if t.name == PassRescue {
		err = r.recordWithTxTimeout(ctx, t)
	} else {
		err = r.record(ctx, t, nil, func() {})
	}
	switch {
	case err == nil:
		t.failures.Recovered()
	case r.ctx.Err() == nil:
		t.failures.Failed(err)
	}
}

// recordWithTxTimeout is like record but applies rescueTxTimeout to each transaction.
func (r *Reaper) recordWithTxTimeout(ctx context.Context, t task) error {
	ctx, stop := r.db.WithTxTimeout(ctx, backoff.Delay(rescueTxTimeout, 8*rescueTxTimeout, r.rescueTimeouts))
	defer stop()
	err := r.record(ctx, t, nil, stop)
	if errors.Is(context.Cause(ctx), pgdb.ErrNoResponse) {
		r.rescueTimeouts++
		r.recordOutage()
	} else {
		r.rescueTimeouts = 0
	}
	return err
}

// record runs a pass and records its result. The pass runs even if it cannot be recorded. record calls recorded
// after its last statement, before it waits for OnPass.
func (r *Reaper) record(ctx context.Context, t task, drain *DrainOptions, recorded func()) error {
	began := time.Now()
	if err := r.checkSchema(ctx); err != nil {
		return err
	}
	id, recordErr := r.recordStart(ctx, t.name)
	if t.name == PassRescue {
		r.observeLatency(time.Since(began))
	}
	res, err := t.do(ctx, drain)
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, pgdb.ErrNoResponse) {
		err = errors.Join(cause, err) // err only says "context canceled"
	}
	if recordErr != nil {
		return errors.Join(err, recordErr)
	}
	recordCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(r.recordTimeout):
		case <-r.graceOver:
		case <-recordCtx.Done():
		}
		cancel()
	})()
	pass, recordErr := retention.EndPass(recordCtx, r.db, id, res.rows, res.queues, err)
	if recordErr != nil {
		return errors.Join(err, recordErr)
	}
	recorded()
	if pass.Rows > 0 {
		r.config.Logger.Info("coppice: reaper pass finished",
			"pass", pass.Name, "rows", pass.Rows, "queues", pass.Queues, "took", *pass.Took)
	}
	retention.ReportPass(r.db, *pass)
	r.hook.call(recordCtx, *pass)
	return err
}

// recordStart records the start of a pass, and returns the record's id. Stop interrupts it only after its grace period, because
// an interrupted commit may still succeed, and that record would then never get an end.
func (r *Reaper) recordStart(ctx context.Context, name string) (int64, error) {
	startCtx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	done := startCtx.Done()
	defer context.AfterFunc(ctx, func() {
		if r.ctx.Err() != nil {
			select {
			case <-r.graceOver:
			case <-done:
			}
		}
		if errors.Is(ctx.Err(), context.Canceled) { // a deadline is copied below, so that it still reads as a timeout
			cancel(context.Cause(ctx))
		}
	})()
	if deadline, ok := ctx.Deadline(); ok {
		var release context.CancelFunc
		startCtx, release = context.WithDeadline(startCtx, deadline)
		defer release()
	}
	host, _ := os.Hostname()
	return retention.BeginPass(startCtx, r.db, name, host, os.Getpid(), !r.config.NoDefaultRetention)
}
