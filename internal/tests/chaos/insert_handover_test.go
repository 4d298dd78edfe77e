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
	w, err := engine.NewWorker(client, reg, engine.WorkerConfig{Lease: 6 * time.Second, Queues: defaultQueue(10)})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	jobs := 0
	for range 3 {
		p.lose(handoverText, 1)
		require.True(t, waitFor(time.Minute, func() bool {
			jobs++
			_, err := client.Insert(t.Context(), tree.New(leaf{}))
			return err != nil
		}), "a response is lost")
		require.True(t, waitFor(time.Minute, func() bool { // without a reaper
			return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == jobs
		}), "every job completes at its first attempt")
	}
	require.Zero(t, liveJobs(t, db.Pool))
	testcheck.AssertInvariants(t, client.Store())
	db.AssertNoDeadlocks(t)
}
