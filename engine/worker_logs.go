package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/util/faultlog"
	"github.com/coppicehq/coppice/tree"
)

// maxDeadLines is how many dead jobs are logged with their errors per [faultlog.Every]. An outage may kill thousands
// per second, and all of them are in the dead-letter queue.
const maxDeadLines = 50

// workerLogs holds a worker's rate-limited logs, and writes its lines about single jobs.
type workerLogs struct {
	logger *slog.Logger
	warned sync.Map // warnings already logged; keys are of type warning

	claimFailures  *faultlog.Log
	rejectedClaims *faultlog.Log // the database rejects claiming or starting some jobs
	leaseFailures  *faultlog.Log
	fanOutFailures *faultlog.Log
	stepFailures   *faultlog.Log
	startFailures  *faultlog.Log
	deadJobs       *faultlog.Log
	failedAttempts *faultlog.Log
	panics         *faultlog.Log
	lateErrors     *faultlog.Log
	noReaper       *faultlog.Log
	notListening   *faultlog.Log
}

// warning identifies a message that a worker logs once per kind.
type warning struct{ message, kind string }

func newWorkerLogs(logger *slog.Logger) *workerLogs {
	warn := func(failure, recovery string) *faultlog.Log {
		return faultlog.New(logger, slog.LevelWarn, failure, recovery)
	}
	return &workerLogs{
		logger:        logger,
		claimFailures: warn("coppice: claim failed; trying again", "coppice: claims succeed again"),
		rejectedClaims: faultlog.New(logger, slog.LevelError,
			"coppice: the database rejects claiming or starting some jobs; they are skipped and tried again later, while others run", ""),
		leaseFailures:  warn("coppice: lease not renewed; trying again", "coppice: the lease is renewed again"),
		fanOutFailures: warn("coppice: fan-out not written yet; trying again", "coppice: fan-outs are written again"),
		stepFailures: warn("coppice: could not record the start of a once-only step, so it has not run; trying again",
			"coppice: once-only steps can be recorded again"),
		startFailures:  faultlog.Events(logger, slog.LevelWarn, "coppice: could not start a job; it keeps its attempt and will be tried again", 1),
		deadJobs:       faultlog.Events(logger, slog.LevelWarn, "coppice: job is dead", maxDeadLines),
		failedAttempts: faultlog.Events(logger, slog.LevelInfo, "coppice: an attempt failed and will be tried again", 1),
		panics: faultlog.Events(logger, slog.LevelWarn,
			"coppice: a handler panicked and will be tried again; coppice job show --stacks prints the stack trace", 1),
		lateErrors: faultlog.Events(logger, slog.LevelWarn,
			"coppice: a handler was interrupted during or after its commit, which succeeded; the outcome is kept", 1),
		noReaper: faultlog.Once(logger, slog.LevelWarn,
			"coppice: no reaper is rescuing the jobs of dead workers: they stay running",
			"coppice: the jobs of dead workers are being rescued again"),
		notListening: faultlog.Once(logger, slog.LevelWarn,
			"coppice: not listening for wake-ups; polling for jobs and trying again; set PollOnly if LISTEN is unavailable",
			"coppice: listening for wake-ups again"),
	}
}

// flush writes the lines about jobs that rate limits have delayed.
func (l *workerLogs) flush() {
	l.startFailures.Flush()
	l.deadJobs.Flush()
	l.failedAttempts.Flush()
	l.panics.Flush()
	l.lateErrors.Flush()
}

// job logs a line with the attributes of a claimed job.
func (l *workerLogs) job(level slog.Level, message string, c *claim.Claim, more ...slog.Attr) {
	if l.logger.Enabled(context.Background(), level) {
		l.logger.LogAttrs(context.Background(), level, message, append(newJobInfo(c, nil).LogAttrs(), more...)...)
	}
}

// failed logs an attempt that returned an error.
func (l *workerLogs) failed(c *claim.Claim, e *settle.Outcome) {
	switch e.End {
	case settle.Dead:
		var attrs []any
		for _, attr := range newJobInfo(c, nil).LogAttrs() {
			attrs = append(attrs, attr)
		}
		l.deadJobs.Failed(errors.New(e.Error), append(attrs, "reason", string(e.Reason))...)
	case settle.Retry:
		log := l.failedAttempts
		if e.Outcome == tree.OutcomePanic { // a bug, which could otherwise go unnoticed for hours until the job dies
			log = l.panics
		}
		log.Failed(errors.New(e.Error), "job_id", int64(c.ID), "kind", c.Kind, "attempt", c.Attempt)
		l.job(slog.LevelDebug, "coppice: attempt failed", c, slog.String("outcome", string(e.Outcome)),
			slog.String("error", e.Error), slog.Duration("retry_in", e.Delay))
	default:
		l.job(slog.LevelDebug, "coppice: attempt ended", c, slog.String("error", e.Error))
	}
}

// completed logs the jobs whose completion the database has just confirmed.
func (l *workerLogs) completed(batch []settle.Outcome, result *settle.Result) {
	if !l.logger.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	for i := range batch {
		if e := &batch[i]; e.End == settle.Completed && !slices.Contains(result.Lost, e.Fence) {
			l.logger.Debug("coppice: job completed", "job_id", int64(e.ID), "queue", e.Queue, "round", e.Round)
		}
	}
}

// unrecorded logs that the worker stops with unwritten outcomes or fan-outs, and returns the error for Stop. It returns
// nil if there are none. writeErr is the settler's latest error; abandoned fan-outs have logged their own.
func (l *workerLogs) unrecorded(outcomes, fanOuts int, writeErr error) error {
	n := outcomes + fanOuts
	if n == 0 {
		return nil
	}
	err, attrs := fmt.Errorf("%w: %d jobs", ErrUnrecorded, n), []any{"jobs", n}
	if writeErr != nil && outcomes > 0 {
		err, attrs = fmt.Errorf("%w: %w", err, writeErr), append(attrs, "error", writeErr)
	}
	l.logger.Warn("coppice: the worker stops without having written every outcome; those jobs run again when its lease expires", attrs...)
	return err
}

// warnOnce logs a warning the first time that it occurs for the job's kind.
func (l *workerLogs) warnOnce(job *JobInfo, message string) {
	if _, logged := l.warned.LoadOrStore(warning{message, job.Kind}, true); !logged {
		l.logger.LogAttrs(context.Background(), slog.LevelWarn, message, job.LogAttrs()...)
	}
}

// warnIfOwnDuplicate warns if a handler inserted nothing because its own job holds the dedup key. That was probably
// meant to be the job's next run, which then does not exist.
func (l *workerLogs) warnIfOwnDuplicate(job *JobInfo, inserted []Receipt) {
	if slices.ContainsFunc(inserted, func(r Receipt) bool { return r.Duplicate && r.ID == job.ID }) {
		l.warnOnce(job, "coppice: a handler's insert was skipped because its own job holds the dedup key until it ends; "+
			"give the next run a different key, or return Snooze")
	}
}
