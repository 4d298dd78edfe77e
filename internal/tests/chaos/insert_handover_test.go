//go:build unix

package chaos_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

// handoverText recognizes an insert that may claim its job.
const handoverText = "AS claimed"

// Each insert whose response is lost has committed.
func TestLostResponseToAnInsertThatClaimsCostsNoAttempt(t *testing.T) {
	t.Parallel()
	db, p, client, _ := newProxiedClient(t)
	var runs sync.Map
	reg := engine.NewRegistry()
	engine.MustWork(reg, func(_ context.Context, job *engine.Job[leaf]) (engine.None, error) {
		if _, again := runs.LoadOrStore(job.ID, true); again {
			t.Errorf("job %d ran twice", job.ID)
		}
		return engine.None{}, nil
	})
	jobs := 0
	// insert reports whether a response was lost. Each call has a new worker, because one that has found the server slow
	// takes no more jobs in inserts.
	insert := func() bool {
		w, err := engine.NewWorker(client, reg, engine.WorkerConfig{Queues: defaultQueue(10)})
		require.NoError(t, err)
		require.NoError(t, w.Start(t.Context()))
		defer func() { require.NoError(t, w.Stop(context.Background())) }()
		for range 5 {
			jobs++
			_, err := client.Insert(t.Context(), tree.New(leaf{}))
			require.Equal(t, p.left() == 0, err != nil, "an insert fails if its response is lost: %v", err)
			require.True(t, waitFor(time.Minute, func() bool { // without a reaper
				return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == jobs
			}), "every job completes at its first attempt")
			if err != nil {
				return true
			}
		}
		return false
	}
	for range 3 {
		p.lose(handoverText, 1)
		require.True(t, waitFor(time.Minute, insert), "a response is lost")
	}
	require.Zero(t, liveJobs(t, db.Pool))
	testcheck.AssertInvariants(t, client.Store())
	db.AssertNoDeadlocks(t)
}
