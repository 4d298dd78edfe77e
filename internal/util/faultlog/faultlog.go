// Package faultlog logs persistent failures, such as those during a database outage, without flooding the log. It
// also measures outages, and protects jobs from a log handler that panics or blocks.
package faultlog

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Every is the period in which a [Log] writes a limited number of lines.
const Every = 30 * time.Second

// Log rate-limits one kind of failure. It writes the first at once, then a limited number of lines per [Every], each
// with the number of suppressed failures, and one line on recovery. It is safe for concurrent use.
type Log struct {
	logger   *slog.Logger
	level    slog.Level
	failure  string // message of a failure
	recovery string // message of the recovery
	once     bool
	events   bool
	maxLines int // per Every

	mu          sync.Mutex // protects following fields
	periodStart time.Time  // when the current Every began
	lines       int        // written since then
	failing     bool       // a line was logged, and success has not followed
	suppressed  int        // failures since that line
	lastAttrs   []any      // attributes of the last of them
}

// New returns a log that writes one line per [Every]. failure and recovery are the messages.
func New(logger *slog.Logger, level slog.Level, failure, recovery string) *Log {
	return &Log{logger: logger, level: level, failure: failure, recovery: recovery, maxLines: 1}
}

// Events returns a log that writes up to maxLines lines per [Every], for unrelated failures. It has no recovery line.
// So that all failures are counted, the last suppressed one is written when the period ends, or by [Log.Flush].
func Events(logger *slog.Logger, level slog.Level, failure string, maxLines int) *Log {
	return &Log{logger: logger, level: level, failure: failure, events: true, maxLines: maxLines}
}

// Once returns a log that writes a single line until the recovery, for a condition that may be permanent.
func Once(logger *slog.Logger, level slog.Level, failure, recovery string) *Log {
	return &Log{logger: logger, level: level, failure: failure, recovery: recovery, once: true, maxLines: 1}
}

// Failed logs a failure, or counts it if enough lines were written. attrs are added to the line.
func (l *Log) Failed(err error, attrs ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.periodStart) >= Every {
		l.periodStart, l.lines = time.Now(), 0
	}
	attrs = append(attrs, "error", err)
	if l.once && l.failing || l.lines >= l.maxLines {
		l.lastAttrs = attrs
		if l.suppressed++; l.suppressed == 1 && l.events {
			time.AfterFunc(Every-time.Since(l.periodStart), l.Flush)
		}
		return
	}
	l.writeLocked(attrs)
}

func (l *Log) writeLocked(attrs []any) {
	if l.suppressed > 0 {
		attrs = append(attrs, "failures_since", l.suppressed)
	}
	l.failing, l.suppressed, l.lastAttrs = true, 0, nil
	l.lines++
	l.logger.Log(context.Background(), l.level, l.failure, attrs...)
}

// Flush writes the last suppressed failure of an [Events] log. Call it when no more will follow.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.suppressed > 0 {
		l.periodStart, l.lines = time.Now(), 0
		l.suppressed--
		l.writeLocked(l.lastAttrs)
	}
}

// Recovered logs the end of a failure that was logged; otherwise it does nothing.
func (l *Log) Recovered() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failing {
		l.failing = false
		l.logger.InfoContext(context.WithValue(context.Background(), endsKey{}, l.level), l.recovery)
	}
}

type endsKey struct{}

// Ends returns the level of the failure whose recovery is being logged with ctx, so that a handler that shows the one can show
// the other. For any other line it returns false.
func Ends(ctx context.Context) (slog.Level, bool) {
	level, ok := ctx.Value(endsKey{}).(slog.Level)
	return level, ok
}
