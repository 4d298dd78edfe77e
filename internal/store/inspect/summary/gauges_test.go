package summary_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/live/stats"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func reader(st *store.Store, limit int) summary.Gauges {
	return summary.Gauges{DB: pgdb.Of(st), Limit: limit, Timeout: storetest.Timeout}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestQueues(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	k.MustInsert(storetest.Grouped("g"), storetest.Grouped("g"), storetest.Grouped("g"))
	k.MustClaim(w, tree.DefaultQueue, 3)
	k.MustInsert(storetest.ParentOf(2, tree.DefaultQueue), storetest.Limited("l"))
	due := k.MustInsert(storetest.Tasks(2, tree.Delay(time.Hour))...)[0]
	k.Exec(`UPDATE coppice.jobs SET run_at = now() - interval '2 hours', created_at = now() - interval '1 day' WHERE id = $1`, due)
	k.Exec(`UPDATE coppice.jobs SET started_at = now() - interval '3 hours' WHERE state = 'running'`)
	k.MustInsert(storetest.Tasks(1, tree.Queue("backdated"), tree.At(time.Unix(0, 0)))...)
	k.MustInsert(storetest.Tasks(30, tree.Queue("busy"))...)
	starved := k.MustInsert(storetest.Tasks(1, tree.Queue("busy"), tree.Priority(tree.MaxPriority))...)[0]
	k.Exec(`UPDATE coppice.jobs SET run_at = now() - interval '5 hours', created_at = now() - interval '1 day' WHERE id = $1`, starved)
	k.Exec(`UPDATE coppice.workers SET queues = '{default}',
		circuits = '[{"name": "a", "state": "open", "for_ms": 1, "queues": ["default"], "error": ""}]'`)

	queues := must(reader(k.Store, 10).Queues(t.Context()))
	describe := func(queue string) map[string]string {
		all := map[string]string{}
		for state, d := range queues[queue].States {
			all[state] = fmt.Sprint(d.Jobs, " ", d.Oldest.Round(time.Hour).Hours(), "h capped=", d.Capped)
		}
		return all
	}
	assert.Equal(t, map[string]string{
		"ready": "4 2h capped=false", "scheduled": "1 0h capped=false", "running": "1 3h capped=false",
		"parked": "2 0h capped=false", "waiting": "1 0h capped=false",
	}, describe(tree.DefaultQueue))
	assert.Equal(t, map[string]string{"ready": "1 0h capped=false"}, describe("backdated"))
	assert.Equal(t, map[string]string{"ready": "10 5h capped=true"}, describe("busy"))
	assert.EqualValues(t, 1, queues[tree.DefaultQueue].Workers)
	assert.Equal(t, map[storetype.CircuitState]int64{storetype.CircuitOpen: 1}, queues[tree.DefaultQueue].Circuits)

	require.NoError(t, stats.Sample(t.Context(), pgdb.Of(k.Store)))
	queues = must(reader(k.Store, 10).Queues(t.Context()))
	assert.Equal(t, map[string]string{"ready": "31 5h capped=true"}, describe("busy"), "a reaper's sample extends a capped count")
}

func TestDeadLettersAndUpkeep(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	r, ctx := reader(k.Store, summary.MaxRows), t.Context()
	k.MustInsert(storetest.Tree(storetest.Tree(storetest.Tasks(2)...), storetest.Tree(storetest.Tasks(1)...)))
	k.Kill(k.Worker(), tree.DefaultQueue, 3)
	k.Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '1 hour' WHERE id = 3`)
	k.Exec(`UPDATE coppice.jobs SET stalled_at = stalled_at - interval '1 hour' WHERE id = 2`)
	for range 2 {
		dead := must(r.Dead(ctx))
		assert.Equal(t, []summary.DeadGroup{{Queue: tree.DefaultQueue, Kind: "task", Reason: "fatal", N: 3}}, dead.Groups)
		assert.Equal(t, []summary.QueueCount{{Queue: tree.DefaultQueue, N: 2}}, dead.Recent)
		require.Len(t, dead.Stalled, 1)
		assert.EqualValues(t, 1, dead.Stalled[0].N, "two finalizers of one tree")
		assert.InDelta(t, 1, dead.Stalled[0].Oldest.Hours(), 0.1)
		must(deadletter.FoldTallies(ctx, pgdb.Of(k)))
	}
	k.MustStartBulk(storetest.RetryAll())
	assert.Equal(t, []summary.Bulks{{Kind: "retry", State: "running", N: 1, Remaining: 3}}, must(r.Bulks(ctx)))
	k.Exec(`UPDATE coppice.bulks SET state = 'stopped', finished_at = now() - interval '2 hours'`)
	assert.Empty(t, must(r.Bulks(ctx)))

	k.Exec(`INSERT INTO coppice.passes (name, pid, host, started_at, ended_at, error) VALUES
		('rescue', 1, '', now(), now(), 'old'), ('rescue', 1, '', now(), now() - interval '1 hour', NULL), ('rescue', 1, '', now(), now(), 'x'),
		('rescue', 1, '', now(), NULL, NULL), ('purge', 1, '', now() - interval '2 hours', now(), 'x')`)
	passes := must(r.Upkeep(ctx)).Passes
	for i := range passes {
		passes[i].Lag = passes[i].Lag.Round(time.Hour)
	}
	assert.ElementsMatch(t, []summary.Pass{
		{Name: "rescue", Lag: time.Hour, Failures: 1}, {Name: "purge", Lag: 2 * time.Hour, Failures: 1},
	}, passes)

	k.Exec(`VACUUM coppice.jobs`)
	require.Eventually(t, func() bool { // before version 15, statistics arrive late
		for _, table := range must(r.Tables(ctx)) {
			if table.Name == "jobs" {
				return table.Vacuumed != nil && table.Bytes > 0
			}
		}
		return false
	}, storetest.Timeout, 50*time.Millisecond)
	assert.Len(t, must(r.Tables(ctx)), 6)

	k.HoldSnapshot()
	k.MustInsert(storetest.Tasks(1)...)
	snapshot := must(r.Snapshot(ctx))
	assert.Positive(t, snapshot.Age)
	assert.Positive(t, snapshot.Transactions)
}

// seedGauges adds jobs in every counted state, and dead letters with errors of their own, for the numbers from first to last.
func seedGauges(k *storetest.Fixture, w tree.WorkerID, first, last int) {
	k.Exec(`INSERT INTO coppice.jobs (id, root_id, queue, kind, args, priority, state, worker_id, round, dead, stalled_at, group_key,
		limit_key, parked, run_at)
	SELECT 10 * n + s, 10 * n + s, 'q' || n % 3, 'task', '{}', n % 2,
		(ARRAY['ready', 'ready', 'ready', 'ready', 'scheduled', 'running', 'waiting'])[s],
		CASE s WHEN 6 THEN $3::bigint END, (s = 7)::integer, (s = 7)::integer, CASE s WHEN 7 THEN now() END,
		CASE WHEN s IN (2, 3) THEN 'g' END, CASE s WHEN 4 THEN 'l' END, s IN (3, 4), now()
	FROM generate_series($1::integer, $2::integer) n, generate_series(1, 7) s ORDER BY s, n`, first, last, int64(w))
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, queue, kind, args, state, reason, fingerprint)
	SELECT 10 * n + 8, 10 * n + 7, 10 * n + 7, 'q', 'task', '{}', 'dead', 'fatal', n
	FROM generate_series($1::integer, $2::integer) n`, first, last)
}

func TestReadsNoMorePagesAsTheTablesGrow(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	w := k.Worker()
	defer k.Exec(`TRUNCATE coppice.jobs, coppice.dead_jobs`) // the parked jobs have nothing to wait for
	pages := func() map[string]int {
		must(deadletter.FoldTallies(t.Context(), pgdb.Of(k)))
		k.Exec(`TRUNCATE coppice.dead_changes`) // VACUUM does not always give back the pages of the folded rows
		k.Vacuum(`ANALYZE`)
		st, recorder := k.WithRecorder()
		r, ctx := reader(st, 20), t.Context()
		require.NoError(t, errors.Join(storetest.ErrorOf(r.Queues(ctx)), storetest.ErrorOf(r.Dead(ctx)), storetest.ErrorOf(r.Orphans(ctx)),
			storetest.ErrorOf(r.Bulks(ctx)), storetest.ErrorOf(r.Upkeep(ctx)), storetest.ErrorOf(r.Schedules(ctx))))
		return k.PagesOf(recorder.Sent)
	}
	seedGauges(k, w, 1, 600)
	small := pages()
	require.NotEmpty(t, small)
	seedGauges(k, w, 601, 6000)
	for statement, n := range pages() {
		assert.LessOrEqual(t, n, small[statement]*3/2+5, statement) // an index may gain a level
	}
}
