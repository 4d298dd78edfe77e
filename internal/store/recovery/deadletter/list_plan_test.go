package deadletter_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// deadBase is the time of the first death in newDeadTables.
func deadBase() time.Time { return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC) }

// newDeadTables creates 50,000 dead letters, ten per second. Nearly all are in the queue "bulk", and 50 of the oldest are in
// "rare". Every thousand includes a tree of a hundred.
func newDeadTables(t *testing.T) *storetest.Tables {
	t.Helper()
	f := storetest.NewTables(t)
	f.Exec(storetest.DisableAutovacuumSQL + `INSERT INTO {s}.dead_jobs (id, root_id, parent_id, state, kind, queue, reason,
		fingerprint, error, args, round, dead, failed_at)
		SELECT i, CASE WHEN i % 1000 < 100 THEN i - i % 1000 ELSE i END,
			CASE WHEN i % 1000 BETWEEN 1 AND 99 THEN i - i % 1000 END, 'dead', 'k',
			CASE WHEN i < 1400 AND i % 1000 >= 350 THEN 'rare' ELSE 'bulk' END,
			'fatal', CASE WHEN i < 1400 AND i % 1000 >= 350 THEN 'few' ELSE 'f' || (i % 100 < 90)::int * (i % 5) END, 'error ' || i,
			'1', (i % 1000 = 0)::int, CASE WHEN i % 1000 = 0 THEN 99 ELSE 0 END,
			timestamptz '2026-01-01 00:00Z' + (i - 1000) / 10 * interval '1 second'
		FROM generate_series(1000, 50999) i`)
	return f
}

// analyzeAll samples up to 60,000 rows per table, which is all of newDeadTables. A smaller sample would include rare values
// only by chance.
const analyzeAll = `SET default_statistics_target = 200; ANALYZE; RESET default_statistics_target`

// This holds with and without statistics, and for custom and generic plans.
func TestDeadLetterPagesUseIndex(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	at := func(seconds int) time.Time { return deadBase().Add(time.Duration(seconds) * time.Second) }
	middle := &deadletter.DeadKey{FailedAt: at(2500), ID: 26005}
	lists := []struct {
		name   string
		filter deadletter.DeadFilter
		page   deadletter.DeadPage
		index  string
		rows   int
		read   int // at most
	}{
		{"the newest of all", deadletter.DeadFilter{}, deadletter.DeadPage{}, "dead_jobs_failed", 100, 101},
		{"the oldest of all", deadletter.DeadFilter{}, deadletter.DeadPage{OldestFirst: true}, "dead_jobs_failed", 100, 101},
		{"a page from the middle", deadletter.DeadFilter{}, deadletter.DeadPage{After: middle}, "dead_jobs_failed", 100, 101},
		{"and the other way", deadletter.DeadFilter{}, deadletter.DeadPage{After: middle, OldestFirst: true}, "dead_jobs_failed", 100, 101},
		{
			"by kind",
			deadletter.DeadFilter{Kind: "k", Reason: tree.ReasonFatal, Text: "ERROR"},
			deadletter.DeadPage{After: middle},
			"dead_jobs_failed", 100, 101,
		},
		{"roots", deadletter.DeadFilter{RootsOnly: true}, deadletter.DeadPage{After: middle}, "dead_jobs_failed", 100, 250},
		{"before a time", deadletter.DeadFilter{FailedBefore: at(50)}, deadletter.DeadPage{Limit: 10}, "dead_jobs_failed", 10, 11},
		{
			"before a time, from the middle",
			deadletter.DeadFilter{FailedBefore: at(4000)},
			deadletter.DeadPage{After: middle},
			"dead_jobs_failed", 100, 101,
		},
		{
			"after a time, from the middle",
			deadletter.DeadFilter{FailedAfter: at(10)},
			deadletter.DeadPage{After: middle, OldestFirst: true},
			"dead_jobs_failed", 100, 101,
		},
		{"between times", deadletter.DeadFilter{FailedAfter: at(10), FailedBefore: at(12)}, deadletter.DeadPage{}, "dead_jobs_failed", 20, 20},
		{"a small queue", deadletter.DeadFilter{Queue: "rare"}, deadletter.DeadPage{}, "dead_jobs_queue", 50, 101},
		{"a small queue, oldest first", deadletter.DeadFilter{Queue: "rare"}, deadletter.DeadPage{OldestFirst: true}, "dead_jobs_queue", 50, 101},
		{"a large queue, from the middle", deadletter.DeadFilter{Queue: "bulk"}, deadletter.DeadPage{After: middle}, "dead_jobs_queue", 100, 101},
		{
			"a large queue, oldest first",
			deadletter.DeadFilter{Queue: "bulk", FailedAfter: at(10)},
			deadletter.DeadPage{After: middle, OldestFirst: true},
			"dead_jobs_queue", 100, 101,
		},
		{
			"a queue between times",
			deadletter.DeadFilter{Queue: "bulk", FailedAfter: at(3000), FailedBefore: at(3002)},
			deadletter.DeadPage{},
			"dead_jobs_queue", 20, 101,
		},
		{"a tree", deadletter.DeadFilter{RootID: 3000}, deadletter.DeadPage{}, "dead_jobs_tree", 100, 100},
		{"a tree in a queue", deadletter.DeadFilter{RootID: 3000, Queue: "bulk"}, deadletter.DeadPage{}, "dead_jobs_tree", 100, 100},
		{"a parent", deadletter.DeadFilter{ParentID: 3000}, deadletter.DeadPage{}, "dead_jobs_tree", 99, 99},
	}
	check := func(statistics string) {
		for _, l := range lists {
			f.Watch = "dead_for" // skip the preceding lookup of the parent's tree
			got, _, err := deadletter.DeadLetters(t.Context(), pgdb.Of(f), l.filter, l.page)
			f.Watch = ""
			require.NoError(t, err)
			require.Len(t, got, l.rows, l.name)
			custom, generic := f.AnalyzeLast()
			for mode, p := range map[string]*storetest.Node{"custom": custom, "generic": generic} {
				scans := p.Scans()
				maps.DeleteFunc(scans, func(scan string, _ bool) bool { return strings.Contains(scan, "origins") }) // a small table
				require.Equal(t, map[string]bool{l.index: true}, scans, "%s, %s, %s", l.name, statistics, mode)
				require.Equal(t, l.index == "dead_jobs_tree", p.Sorts(), "%s, %s, %s: only a tree is sorted", l.name, statistics, mode)
				require.LessOrEqual(t, p.RowsRead(), l.read, "%s, %s, %s", l.name, statistics, mode)
				require.LessOrEqual(t, p.Hit+p.Read, 2*l.read+20, "%s, %s, %s: pages", l.name, statistics, mode)
			}
		}
	}
	check("never analyzed")
	f.Exec(analyzeAll)
	check("analyzed")
	testcheck.AssertInvariants(t, f.Store)
}
