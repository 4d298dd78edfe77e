package stats_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/live/stats"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

// combine merges points, because a test may span two steps.
func combine(points []storetype.StatsPoint) (all storetype.StatsPoint) {
	for _, p := range points {
		all.Completed, all.Failed, all.Dead = all.Completed+p.Completed, all.Failed+p.Failed, all.Dead+p.Dead
		all.Ready, all.Scheduled, all.Running = max(all.Ready, p.Ready), max(all.Scheduled, p.Scheduled), max(all.Running, p.Running)
		all.Sampled = all.Sampled || p.Sampled
	}
	return all
}

func TestStatistics(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ctx, db := t.Context(), pgdb.Of(k.Store)
	read := func(f store.StatsFilter) store.Stats {
		result, err := k.Stats(ctx, f)
		require.NoError(t, err)
		return result
	}

	// Each of several workers counts its outcomes once, although its first flush is refused.
	forbidden := pgdb.Of(k.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}`))
	stale := jobsql.Fence{ID: 1, Seq: 1}
	storetest.Concurrently(t, 4, func(int) error {
		c := stats.Counter{Clock: time.Now}
		c.Settled([]settle.Outcome{
			{Queue: "a"},
			{Queue: "b"},
			{Queue: "a", End: settle.Retry},
			{Queue: "b", End: settle.Dead},
			{Queue: "a", End: settle.Snoozed},
			{Queue: "a", Fence: stale},
		}, []jobsql.Fence{stale})
		assert.True(t, pgdb.IsPermissionDenied(c.Flush(ctx, forbidden)))
		assert.NoError(t, c.Flush(ctx, db))
		return c.Flush(ctx, db)
	})
	for _, span := range []time.Duration{time.Hour, 24 * time.Hour, 30 * 24 * time.Hour} {
		got := read(store.StatsFilter{Range: span, ByQueue: true})
		assert.Equal(t, span, time.Duration(len(got.Points))*got.Step)
		assert.Equal(t, storetype.StatsPoint{Completed: 8, Failed: 8, Dead: 4}, combine(got.Points))
		assert.Equal(t, storetype.StatsPoint{Completed: 4, Failed: 4}, combine(got.Queues["a"]))
	}

	// The samples of several reapers do not add up.
	k.MustInsert(storetest.Tasks(5, tree.Queue("c"))...)
	k.MustInsert(storetest.Grouped("g", tree.Queue("d")), tree.New(storetest.Task{}, tree.Queue("c"), tree.At(time.Now().Add(time.Hour))))
	k.Exec(`UPDATE coppice.jobs SET run_at = run_at - interval '10 minutes', created_at = created_at - interval '10 minutes'`)
	c := stats.Counter{Clock: func() time.Time { return time.Now().Add(-3 * time.Hour) }} // a wrong clock changes nothing
	c.Claimed("c", k.MustClaim(k.Worker(), "c", 2))
	require.NoError(t, c.Flush(ctx, db))
	storetest.Concurrently(t, 3, func(int) error { return stats.Sample(ctx, db) })
	got := read(store.StatsFilter{Queues: []string{"c", "d"}, ByQueue: true})
	assert.Equal(t, storetype.StatsPoint{Ready: 4, Scheduled: 1, Running: 2, Sampled: true}, combine(got.Points))
	assert.Equal(t, storetype.StatsPoint{Ready: 1, Sampled: true}, combine(got.Queues["d"]))
	assert.False(t, got.Points[0].Sampled)
	var mean, oldest time.Duration
	for _, p := range got.Points {
		mean, oldest = max(mean, p.MeanWait), max(oldest, p.OldestReady)
	}
	assert.InDelta(t, 10, mean.Minutes(), 2)
	assert.InDelta(t, 10, oldest.Minutes(), 2)

	// Minutes expire before hours.
	for _, kept := range []string{"1,60", "60", ""} {
		require.NoError(t, stats.Expire(ctx, db))
		assert.Equal(t, kept, k.QueryText(`SELECT coalesce(string_agg(DISTINCT minutes::text, ','), '') FROM coppice.queue_stats`))
		k.Exec(`UPDATE coppice.queue_stats SET starts_at = starts_at - interval '50 days'`)
	}

	for _, f := range []store.StatsFilter{
		{Range: -time.Hour},
		{Range: 91 * 24 * time.Hour},
		{Step: 90 * time.Second},
		{Range: 30 * time.Hour, Step: time.Minute},
		{Range: 72 * time.Hour, Step: 30 * time.Minute},
		{Queues: []string{"\x00"}},
	} {
		assert.ErrorIs(t, storetest.ErrorOf(k.Stats(ctx, f)), store.ErrBadFilter, f)
	}
}

func TestASampleReadsOnlyTheIndexesOfItsStates(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	k.MustInsert(storetest.Tasks(3)...)
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, state, held, queue, kind, args)
		SELECT i, i, 'ready', true, 'default', 'k', '{}' FROM (SELECT nextval('coppice.job_ids') i FROM generate_series(1, 20000)) s`)
	s, recorder := k.WithRecorder()
	require.NoError(t, stats.Sample(t.Context(), pgdb.Of(s)))
	for statement, pages := range k.PagesOf(recorder.Sent) {
		assert.Less(t, pages, 100, statement)
	}
}
