package faultlog

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// broken is a log handler whose methods all panic.
type broken struct{}

func (broken) Enabled(context.Context, slog.Level) bool  { panic("enabled") }
func (broken) Handle(context.Context, slog.Record) error { panic("handle") }
func (broken) WithAttrs([]slog.Attr) slog.Handler        { panic("attrs") }
func (broken) WithGroup(string) slog.Handler             { panic("group") }

func TestAGuardedLogDoesNotPanic(t *testing.T) {
	t.Parallel()
	logger := Guard(slog.New(broken{}))
	logger.With("a", 1).WithGroup("g").Error("lost")
	require.Error(t, logger.Handler().Handle(t.Context(), slog.Record{}))
	require.Same(t, logger, Guard(logger))
	Guard(nil).Error("discarded")
}

// blocking is a log handler that blocks until release is closed.
type blocking struct {
	slog.Handler
	release chan struct{}
	written chan string
}

func (b blocking) Handle(_ context.Context, r slog.Record) error {
	<-b.release
	b.written <- r.Message
	return nil
}

func TestCallersDoNotWaitForABlockedHandler(t *testing.T) {
	t.Parallel()
	b := blocking{slog.NewTextHandler(io.Discard, nil), make(chan struct{}), make(chan string, 2*maxPending)}
	logger := Guard(slog.New(b))
	for range maxPending {
		logger.Info("kept")
	}
	require.ErrorIs(t, logger.Handler().Handle(t.Context(), slog.Record{Message: "lost"}), errStuck)
	close(b.release)
	for range maxPending {
		require.Equal(t, "kept", <-b.written)
	}
	require.Eventually(t, func() bool { return len(logger.Handler().(guarded).writes.pending) == 0 }, 2*time.Minute, time.Millisecond)
	logger.Info("as before")
	require.Equal(t, "as before", <-b.written)
}
