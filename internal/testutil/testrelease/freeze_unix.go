//go:build unix

package testrelease

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Freeze stops a child process between two of its transactions, for which a migration would wait. SIGCONT wakes it.
func Freeze(t testing.TB, process *os.Process, pool *pgxpool.Pool) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, process.Signal(syscall.SIGSTOP))
		_, err := syscall.Wait4(process.Pid, new(syscall.WaitStatus), syscall.WUNTRACED, nil)
		require.NoError(c, err)
		var open int
		err = pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()`).Scan(&open)
		if !assert.NoError(c, err) || !assert.Zero(c, open) {
			require.NoError(c, process.Signal(syscall.SIGCONT))
		}
	}, time.Minute, 20*time.Millisecond)
}
