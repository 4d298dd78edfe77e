package api_test

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestStatisticsOutliveJobsAndNeverHoldThemUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	// work completes two jobs and dead-letters one, and then stops the worker.
	work := func(st *store.Store) tree.ID {
		ids := f.MustInsert(append(storetest.Tasks(2), tree.New(storetest.Item{}, tree.MaxAttempts(1)))...)
		reg, ran := engine.NewRegistry(), make(chan struct{}, len(ids))
		run := func(err error) (int, error) {
			ran <- struct{}{}
			return 0, err
		}
		require.NoError(t, errors.Join(
			engine.Work(reg, func(context.Context, *engine.Job[storetest.Task]) (int, error) { return run(nil) }),
			engine.Work(reg, func(context.Context, *engine.Job[storetest.Item]) (int, error) { return run(errors.New("broken")) })))
		client, err := engine.NewClient(pgdb.Of(st).Pool(), engine.ClientConfig{})
		require.NoError(t, err)
		worker, err := engine.NewWorker(client, reg, engine.WorkerConfig{})
		require.NoError(t, err)
		require.NoError(t, worker.Start(t.Context()))
		for range ids {
			<-ran
		}
		require.NoError(t, worker.Stop(t.Context()))
		require.Equal(t, []tree.State{tree.Completed, tree.Completed, tree.Dead}, f.States(ids...))
		return ids[2]
	}
	// totals returns the completed, failed, dead and claimed jobs, and the highest depth or -1.
	totals := func(a *answer) [5]int64 {
		sum := [5]int64{4: -1}
		for _, p := range decode[view.Stats](a).Points {
			sum = [5]int64{sum[0] + p.Completed, sum[1] + p.Failed, sum[2] + p.Dead, sum[3] + p.Claimed, sum[4]}
			if p.Ready != nil {
				sum[4] = max(sum[4], *p.Ready)
			}
		}
		return sum
	}

	work(f.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}; GRANT ALL ON ALL TABLES IN SCHEMA coppice TO {role};
		GRANT ALL ON ALL SEQUENCES IN SCHEMA coppice TO {role}; REVOKE ALL ON coppice.queue_stats FROM {role}`))
	assert.Equal(t, [5]int64{0, 0, 0, 0, -1}, totals(f.get("/stats")))

	f.MustRestore(deadletter.RestoreOptions{}, work(f.Store))
	r, err := reaper.New(f.Store, reaper.Config{})
	require.NoError(t, err)
	require.NoError(t, r.Pass(t.Context()))
	assert.Equal(t, [5]int64{2, 1, 1, 3, 1}, totals(f.get("/stats?range=2h&step=300")))
	assert.Equal(t, [5]int64{0, 0, 0, 0, 0}, totals(f.as(api.RoleViewer, "other").get("/stats")))
	assert.Equal(t, tree.DefaultQueue, decode[view.Stats](f.get("/stats?range=7d&by_queue=true")).Queues[0].Queue)
	f.get("/stats?step=10s").requireProblem(http.StatusUnprocessableEntity, "invalid-filter")

	f.Exec(`ALTER TABLE coppice.queue_stats RENAME TO away`)
	assert.NoError(t, r.Pass(t.Context()))
	f.Exec(`ALTER TABLE coppice.away RENAME TO queue_stats`)
}
