// Package logwriter buffers what a worker's attempts log, and saves it in batches for which neither handlers nor outcomes wait
// (docs/internals/logs.md).
package logwriter

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

const (
	interval     = time.Second     // between saves of running logs
	slowInterval = 5 * time.Second // for a log that has hardly grown, because each save rewrites it
	runningBytes = 128 << 10       // of running logs in one interval
	batchBytes   = 1 << 20
	queuedBytes  = 64 << 20 // of ended logs, beyond which more are dropped
	rowBytes     = 512      // what a log counts for apart from its text
	saveTimeout  = 30 * time.Second
)

var errBehind = errors.New("too many logs are waiting")

// Writer saves the logs of one worker.
type Writer struct {
	save              func(context.Context, []joblog.Entry) error
	wake              chan struct{} // cap 1: a log has ended
	failures, dropped *faultlog.Log

	mu      sync.Mutex // protects following fields; lock it after a log's
	running map[*Log]struct{}
	ended   []joblog.Entry
	bytes   int // of ended
	lost    int // logs dropped and not yet reported
}

// New returns a writer, which saves nothing until Run or Flush is called.
func New(logger *slog.Logger, save func(context.Context, []joblog.Entry) error) *Writer {
	return &Writer{
		save: save, wake: make(chan struct{}, 1), running: map[*Log]struct{}{},
		failures: faultlog.New(logger, slog.LevelWarn, "coppice: could not save job logs; jobs are not affected", ""),
		dropped:  faultlog.New(logger, slog.LevelWarn, "coppice: job logs are dropped; jobs are not affected", ""),
	}
}

// Log is the log of one attempt. It is safe for concurrent use.
type Log struct {
	writer  *Writer
	keeps   func(status string) bool
	savedAt time.Time // at first, when it was opened; Run owns it

	mu      sync.Mutex // protects following fields
	entry   joblog.Entry
	buffer  joblog.Buffer
	saved   int64 // its size at the last save
	visible bool  // it may have been saved while it ran
}

// Open starts the log of an attempt, which must be ended. keeps reports whether its queue keeps logs with a status.
func (w *Writer) Open(attempt joblog.Entry, keeps func(status string) bool) *Log {
	attempt.Status = joblog.Running
	l := &Log{writer: w, keeps: keeps, savedAt: time.Now(), entry: attempt}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running[l] = struct{}{}
	return l
}

// Write implements io.Writer. It never fails, and has no effect once the log has ended.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entry.Status != joblog.Running {
		return len(p), nil
	}
	return l.buffer.Write(p)
}

// Keep makes queues keep the log like that of a failure, however the attempt ends.
func (l *Log) Keep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entry.Keep = true
}

// Empty reports whether nothing was written.
func (l *Log) Empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buffer.Size() == 0
}

// String returns the log as readers get it.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buffer.Text().String()
}

// End queues the log to be saved, if its queue keeps it or followers need its end. Only the first call counts.
func (l *Log) End(status string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entry.Status != joblog.Running {
		return
	}
	l.entry.Status = status
	e, w := l.entry, l.writer
	if l.visible || l.keeps(status) || e.Keep && l.keeps(joblog.Failed) {
		e.Log = l.buffer.Text()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.running, l)
	switch {
	case e.Log.Size() == 0:
	case w.bytes > queuedBytes:
		w.lost++
	default:
		w.ended, w.bytes = append(w.ended, e), w.bytes+sizeOf(&e)
		select {
		case w.wake <- struct{}{}:
		default: // a signal is pending
		}
	}
}

func sizeOf(e *joblog.Entry) int { return rowBytes + len(e.Log.Head) + len(e.Log.Tail) }

// Run saves logs until ctx ends. A save that this interrupts is left to [Writer.Flush].
func (w *Writer) Run(ctx context.Context) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			w.saveRunning(ctx)
		case <-w.wake:
			_ = w.Flush(ctx)
		}
	}
}

// Flush saves the logs that have ended so far, and tries until ctx ends. It must not be called during Run.
func (w *Writer) Flush(ctx context.Context) error {
	w.mu.Lock()
	left, lost := w.ended, w.lost
	w.lost = 0
	w.mu.Unlock()
	if lost > 0 {
		w.dropped.Failed(errBehind, "logs", lost)
	}
	for try := 0; len(left) > 0; {
		n, bytes := 0, 0
		for ; n < len(left) && (n == 0 || bytes < batchBytes>>try); n++ { // the size may be why it failed
			bytes += sizeOf(&left[n])
		}
		err := w.try(ctx, left[:n])
		if err != nil && !permanent(err) {
			if backoff.Sleep(ctx, backoff.Delay(50*time.Millisecond, interval, try)) != nil {
				return err
			}
			try++
			continue
		}
		w.mu.Lock()
		clear(w.ended[:n])
		w.ended, w.bytes, left, try = w.ended[n:], w.bytes-bytes, left[n:], 0
		w.mu.Unlock()
	}
	return nil
}

func permanent(err error) bool {
	return pgdb.IsRejected(err) || pgdb.IsPermissionDenied(err) || pgdb.IsPoolClosed(err) || errors.Is(err, payload.ErrEncrypt)
}

func (w *Writer) try(ctx context.Context, batch []joblog.Entry) error {
	limited, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	err := w.save(limited, batch)
	if err != nil && ctx.Err() == nil {
		w.failures.Failed(err, "logs", len(batch))
	}
	return err
}

// saveRunning saves the running logs that have waited longest.
func (w *Writer) saveRunning(ctx context.Context) {
	w.mu.Lock()
	logs := slices.Collect(maps.Keys(w.running))
	w.mu.Unlock()
	slices.SortFunc(logs, func(a, b *Log) int { return a.savedAt.Compare(b.savedAt) })
	var batch []joblog.Entry
	var due []*Log
	for i, bytes := 0, 0; i < len(logs) && bytes < runningBytes; i++ {
		if e, ok := logs[i].snapshot(); ok {
			batch, due, bytes = append(batch, e), append(due, logs[i]), bytes+sizeOf(&e)
		}
	}
	if len(batch) == 0 || w.try(ctx, batch) != nil {
		return
	}
	for i, l := range due {
		l.mu.Lock()
		l.saved = batch[i].Log.Size()
		l.mu.Unlock()
	}
}

// snapshot returns a running log if it is due to be saved.
func (l *Log) snapshot() (e joblog.Entry, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	grown, wait := l.buffer.Size()-l.saved, interval/2
	if stored := min(l.saved, joblog.MaxBytes); stored > joblog.HeadBytes && grown < stored/16 {
		wait = slowInterval - interval/2
	}
	if grown == 0 || time.Since(l.savedAt) < wait || l.entry.Status != joblog.Running || !l.keeps(joblog.Running) {
		return e, false
	}
	e, l.visible, l.savedAt = l.entry, true, time.Now()
	e.Log = l.buffer.Text()
	return e, true
}
