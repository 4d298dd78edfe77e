//go:build unix

package pglocal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Programs that share a cluster must all use flock(2).
func TestLocksConflictWithPlainFlock(t *testing.T) {
	t.Parallel()
	file, err := os.Create(filepath.Join(t.TempDir(), "lock"))
	require.NoError(t, err)
	defer func() { _ = file.Close() }()
	flock := func(how int) error { return unix.Flock(int(file.Fd()), how|unix.LOCK_NB) }

	require.NoError(t, flock(unix.LOCK_EX))
	for _, mode := range []lockMode{exclusive, shared} {
		_, err = tryLock(file.Name(), mode)
		require.ErrorIs(t, err, errLocked)
	}

	require.NoError(t, flock(unix.LOCK_SH))
	unlock, err := tryLock(file.Name(), shared)
	require.NoError(t, err)
	unlock()
	require.NoError(t, flock(unix.LOCK_UN))

	unlock, err = tryLock(file.Name(), exclusive)
	require.NoError(t, err)
	require.ErrorIs(t, flock(unix.LOCK_SH), unix.EWOULDBLOCK)
	unlock()
	require.NoError(t, flock(unix.LOCK_EX))
}
