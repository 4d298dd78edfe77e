//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestLostHandoverResponsesCostNoAttempts(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]func(string) tree.Option{"groups": tree.Group, "limits": tree.Limit} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			loseHandovers(t, key)
		})
	}
}

// loseHandovers runs jobs whose keys allow one at a time.
func loseHandovers(t *testing.T, key func(string) tree.Option) {
	t.Helper()
	const groups, jobs, losses = 4, 400, 2
	db, p, client, _ := newProxiedClient(t)
	for n := range groups {
		require.NoError(t, client.Store().SetLimit(t.Context(), fmt.Sprint(n), store.Limit{MaxRunning: 1}, store.By{Actor: "test"}))
	}
	nodes := make([]*tree.Node, jobs)
	for n := range nodes {
		nodes[n] = tree.New(leaf{}, key(fmt.Sprint(n%groups)))
	}
	_, err := client.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	j := newJournal(t)
	w, err := j.worker(client, newLogRecorder(t), engine.WorkerConfig{Lease: 6 * time.Second, Queues: defaultQueue(10)})
	require.NoError(t, err)
	p.lose("WITH vacated AS", losses)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(context.Background())) }()
	requireDrained(t, db.Pool, client.Store(), jobs, time.Minute) // without a reaper
	require.EqualValues(t, losses, p.cuts.Load())
	require.Zero(t, j.check(t, db.Pool), "every handler ran once")
	require.Equal(t, jobs, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE attempt = 1`), "no attempt was spent")
	require.Zero(t, queryInt(t, db.Pool, `SELECT count(*) FROM (
		SELECT finished_at < lag(finished_at) OVER (PARTITION BY group_key ORDER BY id) AS early FROM coppice.history
		WHERE group_key IS NOT NULL
	) AS ends WHERE early`), "jobs of a group that finished out of order")
	db.AssertNoDeadlocks(t)
}
