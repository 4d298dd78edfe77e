//go:build unix

package chaos_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// The test replaces workers one at a time, as a deployment does, during jobs that outlast the grace period.
func TestRollingRestartsCostNoAttemptsAndCauseNoDeadLetters(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer startReaper(t, client)()
	replaced := &fault{t: t, name: "rolling restart during jobs that outlast the grace period", pool: db.Pool}
	jobs := 0
	j := newJournal(t)
	next := func() *process { return spawn(t, db.URL, j.env(), leaseEnv+"=10s") } // a worker that loses its lease cannot stop cleanly
	workers := []*process{next(), next()}
	for n := range byMode(4, 30) {
		runs := j.count(t, started)
		for _, micros := range []int{1_000, 300_000} {
			r, err := client.Insert(t.Context(), chainTree(2, 10, micros, ""))
			require.NoError(t, err)
			jobs += len(r.IDs)
		}
		require.True(t, waitFor(time.Minute, func() bool { return j.count(t, started) > runs }), "a worker is running jobs")
		old := workers[n%2]
		if workers[n%2] = next(); n%3 > 0 { // otherwise it may be stopped while it starts
			require.True(t, waitFor(time.Minute, func() bool {
				return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.workers`) == 3
			}), "the new worker has registered")
		}
		require.True(t, waitFor(time.Minute, func() bool {
			return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.workers WHERE pid = $1`, old.cmd.Process.Pid) == 1
		}), "the old one catches signals by now")
		require.NoError(t, old.cmd.Process.Signal(syscall.SIGTERM))
		replaced.watchRescue(old.cmd.Process.Pid)
		require.NoError(t, old.cmd.Wait(), "it exits cleanly")
	}
	jobs = requireDrained(t, db.Pool, client.Store(), jobs, time.Minute)
	require.Equal(t, jobs, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE attempt = 1 AND lost = 0`),
		"jobs that completed on their first attempt")
	require.Zero(t, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.job_errors`))
	replaced.report(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}
