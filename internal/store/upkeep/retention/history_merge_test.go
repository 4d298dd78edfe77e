package retention_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// treeWithOrphan runs a tree of three in which one child dies, and moves its history into the given partition.
func treeWithOrphan(k *storetest.Fixture, w tree.WorkerID, partition string) []tree.ID {
	k.T.Helper()
	ids := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("parents"), tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{})))
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, "parents", 1)
	k.Exec(fmt.Sprintf(`UPDATE coppice.history SET finished_at = (SELECT max(finished_at) FROM coppice.%s) WHERE root_id = %d`, partition, ids[0]))
	return ids
}

// A dead letter that is kept forever keeps its tree's history, and most days have some.
func TestOldSparsePartitionsAreMerged(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	w := k.Worker()
	k.MustSetHistoryRetention("long", new(400*24*time.Hour))
	var trees [][]tree.ID
	for day := range 5 {
		trees = append(trees, treeWithOrphan(k, w, k.SeedHistory(40+day, 100_000+day*1000, 1000, "a")))
	}
	young, full := k.SeedHistory(20, 200_000, 10, "long"), k.SeedHistory(50, 300_000, 5001, "long")
	require.Equal(t, 5, k.MustPurgeHistory().Dropped)
	require.Equal(t, 5*2+10+5001, k.HistoryCount())
	require.Equal(t, 5*2, k.QueryInt(`SELECT count(*) FROM coppice.history_default`))
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM pg_class WHERE relname = ANY ($1)`, []string{young, full}), "recent and large partitions stay")
	for _, ids := range trees {
		got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[2:], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, 1, got.Reopened, got.Refused)
	}
}

func TestPartitionMergeLosesNothingToRacingReopen(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	w := k.Worker()
	merged := 0
	for n := range storetest.Rounds(t, 15) {
		ids := treeWithOrphan(k, w, k.SeedHistory(40+n, 100_000+n*10, 10, "a"))
		var wg sync.WaitGroup
		var purged [2]*retention.PurgeResult
		var restored *deadletter.Restored
		var failed [3]error
		start := make(chan struct{})
		for i := range purged {
			wg.Go(func() {
				<-start
				purged[i], failed[i] = retention.PurgeHistory(t.Context(), pgdb.Of(k), retention.DefaultPurgePages)
			})
		}
		wg.Go(func() {
			<-start
			restored, failed[2] = deadletter.Restore(t.Context(), pgdb.Of(k), ids[2:], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
		})
		close(start)
		wg.Wait()
		require.NoError(t, errors.Join(failed[:]...))
		require.Equal(t, 1, restored.Reopened, restored.Refused)
		merged += purged[0].Dropped + purged[1].Dropped
		k.CompleteNext(w, tree.DefaultQueue, 1)
		k.CompleteNext(w, "parents", 1)
	}
	t.Log(merged, "partitions merged")
}

// Their remaining rows wait for trees that may never end.
func TestOlderPartitionsAreScannedLessOften(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	w := k.Worker()
	for _, day := range []int{8, 20} {
		part := k.SeedHistory(day, day*1000, 10, "a")
		treeWithOrphan(k, w, part)
		require.Equal(t, int64(10), k.MustPurgeHistory().Rows)
		hours := k.QueryInt(`SELECT extract(epoch FROM due_at - now())::integer / 3600 FROM coppice.history_parts WHERE name = $1`, part)
		require.InDelta(t, day-1, hours, 1)
	}
}

// A merge has two seconds, in which it could not read the empty pages of a large day.
func TestMergeFindsTheRemainingRowsByIndex(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	f.Exec(`CREATE TABLE {s}.history_20200101 PARTITION OF {s}.history FOR VALUES FROM ('2020-01-01Z') TO ('2020-01-02Z')`)
	f.Exec(`INSERT INTO {s}.history (id, root_id, state, kind, queue, args, finished_at, keep_ms)
		SELECT i, i, 'completed', 'k', 'q', '1', '2020-01-01Z', 1e13 FROM generate_series(1, 5001) i`) // too many, so the day stays
	f.Watch = "SELECT h.ctid::text"
	_, err := retention.PurgeHistory(t.Context(), pgdb.Of(f), 1)
	require.NoError(t, err)
	f.Watch = ""
	sent := *f.Last.Load()
	plan := f.MustExplain([]storetest.Statement{{SQL: storetest.FixedPlan()}, sent[len(sent)-1]}, "", "force_generic_plan")
	require.Contains(t, plan.Scans(), "history_id")
}

func TestAFewKeptRowsDoNotMakeADayBeDeletedRowByRow(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.DB.PastMidnight(t)
	night := k.SeedHistory(9, 100_000, 5001, "night")
	ids := treeWithOrphan(k, k.Worker(), night)
	long := k.SeedHistory(10, 200_000, 5001, "long")
	k.Exec(`UPDATE coppice.` + night + ` SET finished_at = finished_at + interval '30 minutes' WHERE id > 105000 - 10;
		UPDATE coppice.` + long + ` SET finished_at = finished_at + interval '90 minutes' WHERE id > 205000 - 1000;
		INSERT INTO coppice.queues (name, history_retention)
		SELECT queue, now() - min(finished_at) + interval '1 hour' FROM coppice.history WHERE id >= 100000 GROUP BY 1`)
	require.Zero(t, k.MustPurgeHistory().Rows)
	skipMinutes(k, 61)
	require.EqualValues(t, 4001, k.MustPurgeHistory().Rows, "only the rows whose day expires too late")
	require.Equal(t, 5001+2+1000, k.HistoryCount())
	skipMinutes(k, 30)
	merged := k.MustPurgeHistory()
	require.Equal(t, 1, merged.Dropped)
	require.Zero(t, merged.Rows)
	require.Equal(t, 2+1000, k.HistoryCount())
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[2:], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, got.Reopened, got.Refused)
}

// The trigger stands in for a logical subscriber: it sees the changes of attached partitions, and no drops.
func TestMergeGivesASubscriberNoDuplicates(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Exec(`CREATE TABLE public.subscriber (id bigint PRIMARY KEY);
		CREATE FUNCTION public.replicate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF TG_OP = 'INSERT' THEN INSERT INTO public.subscriber VALUES (NEW.id); ELSE DELETE FROM public.subscriber WHERE id = OLD.id; END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER replicate AFTER INSERT OR DELETE ON coppice.history FOR EACH ROW EXECUTE FUNCTION public.replicate()`)
	k.MustSetHistoryRetention("long", new(400*24*time.Hour))
	k.SeedHistory(40, 1, 3, "long")
	require.Equal(t, 1, k.MustPurgeHistory().Dropped)
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM public.subscriber JOIN coppice.history USING (id)`))
}
