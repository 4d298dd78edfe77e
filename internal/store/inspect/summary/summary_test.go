package summary_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func read(t *testing.T, st *store.Store, limit int, queues ...string) *summary.Status {
	t.Helper()
	s, err := summary.Read(t.Context(), pgdb.Of(st), queues, limit)
	require.NoError(t, err)
	return s
}

func exactly(n int64) summary.Count { return summary.Count{N: n} }

func atLeast(n int64) summary.Count { return summary.Count{N: n, AtLeast: true} }

func TestStatusCountsWhatNeedsAttention(t *testing.T) { //nolint:tparallel // the subtests share a database, in order
	t.Parallel()
	f := storetest.NewForest(t)
	f.Exec(`UPDATE {s}.jobs SET held = true WHERE id = 10;
		UPDATE {s}.dead_jobs SET failed_at = now() - interval '2 minutes' WHERE id <> 5;
		UPDATE {s}.dead_jobs SET failed_at = now() + interval '1 hour' WHERE id = 5;
		INSERT INTO {s}.workers (id, expires_at, stopping, pid, name, host, queues, kinds) VALUES
			(8, now() - interval '1 second', false, 1, 'w', 'h', '{later}', '{}'), (9, now() + interval '1 hour', true, 1, 'w', 'h', '{q}', '{}')`)
	f.Put("dead_jobs", storetest.Row{"id": 91, "root_id": 90, "parent_id": 90, "queue": "later", "failed_at": time.Unix(1, 0)}) // no parent
	f.Exec(`UPDATE {s}.dead_jobs SET round = 1, dead = 1 WHERE id = 71`)
	f.Put("dead_jobs", storetest.Row{"id": 72, "root_id": 70, "parent_id": 71, "failed_at": time.Unix(1, 0)})
	f.Put("history", storetest.Row{"id": 92, "round": 1, "removed": 1, "finished_at": time.Now().Add(-25 * time.Hour)})
	f.Put("history", storetest.Row{"id": 93, "round": 1, "removed": 1, "state": "cancelled"})

	s := read(t, f.Store, summary.MaxRows)
	assert.True(t, s.NeedsAttention())
	assert.EqualValues(t, 11, s.DeadLetters)
	assert.Equal(t, exactly(1), s.DeathsPerMinute)
	assert.Equal(t, exactly(1), s.StalledTrees)
	assert.GreaterOrEqual(t, s.StalledFor, time.Hour)
	assert.Equal(t, []summary.Count{exactly(3), exactly(2)}, []summary.Count{s.Orphans, s.OrphanTrees})
	assert.Equal(t, exactly(1), s.HeldTrees, "a held job without children is not a tree")
	assert.Equal(t, exactly(1), s.IncompleteTrees)
	assert.Equal(t, []tree.ID{70}, s.IncompleteRoots)
	assert.Equal(t, []string{"idle"}, s.PausedQueues)
	assert.Equal(t, summary.Workers{Live: 1, Stopping: 1, Expired: 1}, s.Workers)

	later := read(t, f.Store, summary.MaxRows, "later")
	assert.Equal(t, summary.Status{
		At: later.At, DeadLetters: 1, Causes: later.Causes, Orphans: exactly(1), OrphanTrees: exactly(1),
		IncompleteRoots: []tree.ID{}, PausedQueues: []string{}, Workers: summary.Workers{Expired: 1}, Problems: later.Problems,
	}, *later)
	assert.False(t, read(t, f.Store, summary.MaxRows, "unused").NeedsAttention())

	t.Run("bulks", func(t *testing.T) {
		letters, by := dlq.New(f.Store), dlq.By{Actor: "ann"}
		for range 5 {
			_, err := letters.Start(t.Context(), by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}})
			require.NoError(t, err)
		}
		f.Exec(`UPDATE {s}.bulks SET state = (ARRAY['running', 'paused', 'stopped', 'stopped', 'done'])[id],
			finished_at = (ARRAY[NULL, NULL, now(), now() - interval '25 hours', now()])[id]`)
		assert.Equal(t, []dlqtype.BulkID{2, 1, 3}, pgdb.Column(read(t, f.Store, summary.MaxRows).Bulks, func(b bulk.Bulk) dlqtype.BulkID { return b.ID }))
		assert.Empty(t, read(t, f.Store, summary.MaxRows, "q").Bulks)
	})
}

// seed writes n of each: held and stalled trees, incomplete trees with an orphan, and dead letters without a tree.
func seed(k *storetest.Fixture, from, n int) {
	k.Exec(`WITH ids AS (SELECT 10 * i AS id FROM generate_series($1::bigint, $1::bigint + $2::bigint - 1) i), live AS (
		INSERT INTO coppice.jobs (id, root_id, state, kind, queue, round, dead, held, stalled_at, args)
		SELECT id, id, 'waiting', 'k', 'q', 1, 1, true, now(), '{}' FROM ids
	), finished AS (
		INSERT INTO coppice.history (id, root_id, state, kind, queue, round, dead, args)
		SELECT id + 2, id + 2, 'completed', 'k', 'q', 1, 1, '{}' FROM ids
	)
	INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, failed_at, args)
	SELECT d.*, 'dead', 'k', 'q', 'fatal', now() + interval '1 hour', '{}'
	FROM ids, LATERAL (VALUES (id + 1, id, id), (id + 3, id + 2, id + 2), (id + 4, id + 4, NULL)) d`, from, n)
}

func TestCountsStopAtTheirLimit(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	seed(k, 1, 20)
	for limit, want := range map[int]summary.Count{20: exactly(20), 19: atLeast(19)} {
		s := read(t, k.Store, limit)
		assert.Equal(t, []summary.Count{want, want, want}, []summary.Count{s.StalledTrees, s.HeldTrees, s.IncompleteTrees})
		assert.Equal(t, atLeast(int64(limit)), s.DeathsPerMinute)
		assert.True(t, s.Orphans.AtLeast, "there are 40 parents")
	}
	for limit := 42; limit < 56; limit += 2 { // windows end at roots, orphans and other children
		assert.Equal(t, exactly(20), read(t, k.Store, limit).Orphans, limit)
	}

	// More siblings than all windows together hold.
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, parent_id, state, kind, queue, reason, round, dead, args)
		SELECT 1000 + i, 1000, CASE WHEN i > 0 THEN 1000 END, 'dead', 'k', 'q', 'fatal', (i = 0)::int, 600 * (i = 0)::int, '{}'
		FROM generate_series(0, 600) i`)
	assert.Equal(t, exactly(20), read(t, k.Store, 50).Orphans, "a large tree does not hide older ones")
	k.Exec(`DELETE FROM coppice.dead_jobs WHERE id = 1000`)
	assert.Equal(t, atLeast(50), read(t, k.Store, 50).Orphans)
}

func TestStatusReadsNoMorePagesAsTheTablesGrow(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	k := storetest.NewWithoutAutovacuum(t)
	pages := func() map[string]int {
		_, err := deadletter.FoldTallies(t.Context(), pgdb.Of(k))
		require.NoError(t, err)
		k.Vacuum(`ANALYZE`)
		st, recorder := k.WithRecorder()
		for _, queues := range [][]string{nil, {"q"}} {
			require.NoError(t, summary.ReadCounts(t.Context(), pgdb.Of(st), queues, 20))
		}
		return k.PagesOf(recorder.Sent)
	}
	k.Exec(`SELECT setval('coppice.job_ids', 1000000); INSERT INTO coppice.queues (name, dead_retention) VALUES ('q', '1 day')`)
	grow := func(from, n int) {
		seed(k, from, n)
		k.Exec(`WITH ids AS (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, 3 * $1::integer)), live AS (
			INSERT INTO coppice.jobs (id, root_id, state, kind, queue, limit_key, args)
			SELECT id, id, CASE WHEN id % 3 = 0 THEN 'scheduled' ELSE 'ready' END, 'k', 'q', CASE WHEN id % 3 = 1 THEN 'l' END, '{}' FROM ids
		) INSERT INTO coppice.audit (root_id, action, actor) SELECT nullif(id % 3 * 10, 0), 'seal', 'ann' FROM ids`, n)
	}
	grow(1, 1000)
	small := pages()
	grow(1001, 9000)
	for statement, n := range pages() {
		assert.LessOrEqual(t, n, small[statement]*3/2+5, statement) // an index may gain a level
	}
}
