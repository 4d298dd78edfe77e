package chaos_test

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/reaper"
)

// TestRollingRestartsCostNoAttemptAndMakeNoDeadLetter replaces workers one after the other, as a deployment does, in the middle of jobs
// that take longer than they are given to finish.
func TestRollingRestartsCostNoAttemptAndMakeNoDeadLetter(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	reap, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(newLogbook(t))})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()
	replaced := &fault{t: t, name: "workers are replaced one after the other, in the middle of jobs that take longer than their grace", pool: db.Pool}
	jobs := 0
	j := newJournal(t)
	next := func() *process { return spawn(t, db.URL, j.env(), leaseEnv+"=10s") } // whoever cannot renew it cannot end in order
	workers := []*process{next(), next()}
	for n := range either(4, 30) {
		runs := j.count(t, started)
		for _, micros := range []int{1_000, 300_000} {
			r, err := client.Insert(t.Context(), wood(2, 10, micros, ""))
			require.NoError(t, err)
			jobs += len(r.IDs)
		}
		require.True(t, waitFor(time.Minute, func() bool { return j.count(t, started) > runs }), "somebody works")
		old := workers[n%2]
		if workers[n%2] = next(); n%3 > 0 { // or it may be ended while it starts
			require.True(t, waitFor(time.Minute, func() bool { return number(t, db.Pool, `SELECT count(*) FROM coppice.workers`) == 3 }), "the new one is there")
		}
		require.True(t, waitFor(time.Minute, func() bool {
			return number(t, db.Pool, `SELECT count(*) FROM coppice.workers WHERE pid = $1`, old.cmd.Process.Pid) == 1
		}), "the old one catches signals by now")
		require.NoError(t, old.cmd.Process.Signal(syscall.SIGTERM))
		replaced.killed(old.cmd.Process.Pid)
		require.NoError(t, old.cmd.Wait(), "it ends in order")
	}
	jobs = drained(t, db.Pool, client.Store(), jobs, time.Minute)
	require.Equal(t, jobs, number(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE attempt = 1 AND lost = 0`), "jobs that no restart cost an attempt")
	require.Zero(t, number(t, db.Pool, `SELECT count(*) FROM coppice.job_errors`))
	replaced.tell(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}
