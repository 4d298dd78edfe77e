package deadletter_test

import (
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// deadRowsEnv is how many dead letters the test below makes, say 10000000. Without it there is none.
const deadRowsEnv = "COPPICE_DEAD_ROWS"

// TestTenMillionDeadLettersAreListedAndGroupedAtOnce makes as many as it is told, a multiple of a thousand. Its figures are in
// the log.
func TestTenMillionDeadLettersAreListedAndGroupedAtOnce(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv(deadRowsEnv))
	if err != nil || n < 100_000 {
		t.Skipf("%s says no number of at least 100,000", deadRowsEnv)
	}
	f := storetest.NewTables(t)
	began := time.Now()
	f.SeedDead(n)
	t.Logf("%d dead letters made in %v", n, time.Since(began).Round(time.Second))

	middle := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n/20) * time.Millisecond)
	atOnce := func(name string, rows int, ask func() (int, error)) {
		t.Helper()
		least := time.Hour
		for range 3 {
			began := time.Now()
			got, err := ask()
			least = min(least, time.Since(began))
			require.NoError(t, err)
			require.Equal(t, rows, got, name)
		}
		t.Logf("%-34s %v", name, least.Round(10*time.Microsecond))
		require.Less(t, least, time.Second, name)
	}
	list := func(name string, filter store.DeadFilter, page store.DeadPage) {
		t.Helper()
		atOnce("list: "+name, 100, func() (int, error) {
			got, _, err := f.DeadLetters(t.Context(), filter, page)
			return len(got), err
		})
	}
	common := f.Fingerprint(`queue = 'queue-1' ORDER BY failed_at LIMIT 1`)
	from := &store.DeadKey{FailedAt: middle, ID: 1}
	list("the newest", store.DeadFilter{}, store.DeadPage{})
	list("the oldest", store.DeadFilter{}, store.DeadPage{OldestFirst: true})
	list("from the middle", store.DeadFilter{}, store.DeadPage{After: from})
	list("a queue", store.DeadFilter{Queue: "queue-2"}, store.DeadPage{After: from})
	list("in time", store.DeadFilter{FailedAfter: middle, FailedBefore: middle.Add(time.Minute)}, store.DeadPage{})
	list("a queue in a short time", store.DeadFilter{Queue: "queue-2", FailedAfter: middle, FailedBefore: middle.Add(200 * time.Millisecond)}, store.DeadPage{})
	list("a tree", store.DeadFilter{RootID: 5000}, store.DeadPage{})
	list("a fingerprint of many", store.DeadFilter{Fingerprint: common}, store.DeadPage{})
	list("and from the middle", store.DeadFilter{Fingerprint: common, Queue: "queue-1"}, store.DeadPage{After: from})
	list("a word in the error", store.DeadFilter{Text: "refused"}, store.DeadPage{})
	list("args", store.DeadFilter{Args: []byte(`{"retry": true}`)}, store.DeadPage{})
	few := store.DeadFilter{Fingerprint: f.Fingerprint(`queue = 'first'`)}
	atOnce("list: the one of a fingerprint", 1, func() (int, error) {
		got, _, err := f.DeadLetters(t.Context(), few, store.DeadPage{})
		return len(got), err
	})
	atOnce("args of one of ten thousand", 1, func() (int, error) {
		ids := make([]tree.ID, store.MaxFilterIDs)
		for i := range ids {
			ids[i] = tree.ID(1000 + i*(n/len(ids)))
		}
		got, _, err := f.DeadLetters(t.Context(), store.DeadFilter{IDs: ids, Args: []byte(`{"user": 1000}`)}, store.DeadPage{})
		return len(got), err
	})
	group := func(name string, rows int, filter store.DeadFilter) {
		t.Helper()
		atOnce("groups: "+name, rows, func() (int, error) {
			got, _, err := f.DeadGroups(t.Context(), filter)
			return len(got), err
		})
	}
	group("all", store.MaxDeadGroups, store.DeadFilter{})
	group("of a queue", 2*20, store.DeadFilter{Queue: "queue-1"})
	group("of a queue with 100,000", store.MaxDeadGroups, store.DeadFilter{Queue: "import"})
	group("of a fingerprint", 2*20, store.DeadFilter{Fingerprint: common})
	group("counted, of two seconds", store.MaxDeadGroups, store.DeadFilter{FailedAfter: middle, FailedBefore: middle.Add(2 * time.Second)})
	atOnce("queues", 11, func() (int, error) {
		got, err := f.Queues(t.Context(), store.QueueFilter{})
		return len(got), err
	})
	f.PlanAndPurge(t, n, atOnce, store.DeadFilter{Fingerprint: common})
	report, err := f.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.True(t, report.OK(), report.String())
}
