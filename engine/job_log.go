package engine

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"

	"github.com/coppicehq/coppice/engine/internal/logwriter"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/queues"
)

// Logger returns a logger for the attempt's log, which "coppice job logs" and [store.Store.JobLogs] read. The log gets records
// of all levels, and keeps its first 16 KiB and its last 48 KiB. By default it is stored while the attempt runs, and kept if that
// fails: see [store.Store.KeepLogs]. Records also go to the worker's logger, with [JobInfo.LogAttrs].
//
// Outside handlers, where [JobFrom] returns nil, it returns the default logger.
func (j *JobInfo) Logger() *slog.Logger {
	if j == nil || j.runner == nil {
		return slog.Default()
	}
	stored := slog.NewTextHandler(j.LogWriter(), &slog.HandlerOptions{Level: slog.LevelDebug})
	return slog.New(slog.NewMultiHandler(stored, j.runner.config.Logger.Handler().WithAttrs(j.LogAttrs())))
}

// LogWriter returns a writer to the log of [JobInfo.Logger], for a command's output or another logging library. It is safe for
// concurrent use, takes any bytes, and never fails or waits for the database. After the attempt, it discards them.
func (j *JobInfo) LogWriter() io.Writer {
	if j == nil || j.runner == nil {
		return io.Discard
	}
	return logWriter{j.attempt}
}

// attemptLog is the log of an attempt, which its first write opens.
type attemptLog struct {
	opened   atomic.Pointer[logwriter.Log]
	ended    atomic.Bool
	expected atomic.Bool // expectLog has succeeded
}

type logWriter struct{ a *jobAttempt }

func (w logWriter) Write(p []byte) (int, error) {
	a := w.a
	if a.log.opened.Load() == nil {
		r, c := a.info.runner, a.claim
		entry := joblog.Entry{Fence: c.Fence, Worker: r.ID(), Version: r.config.Version, Kind: c.Kind, Attempt: c.Attempt, Round: c.Round}
		l := r.jobLogs.Open(entry, a.keepsLog)
		if !a.log.opened.CompareAndSwap(nil, l) || a.log.ended.Load() {
			l.End(joblog.OK)
		}
	}
	return a.log.opened.Load().Write(p)
}

// Keep makes the queue keep what was written like the log of a failure. "coppice work" calls it if only the log says why an encrypted
// job was skipped or cancelled.
func (w logWriter) Keep() {
	if l := w.a.log.opened.Load(); l != nil {
		l.Keep()
	}
}

// keepsLog reports whether the job's queue keeps a log with a status.
func (a *jobAttempt) keepsLog(status string) bool {
	keep := a.fetcher.settings.keepLogs.Load()
	return keep == queues.LogsAll || keep != queues.LogsNone && status != joblog.OK && status != joblog.Snoozed
}

// logged reports whether the attempt has written to its log.
func (a *jobAttempt) logged() bool {
	l := a.log.opened.Load()
	return l != nil && !l.Empty()
}

// loggedSuccess reports whether the attempt has a log that its queue keeps even if it succeeds.
func (a *jobAttempt) loggedSuccess() bool { return a.logged() && a.keepsLog(joblog.OK) }

// expectLog records that the attempt has a log, for an outcome that the settler does not write. A failure must not affect the job, so
// callers try once before they write the outcome, and once after.
func (a *jobAttempt) expectLog(ctx context.Context) {
	if !a.loggedSuccess() || a.log.expected.Load() {
		return
	}
	r := a.info.runner
	ctx, cancel := context.WithTimeout(ctx, r.config.callTimeout(0))
	defer cancel()
	a.log.expected.Store(joblog.Expect(ctx, r.client.db, joblog.Expected{Fence: a.claim.Fence}) == nil)
}

// endLog ends the attempt's log, once its outcome is decided.
func (a *jobAttempt) endLog() {
	a.log.ended.Store(true)
	switch l := a.log.opened.Load(); {
	case l == nil:
	case a.panicked:
		l.End(joblog.Failed)
	case a.cause != nil && !errors.Is(a.cause, ErrTimeout) && !a.finished():
		l.End(joblog.Interrupted)
	case Failed(a.err), a.err != nil && a.inFlight != "":
		l.End(joblog.Failed)
	case isSnooze(a.err):
		l.End(joblog.Snoozed)
	default:
		l.End(joblog.OK)
	}
}

// isSnooze reports whether the handler or an open circuit has postponed the job.
func isSnooze(err error) bool {
	c := find[controlError](err)
	return c != nil && (c.action == actSnooze || c.action == actPostpone)
}
