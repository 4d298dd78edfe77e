package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestExplainReportsWhatATreeWaitsForInTextAndJSON(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	ids := f.addSmallTree()
	got := f.run("tree", "explain", ids[3].String()).ok()
	require.Contains(t, got,
		"it is waiting for 2 of its 2 children: "+ids[1].String()+" chore (waiting), "+ids[4].String()+" chore (ready)")
	require.Contains(t, got, "no live worker serves queue default")
	require.Contains(t, got, "it is due in 59m")
	require.Contains(t, got, "tree "+ids[0].String()+": 5 live jobs; 0 running; the rest by reason:\n")
	require.Contains(t, got, "\n  due, and no live worker serves queue default: 2 ("+ids[4].String()+", "+ids[2].String()+")\n")
	require.Contains(t, got, "\n  due later, the first in 59m")
	require.Equal(t, 1, strings.Count(f.run("tree", "explain", ids[0].String(), "--jobs", "1").ok(), "job "+ids[0].String()))
	all := readJSON[view.TreeExplanation](f.run("tree", "explain", ids[2].String(), "--json"))
	require.Equal(t, ids[0], all.Jobs[0].Job)
	require.Equal(t, []store.Because{store.BecauseChildren, store.BecauseNoWorker, store.BecauseDue},
		[]store.Because{all.Reasons[0].Because, all.Reasons[1].Because, all.Reasons[2].Because})
	require.Equal(t, []int{2, 2, 1}, []int{all.Reasons[0].Count, all.Reasons[1].Count, all.Reasons[2].Count})
	require.Equal(t, 5, all.Examined)
	require.False(t, all.AtLeast)
	f.run("tree", "hold", ids[0].String(), "--actor", "ann", "--why", "look first").ok()
	one := readJSON[[]view.Explanation](f.run("job", "explain", ids[4].String(), "--json"))
	require.Len(t, one, 1)
	require.Equal(t, store.BecauseHeld, one[0].Reasons[0].Because)
	require.Equal(t, "ann", one[0].Reasons[0].Actor)
	require.Regexp(t, `^it has been held since .* UTC by ann, look first$`, one[0].Reasons[0].Text)
	f.run("tree", "cancel", ids[0].String(), "--actor", "bob", "--why", "too late", "--yes").ok()
	require.Regexp(t, `it finished at .* UTC by bob, cancelled: too late\n`, f.run("job", "explain", ids[2].String()).ok())
	f.exec(`UPDATE {s}.history SET state = 'completed', skipped = true, actor = NULL`)
	require.Regexp(t, `it finished at .* UTC, skipped: too late\n`, f.run("job", "explain", ids[2].String()).ok())
	f.run("job", "explain", "999999").fails(1, "job 999999 not found")
	f.run("tree", "explain", ids[0].String(), "--jobs", "0").fails(2, "--jobs")
}

func TestExplainNamesTheDeadLeafBelowEveryAncestor(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.addStalledChain()
	for _, id := range []string{"1", "2", "3"} {
		first := readJSON[[]view.Explanation](f.run("job", "explain", id, "--json"))[0].Reasons[0]
		require.Equal(t, store.BecauseStalled, first.Because, id)
		require.Equal(t, 2, first.Count)
		require.Regexp(t, `^it has been stalled since .* in the dead-letter queue: 4 leaf \(dead\), 5 leaf \(dead\); `+
			`job 4 failed, fatal: no such file$`, first.Text)
	}
	require.Regexp(t, `^tree 1: .*\n  stalled by dead letters: 3 \(1, 2, 3\)\n`, f.run("tree", "explain", "1").ok())
}
