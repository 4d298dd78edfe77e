package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestExplainSaysInWordsAndDataWhatATreeWaitsFor(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.plant()
	got := w.run("tree", "explain", ids[3].String()).ok()
	require.Contains(t, got, "it is waiting for 2 of its 2 children: "+ids[1].String()+" chore (waiting), "+ids[4].String()+" chore (ready)")
	require.Contains(t, got, "no live worker serves queue default")
	require.Contains(t, got, "it is due in 59m")
	require.Contains(t, got, "tree "+ids[0].String()+": 5 jobs live; 0 running; the rest by reason:\n")
	require.Contains(t, got, "\n  due, and no live worker serves queue default: 2 ("+ids[4].String()+", "+ids[2].String()+")\n")
	require.Contains(t, got, "\n  due later, the first in 59m")
	require.Equal(t, 1, strings.Count(w.run("tree", "explain", ids[0].String(), "--jobs", "1").ok(), "job "+ids[0].String()))
	all := readJSON[view.TreeExplanation](w.run("tree", "explain", ids[2].String(), "--json"))
	require.Equal(t, ids[0], all.Jobs[0].Job)
	require.Equal(t, []store.Because{store.BecauseChildren, store.BecauseNoWorker, store.BecauseDue},
		[]store.Because{all.Reasons[0].Because, all.Reasons[1].Because, all.Reasons[2].Because})
	require.Equal(t, []int{2, 2, 1}, []int{all.Reasons[0].Count, all.Reasons[1].Count, all.Reasons[2].Count})
	require.Equal(t, 5, all.Looked)
	require.False(t, all.AtLeast)
	w.run("tree", "hold", ids[0].String(), "--actor", "ann", "--why", "look first").ok()
	one := readJSON[[]view.Explanation](w.run("job", "explain", ids[4].String(), "--json"))
	require.Len(t, one, 1)
	require.Equal(t, store.BecauseHeld, one[0].Reasons[0].Because)
	require.Equal(t, "ann", one[0].Reasons[0].Actor)
	require.Regexp(t, `^it has been held since .* UTC by ann, look first$`, one[0].Reasons[0].Text)
	w.run("tree", "cancel", ids[0].String(), "--actor", "bob", "--why", "too late", "--yes").ok()
	require.Regexp(t, `it finished at .* UTC by bob, cancelled: too late\n`, w.run("job", "explain", ids[2].String()).ok())
	w.exec(`UPDATE {s}.history SET state = 'completed', skipped = true, actor = NULL`)
	require.Regexp(t, `it finished at .* UTC, skipped: too late\n`, w.run("job", "explain", ids[2].String()).ok())
	w.run("job", "explain", "999999").fails(1, "job 999999 not found")
	w.run("tree", "explain", ids[0].String(), "--jobs", "0").fails(2, "--jobs")
}

func TestCrowdsAreToldInWords(t *testing.T) {
	t.Parallel()
	for text, c := range map[string]store.Crowd{
		"group g, whose head is 17: at least 12 (e.g. 18, 19, 20)":                               {Because: store.BecauseGroup, AtLeast: true, Key: "g", Keys: 1, First: 17, Count: 12, Jobs: []tree.ID{18, 19, 20}},
		"behind other jobs in group (12 others): at least 30":                                    {Because: store.BecauseGroup, AtLeast: true, Keys: 12, Count: 30},
		"limit l is reached: at least 2 (4, 5)":                                                  {Because: store.BecauseLimit, AtLeast: true, Key: "l", Keys: 1, Count: 2, Jobs: []tree.ID{4, 5}},
		"limit l is reached, the next may start in 2m00s: at least 2":                            {Because: store.BecauseLimit, AtLeast: true, Key: "l", Keys: 1, Count: 2, In: 2 * time.Minute},
		"queue mail is paused: at least 90":                                                      {Because: store.BecausePaused, AtLeast: true, Key: "mail", Keys: 1, Count: 90},
		"dead letters blocking their parents: 2 (3, 4)":                                          {Because: store.BecauseDead, Keys: 1, Count: 2, Jobs: []tree.ID{3, 4}},
		"due, and no live worker has the required handler for x: at least 812 (e.g. 17, 18, 19)": {Because: store.BecauseNoHandler, AtLeast: true, Key: "x", Keys: 1, Count: 812, Jobs: []tree.ID{17, 18, 19}},
		"new_reason: at least 1":                                                                 {Because: "new_reason", AtLeast: true, Keys: 1, Count: 1},
	} {
		require.Equal(t, text, crowd(c))
	}
	require.Contains(t, obstacle(store.Obstacle{Because: store.BecauseTurn}), "next in its queue, waiting for a worker with a free slot")
	require.Equal(t, "5,000 live jobs examined (the first and the last); 0 running; the rest by reason:", lookedAt(&store.TreeExplanation{Looked: 5_000, More: true}))
}
