package bulk_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// prefetchEntries is enough for a first step of 1,000, a second of 2,000, and one that is prefetched.
const prefetchEntries = 3100

// prefetchFixture is a retry of single jobs.
type prefetchFixture struct {
	*storetest.Fixture
	bulk     dlqtype.BulkID
	ids      []tree.ID // in the order of the retry
	progress []int64   // Done at each report
}

func newPrefetchFixture(t *testing.T) *prefetchFixture {
	t.Helper()
	k := &prefetchFixture{Fixture: storetest.New(t)}
	k.InsertDead(k.Worker(), prefetchEntries)
	countRestores(k.Fixture)
	var err error
	k.ids, err = k.QueryIDs(`SELECT id FROM coppice.dead_jobs ORDER BY failed_at, id`)
	require.NoError(t, err)
	k.bulk = k.MustStartBulk(storetest.RetryAll()).ID
	return k
}

// gate holds the step that restores the given entry, after it has moved its rows.
func (k *prefetchFixture) gate(entry int) (open func()) {
	k.Exec(fmt.Sprintf(`CREATE TABLE gate (open boolean); INSERT INTO gate VALUES (true);
		CREATE FUNCTION wait_at_gate() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
			AS $$ BEGIN PERFORM FROM gate FOR UPDATE; RETURN NULL; END $$;
		CREATE TRIGGER wait_at_gate AFTER INSERT ON coppice.jobs FOR EACH ROW WHEN (new.id = %d) EXECUTE FUNCTION wait_at_gate()`,
		k.ids[entry]))
	return k.Lock(`UPDATE gate SET open = false`)
}

// run runs the retry in the background.
func (k *prefetchFixture) run(s *store.Store) (wait func() *bulk.Bulk) {
	var ended *bulk.Bulk
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(k.T.Context(), storetest.Timeout)
		defer cancel()
		var err error
		ended, err = bulk.Run(ctx, pgdb.Of(s), k.bulk, func(b bulk.Bulk) { k.progress = append(k.progress, b.Done) })
		done <- err
	}()
	return func() *bulk.Bulk {
		k.T.Helper()
		require.NoError(k.T, <-done)
		return ended
	}
}

func (k *prefetchFixture) await(query string, want int) {
	k.T.Helper()
	require.Eventually(k.T, func() bool { return k.QueryInt(query) == want }, storetest.Timeout, 2*time.Millisecond, query)
}

func (k *prefetchFixture) requireRestored(b *bulk.Bulk, n int64) {
	k.T.Helper()
	require.Equal(k.T, []int64{n, n, n, n}, []int64{b.Done - b.Failed, b.Entries, b.Trees, b.Jobs})
	requireRestoredOnce(k.Fixture, int(n))
	require.EqualValues(k.T, n, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE bulk_id = $1`, int64(k.bulk)))
	require.EqualValues(k.T, n, k.QueryInt(`SELECT sum((detail ->> 'jobs')::integer) FROM coppice.audit WHERE action = 'restore'`))
}

const (
	liveJobs = `SELECT count(*) FROM coppice.jobs`
	// A step has moved its rows, and its last statement has checked the states of their trees.
	waitingForTurn = `SELECT count(*) FROM pg_stat_activity JOIN pg_locks USING (pid)
		WHERE datname = current_database() AND state = 'idle in transaction' AND query LIKE 'SELECT u.root,%'
			AND relation = 'coppice.jobs'::regclass AND mode = 'RowExclusiveLock'`
)

func TestPrefetchedStepCommitsAfterTheCurrentStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newPrefetchFixture(t)
	open := k.gate(1000)
	wait := k.run(k.WithPoolSize(3))
	k.WaitBlocked(1)
	k.await(waitingForTurn, 1)
	require.Equal(t, 1000, k.QueryInt(liveJobs), "later jobs of a group would run first")
	open()
	k.requireRestored(wait(), prefetchEntries)
	require.Equal(t, []int64{1000, prefetchEntries, prefetchEntries}, k.progress)
}

func TestPrefetchedStepRollsBackIfTheCurrentStepFails(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newPrefetchFixture(t)
	open := k.gate(1000)
	wait := k.run(k.WithPoolSize(3))
	k.WaitBlocked(1)
	k.await(waitingForTurn, 1)
	k.KillBlocked()
	k.WaitBlocked(1)
	require.Equal(t, 1000, k.QueryInt(liveJobs))
	open()
	k.requireRestored(wait(), prefetchEntries)
}

func TestPrefetchedStepIsOvertaken(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		meanwhile func(*prefetchFixture)
		restored  int64
	}{
		"connection lost": {(*prefetchFixture).KillBlocked, prefetchEntries},
		"other process":   {func(k *prefetchFixture) { require.Zero(k.T, k.MustStepBulk(k.bulk).Taken) }, prefetchEntries},
		"cancelled": {func(k *prefetchFixture) {
			require.NoError(k.T, storetest.ErrorOf(bulk.Cancel(k.T.Context(), pgdb.Of(k), k.bulk, storetest.Actor())))
		}, 3000},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newPrefetchFixture(t)
			open := k.gate(3050)
			wait := k.run(k.WithPoolSize(3))
			k.WaitBlocked(1)
			k.await(liveJobs, 3000)
			c.meanwhile(k)
			open()
			k.requireRestored(wait(), c.restored)
		})
	}
}

func TestRejectedEntryIsCountedOnceInEitherStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, entry := range []int{1500, 3050} {
		t.Run(fmt.Sprint(entry), func(t *testing.T) {
			t.Parallel()
			k := newPrefetchFixture(t)
			k.Exec(fmt.Sprintf(`ALTER TABLE coppice.jobs ADD CONSTRAINT not_this_one CHECK (id <> %d)`, k.ids[entry]))
			b := k.run(k.WithPoolSize(3))()
			require.EqualValues(t, 1, b.Failed)
			k.requireRestored(b, prefetchEntries-1)
		})
	}
}

func TestNoStepIsPrefetchedWhileJobsAreInserted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newPrefetchFixture(t)
	b, err := bulk.Run(t.Context(), pgdb.Of(k.WithPoolSize(3)), k.bulk, func(b bulk.Bulk) {
		k.progress = append(k.progress, b.Done)
		k.MustInsert(storetest.Tasks(1)...)
	})
	require.NoError(t, err)
	k.requireRestored(b, prefetchEntries)
	require.Equal(t, []int64{1000, 3000, prefetchEntries}, k.progress)
}

func TestNoStepIsPrefetchedInASmallPool(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, size := range []int{1, 2} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			k := newPrefetchFixture(t)
			k.requireRestored(k.run(k.WithPoolSize(size))(), prefetchEntries)
			require.Equal(t, []int64{1000, 3000, prefetchEntries}, k.progress)
		})
	}
}
