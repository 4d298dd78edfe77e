package dlq_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestGroupsCountByQueueKindReasonAndFingerprint(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	at := func(hour int) time.Time { return time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC) }
	f.put(row{"id": 1, "failed_at": at(3), "fingerprint": "a", "error": "first"})
	f.put(row{"id": 2, "failed_at": at(2), "fingerprint": "a", "error": "second"})
	f.put(row{"id": 3, "failed_at": at(9), "fingerprint": "a", "error": "last"})
	f.put(row{"id": 4, "reason": "lost", "fingerprint": "a"})
	f.put(row{"id": 5, "kind": "a", "fingerprint": "b"})
	f.put(row{"id": 6, "queue": "mail"})
	f.put(row{"id": 7, "fingerprint": "b", "error": "other"})
	want := []dlqtype.Group{
		{Queue: "q", Kind: "k", Reason: tree.ReasonFatal, Fingerprint: "a", Count: 3, Sample: 3, Error: "last"},
		{Queue: "mail", Kind: "k", Reason: tree.ReasonFatal, Count: 1, Sample: 6},
		{Queue: "q", Kind: "a", Reason: tree.ReasonFatal, Fingerprint: "b", Count: 1, Sample: 5},
		{Queue: "q", Kind: "k", Reason: tree.ReasonFatal, Fingerprint: "b", Count: 1, Sample: 7, Error: "other"},
		{Queue: "q", Kind: "k", Reason: tree.ReasonLost, Fingerprint: "a", Count: 1, Sample: 4},
	}
	check := func() {
		t.Helper()
		for _, filter := range []dlq.Filter{{}, {MaxAttempts: 1}} { // from the tallies, and by counting
			got, more, err := f.Groups(t.Context(), filter)
			require.NoError(t, err)
			require.False(t, more)
			require.Len(t, got, 5)
			require.Equal(t, at(2), got[0].First.UTC())
			require.Equal(t, at(9), got[0].Last.UTC())
			require.Equal(t, 7*time.Hour, got[0].FirstAge-got[0].LastAge)
			require.InDelta(t, 0, got[1].LastAge, float64(time.Minute))
			for i := range got {
				got[i].First, got[i].Last, got[i].FirstAge, got[i].LastAge = time.Time{}, time.Time{}, 0, 0
			}
			require.Equal(t, want, got)
		}
	}
	check()
	f.fold(7)
	check()
	f.exec(`DELETE FROM coppice.dead_jobs WHERE id = 6`)
	f.exec(`UPDATE coppice.dead_jobs SET queue = 'mail' WHERE id = 5`)
	f.exec(storetest.RecountDeadSQL)
	f.put(row{"id": 8, "reason": "lost", "fingerprint": "a"})
	f.put(row{"id": 9, "fingerprint": "c"})
	f.exec(`DELETE FROM coppice.dead_jobs WHERE id = 9`)
	want = []dlqtype.Group{
		want[0],
		{Queue: "q", Kind: "k", Reason: tree.ReasonLost, Fingerprint: "a", Count: 2, Sample: 8},
		{Queue: "mail", Kind: "a", Reason: tree.ReasonFatal, Fingerprint: "b", Count: 1, Sample: 5},
		want[3],
	}
	got, _, err := f.Groups(t.Context(), dlq.Filter{})
	require.NoError(t, err)
	require.Equal(t, []int64{3, 2, 1, 1}, []int64{got[0].Count, got[1].Count, got[2].Count, got[3].Count})
	f.fold(6)
	f.fold(0)
	got, _, err = f.Groups(t.Context(), dlq.Filter{})
	require.NoError(t, err)
	require.Len(t, got, 4)
	for i := range got {
		got[i].First, got[i].Last, got[i].FirstAge, got[i].LastAge = time.Time{}, time.Time{}, 0, 0
	}
	require.Equal(t, want, got)
	var rows int
	require.NoError(t, f.db.Pool.QueryRow(t.Context(), `SELECT count(*) FROM coppice.dead_tallies`).Scan(&rows))
	require.Equal(t, 4, rows, "empty groups are removed")
	f.exec(`TRUNCATE coppice.dead_jobs`)
	got, _, err = f.Groups(t.Context(), dlq.Filter{})
	require.NoError(t, err)
	require.Empty(t, got)
}

func (f *fixture) fold(want int) {
	f.t.Helper()
	n, err := deadletter.FoldTallies(f.t.Context(), pgdb.Of(f.store))
	require.NoError(f.t, err)
	require.Equal(f.t, want, n)
}

// TestTalliesStayExactUnderConcurrentChanges compares the tallies with a count in the same snapshot.
func TestTalliesStayExactUnderConcurrentChanges(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	ctx, stop := context.WithCancel(t.Context())
	var changes, folds errgroup.Group
	for worker := range 3 {
		changes.Go(func() error {
			for i := range 60 {
				from := worker*1_000_000 + i*10 + 1
				_, err := f.db.Pool.Exec(t.Context(),
					`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, fingerprint)
					SELECT i, i, 'dead', 'k', 'q', 'fatal', '1', i % 3 FROM generate_series($1::int, $1::int + 9) i`, from)
				if err == nil && i%2 == 0 {
					_, err = f.db.Pool.Exec(t.Context(), `DELETE FROM coppice.dead_jobs WHERE id BETWEEN $1::int AND $1::int + 6`, from)
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	for range 2 { // so that folds sometimes overlap
		folds.Go(func() error {
			for ctx.Err() == nil {
				if _, err := deadletter.FoldTallies(t.Context(), pgdb.Of(f.store)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	for range 5 {
		testcheck.AssertInvariants(t, f.store)
	}
	require.NoError(t, changes.Wait())
	stop()
	require.NoError(t, folds.Wait())
}

func TestGroupsReportTruncation(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args)
		SELECT i, i, 'dead', 'k' || i, 'q', 'fatal', '1' FROM generate_series(1, $1::int) i`, deadletter.MaxDeadGroups)
	got, more, err := f.Groups(t.Context(), dlq.Filter{})
	require.NoError(t, err)
	require.Len(t, got, deadletter.MaxDeadGroups)
	require.False(t, more)
	f.put(row{"id": deadletter.MaxDeadGroups + 1})
	got, more, err = f.Groups(t.Context(), dlq.Filter{})
	require.NoError(t, err)
	require.Len(t, got, deadletter.MaxDeadGroups)
	require.True(t, more)
}
