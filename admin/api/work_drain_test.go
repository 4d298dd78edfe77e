package api_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestLongDrainSkipsTheFrontOfItsQueueOnlyBriefly(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	api.SetPollInterval(f.handler, 24*time.Hour)
	f.MustInsert(storetest.Tasks(5_002)...)
	w := newRemoteWorker(t, tree.DefaultQueue, f)
	urgent := func() tree.ID { return f.insertTask(tree.DefaultQueue, "priority", -1) }
	next := func() tree.ID {
		jobs := w.claim(1)
		require.Len(t, jobs, 1)
		return jobs[0].ID
	}

	require.Len(t, w.claim(1_000), 1_000)
	require.Equal(t, urgent(), next(), "a short drain keeps the order")
	for range 4 {
		require.Len(t, w.claim(1_000), 1_000)
	}
	skipped := urgent()
	require.NotEqual(t, skipped, next())

	api.SetPollInterval(f.handler, time.Nanosecond)
	require.Equal(t, skipped, next(), "it is time to search from the front")

	api.SetPollInterval(f.handler, 24*time.Hour)
	next()
	require.Equal(t, urgent(), next(), "nothing follows the last job")
	require.Empty(t, w.claim(1))
}
