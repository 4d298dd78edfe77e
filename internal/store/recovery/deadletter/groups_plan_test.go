package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// This holds even when one group has nearly all rows and a small one is among the oldest.
func TestGroupsAndFingerprintListsUseGroupIndex(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	middle := &deadletter.DeadKey{FailedAt: deadBase().Add(2500 * 1e9), ID: 26005}
	few := deadletter.DeadFilter{Fingerprint: "few"}
	check := func(statistics string) {
		for name, query := range map[string]func() int{
			"all groups": func() int {
				got, more, err := deadletter.DeadGroups(t.Context(), pgdb.Of(f), deadletter.DeadFilter{})
				require.NoError(t, err)
				require.False(t, more)
				return len(got)
			},
			"the groups of a kind": func() int {
				got, _, err := deadletter.DeadGroups(t.Context(), pgdb.Of(f), deadletter.DeadFilter{Kind: "k", Reason: tree.ReasonFatal})
				require.NoError(t, err)
				return len(got)
			},
			"few, newest first":    func() int { return f.CountListed(few, deadletter.DeadPage{}) },
			"few, oldest first":    func() int { return f.CountListed(few, deadletter.DeadPage{OldestFirst: true}) },
			"few, from the middle": func() int { return f.CountListed(few, deadletter.DeadPage{After: middle}) },
			"few of one group": func() int {
				return f.CountListed(deadletter.DeadFilter{Fingerprint: "few", Queue: "rare", Kind: "k", Reason: tree.ReasonFatal},
					deadletter.DeadPage{})
			},
			"many, from the middle": func() int {
				return f.CountListed(deadletter.DeadFilter{Fingerprint: "f1"}, deadletter.DeadPage{After: middle})
			},
			"many, in a time range": func() int {
				return f.CountListed(deadletter.DeadFilter{Fingerprint: "f1", FailedAfter: deadBase(), FailedBefore: middle.FailedAt},
					deadletter.DeadPage{OldestFirst: true})
			},
		} {
			want := map[string]int{
				"all groups": 6, "the groups of a kind": 6, "few, newest first": 50, "few, oldest first": 50,
				"few, from the middle": 50, "few of one group": 50,
			}
			rows, ok := want[name]
			if !ok {
				rows = 100
			}
			f.Watch = "dead_tallies"
			require.Equal(t, rows, query(), name)
			f.Watch = ""
			custom, generic := f.AnalyzeLast()
			for mode, p := range map[string]*storetest.Node{"custom": custom, "generic": generic} {
				require.Equal(t, []string{"dead_jobs_group"}, p.DeadScans(), "%s, %s, %s", name, statistics, mode)
				require.LessOrEqual(t, p.RowsRead(), rows+120, "%s, %s, %s", name, statistics, mode)
				require.LessOrEqual(t, p.Hit+p.Read, 2*rows+200, "%s, %s, %s: pages", name, statistics, mode)
			}
		}
	}
	check("never analyzed")
	_, err := deadletter.FoldTallies(t.Context(), pgdb.Of(f))
	require.NoError(t, err)
	check("folded")
	f.Exec(analyzeAll)
	check("analyzed")
	testcheck.AssertInvariants(t, f.Store)
}

func TestCountOfShortTimeRangeReadsOnlyItsRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	f.Exec(analyzeAll)
	from := deadBase().Add(3000 * 1e9)
	for name, filter := range map[string]deadletter.DeadFilter{
		"in any queue": {FailedAfter: from, FailedBefore: from.Add(30 * 1e9)},
		"in a queue":   {Queue: "bulk", FailedAfter: from, FailedBefore: from.Add(30 * 1e9)},
		"since":        {FailedAfter: deadBase().Add(4969 * 1e9), Text: "error"},
		"until":        {FailedBefore: deadBase().Add(30 * 1e9)},
	} {
		for what, query := range map[string]func() (int64, error){
			"groups": func() (n int64, err error) {
				got, _, err := deadletter.DeadGroups(t.Context(), pgdb.Of(f), filter)
				for _, g := range got {
					n += g.Count
				}
				return n, err
			},
			"count": func() (int64, error) { return deadletter.CountDead(t.Context(), pgdb.Of(f), filter) },
		} {
			f.Watch = "dead_jobs d"
			n, err := query()
			f.Watch = ""
			require.NoError(t, err)
			require.InDelta(t, 300, n, 10, "%s, %s", name, what)
			custom, _ := f.AnalyzeLast() // a generic plan does not know the times and costs more, so the server does not choose it
			require.LessOrEqual(t, custom.RowsRead(), int(n)+20, "%s, %s", name, what)
			require.NotContains(t, custom.DeadScans(), "seq scan of dead_jobs", "%s, %s", name, what)
		}
	}
}

func TestCountOfGroupsUsesTallies(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	for range 2 {
		for name, filter := range map[string]deadletter.DeadFilter{
			"": {}, "all": {All: true}, "rare": {Queue: "rare"}, "all that is rare": {Queue: "rare", All: true},
			"few": {Fingerprint: "few"}, "f1": {Fingerprint: "f1", Kind: "k"},
		} {
			got, err := deadletter.CountDead(t.Context(), pgdb.Of(f), filter)
			require.NoError(t, err)
			custom, _ := f.AnalyzeLast()
			require.Empty(t, custom.DeadScans(), name)
			narrow := filter
			narrow.FailedAfter = deadBase().Add(-1e9)
			one, err := deadletter.CountDead(t.Context(), pgdb.Of(f), narrow)
			require.NoError(t, err)
			require.Equal(t, one, got, name)
		}
		_, err := deadletter.FoldTallies(t.Context(), pgdb.Of(f))
		require.NoError(t, err)
	}
}
