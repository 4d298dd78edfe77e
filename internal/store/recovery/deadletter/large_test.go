package deadletter_test

import (
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// deadRowsEnv sets how many dead letters the test below creates, such as 10000000. The test is skipped without it.
const deadRowsEnv = "COPPICE_DEAD_ROWS"

// The count must be a multiple of a thousand. The timings are logged.
func TestTenMillionDeadLettersAreListedAndGroupedQuickly(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv(deadRowsEnv))
	if err != nil || n < 100_000 {
		t.Skipf("%s is not set to at least 100,000", deadRowsEnv)
	}
	f := storetest.NewTables(t)
	began := time.Now()
	f.SeedDead(n)
	t.Logf("%d dead letters made in %v", n, time.Since(began).Round(time.Second))

	middle := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n/20) * time.Millisecond)
	requireFast := func(name string, rows int, query func() (int, error)) {
		t.Helper()
		fastest := time.Hour
		for range 3 {
			began := time.Now()
			got, err := query()
			fastest = min(fastest, time.Since(began))
			require.NoError(t, err)
			require.Equal(t, rows, got, name)
		}
		t.Logf("%-34s %v", name, fastest.Round(10*time.Microsecond))
		require.Less(t, fastest, time.Second, name)
	}
	list := func(name string, filter deadletter.DeadFilter, page deadletter.DeadPage) {
		t.Helper()
		requireFast("list: "+name, 100, func() (int, error) {
			got, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(f), filter, page)
			return len(got), err
		})
	}
	common := f.Fingerprint(`queue = 'queue-1' ORDER BY failed_at LIMIT 1`)
	from := &deadletter.DeadKey{FailedAt: middle, ID: 1}
	list("the newest", deadletter.DeadFilter{}, deadletter.DeadPage{})
	list("the oldest", deadletter.DeadFilter{}, deadletter.DeadPage{OldestFirst: true})
	list("from the middle", deadletter.DeadFilter{}, deadletter.DeadPage{After: from})
	list("a queue", deadletter.DeadFilter{Queue: "queue-2"}, deadletter.DeadPage{After: from})
	list("a time range", deadletter.DeadFilter{FailedAfter: middle, FailedBefore: middle.Add(time.Minute)}, deadletter.DeadPage{})
	list("a queue in a short time range", deadletter.DeadFilter{Queue: "queue-2", FailedAfter: middle, FailedBefore: middle.Add(
		200 * time.Millisecond)}, deadletter.DeadPage{})
	list("a tree", deadletter.DeadFilter{RootID: 5000}, deadletter.DeadPage{})
	list("a common fingerprint", deadletter.DeadFilter{Fingerprint: common}, deadletter.DeadPage{})
	list("the same, from the middle", deadletter.DeadFilter{Fingerprint: common, Queue: "queue-1"}, deadletter.DeadPage{After: from})
	list("a word in the error", deadletter.DeadFilter{Text: "refused"}, deadletter.DeadPage{})
	list("args", deadletter.DeadFilter{Args: []byte(`{"retry": true}`)}, deadletter.DeadPage{})
	few := deadletter.DeadFilter{Fingerprint: f.Fingerprint(`queue = 'first'`)}
	requireFast("list: a unique fingerprint", 1, func() (int, error) {
		got, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(f), few, deadletter.DeadPage{})
		return len(got), err
	})
	requireFast("args of one of ten thousand", 1, func() (int, error) {
		ids := make([]tree.ID, deadletter.MaxFilterIDs)
		for i := range ids {
			ids[i] = tree.ID(1000 + i*(n/len(ids)))
		}
		got, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(f), deadletter.DeadFilter{IDs: ids, Args: []byte(`{"user": 1000}`)}, deadletter.DeadPage{})
		return len(got), err
	})
	group := func(name string, rows int, filter deadletter.DeadFilter) {
		t.Helper()
		requireFast("groups: "+name, rows, func() (int, error) {
			got, _, err := deadletter.DeadGroups(t.Context(), pgdb.Of(f), filter)
			return len(got), err
		})
	}
	group("all", deadletter.MaxDeadGroups, deadletter.DeadFilter{})
	group("of a queue", 2*20, deadletter.DeadFilter{Queue: "queue-1"})
	group("of a queue with 100,000", deadletter.MaxDeadGroups, deadletter.DeadFilter{Queue: "import"})
	group("of a fingerprint", 2*20, deadletter.DeadFilter{Fingerprint: common})
	group("counted, of two seconds", deadletter.MaxDeadGroups, deadletter.DeadFilter{FailedAfter: middle, FailedBefore: middle.Add(2 * time.Second)})
	requireFast("queues", 11, func() (int, error) {
		got, err := f.Queues(t.Context(), store.QueueFilter{})
		return len(got), err
	})
	planAndPurge(t, f, n, requireFast, deadletter.DeadFilter{Fingerprint: common})
	report, err := f.Check(t.Context(), store.CheckOptions{})
	require.NoError(t, err)
	require.True(t, report.OK(), report.String())
}
