package pglocal

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLockWaitsUntilReleasedOrCancelled(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "lock")
	unlock, err := lockFile(t.Context(), path)
	require.NoError(t, err)
	_, err = tryLock(path, exclusive)
	require.ErrorIs(t, err, errLocked)

	ctx, cancel := context.WithTimeout(t.Context(), 3*pollInterval)
	defer cancel()
	_, err = lockFile(ctx, path)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "starting or stopping the database")

	got := make(chan func())
	go func() {
		unlock, err := lockFile(t.Context(), path)
		if err != nil {
			t.Error(err)
		}
		got <- unlock
	}()
	unlock()
	select {
	case unlock := <-got:
		unlock()
	case <-time.After(10 * time.Second):
		t.Error("the lock was not handed on")
	}
}
