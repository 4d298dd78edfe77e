package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// reasonGroups explains a tree and formats each group of jobs as "reason key: count first jobs".
func reasonGroups(k *storetest.Fixture, root tree.ID) (*store.TreeExplanation, []string) {
	k.T.Helper()
	e, err := k.ExplainTree(k.T.Context(), root, 20)
	require.NoError(k.T, err)
	var groups []string
	for _, c := range e.Crowds {
		first := ""
		if c.First != 0 {
			first = fmt.Sprintf(" behind %d", c.First)
		}
		groups = append(groups, fmt.Sprintf("%s %s: %d%s %v", c.Because, c.Key, c.Count, first, c.Jobs))
	}
	return e, groups
}

func TestExplainTreeGroupsJobsByReason(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	mail := storetest.Tasks(6, tree.Queue("mail"))
	due := append(storetest.Tasks(1, tree.Delay(time.Hour)), storetest.Tasks(3, tree.Delay(24*time.Hour))...)
	var all []*tree.Node
	for _, nodes := range [][]*tree.Node{
		mail, storetest.Tasks(3, tree.Queue("unserved")), due, storetest.Tasks(4, tree.Group("g")), storetest.Tasks(3, tree.Limit("l")), // 1 7 10 14 18
		{tree.New(storetest.Rare{}), tree.New(storetest.Rare{})}, {storetest.OpenParent()}, {storetest.Tree(tree.New(storetest.Task{}, tree.Priority(-9)))}, // 21 23 24 25
		storetest.Tasks(2), // 26
	} {
		all = append(all, nodes...)
	}
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(all...), storetest.Grouped("g"))
	_, err := k.PauseQueue(t.Context(), "mail", storetest.Actor())
	require.NoError(t, err)
	require.NoError(t, k.SetLimit(t.Context(), "l", store.Limit{MaxRunning: 1}, storetest.Actor()))
	_, _, err = lease.Register(t.Context(), pgdb.Of(k), lease.WorkerInfo{Name: "m", Host: "h", PID: 1, Queues: []string{"mail"}, Kinds: []string{"task"}, Finalizes: []string{"task"}, Lease: time.Hour})
	require.NoError(t, err)
	claims := k.MustClaim(w, tree.DefaultQueue, 1)
	require.Equal(t, ids[25], claims[0].ID)
	k.MustSettle(w, storetest.Dead(&claims[0]))
	_, err = k.Hold(t.Context(), ids[27], store.ScopeJob, storetest.Actor())
	require.NoError(t, err)
	claims = k.MustClaim(w, tree.DefaultQueue, 100)
	require.Len(t, claims, 3, "one of the group, one of the limit, one more")

	e, groups := reasonGroups(k, ids[0])
	require.Equal(t, []string{
		fmt.Sprintf("paused mail: 6 %v", ids[1:4]),
		fmt.Sprintf("due : 4 %v", ids[10:13]),
		fmt.Sprintf("group g: 3 behind %d %v", ids[14], ids[15:18]),
		fmt.Sprintf("no_worker unserved: 3 %v", ids[7:10]),
		fmt.Sprintf("limit l: 2 %v", ids[19:21]),
		fmt.Sprintf("no_handler rare: 2 %v", ids[21:23]),
		fmt.Sprintf("stalled : 2 [%d %d]", ids[0], ids[24]),
		fmt.Sprintf("held : 1 %v", ids[27:28]),
		fmt.Sprintf("unsealed : 1 %v", ids[23:24]),
		fmt.Sprintf("dead : 1 %v", ids[25:26]),
	}, groups)
	require.Equal(t, 3, e.Running)
	require.Equal(t, 27, e.Looked, "one is dead")
	require.False(t, e.More)
	require.InDelta(t, time.Hour, e.Crowds[1].In, float64(30*time.Minute))
	require.Equal(t, ids[0], e.Jobs[0].ID)

	k.ExpireLease(w)
	_, groups = reasonGroups(k, ids[27])
	require.Contains(t, groups, fmt.Sprintf("lost : 3 [%d %d %d]", ids[14], ids[18], ids[26]))
	k.MustCancel(ids[0], store.ScopeTree)
	e, groups = reasonGroups(k, ids[0])
	require.Equal(t, []string{
		fmt.Sprintf("lost : 3 [%d %d %d]", ids[14], ids[18], ids[26]), fmt.Sprintf("closing : 1 %v", ids[:1]),
	}, groups)
	require.Zero(t, e.Running)
	require.Equal(t, store.BecauseClosing, e.Jobs[0].Reasons[0].Because)
}

func TestQueueObstaclesApplyToDueJobs(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	var due []*tree.Node
	for _, queue := range []string{tree.DefaultQueue, "mail", "unserved"} {
		due = append(due, tree.New(storetest.Task{}, tree.Queue(queue), tree.Delay(time.Hour)))
	}
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(due...))
	k.Exec(`UPDATE coppice.jobs SET run_at = now() WHERE state = 'scheduled'`)
	_, err := k.PauseQueue(t.Context(), "mail", storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []store.Because{store.BecauseComeDue}, k.Reasons(ids[1]))
	require.Equal(t, []store.Because{store.BecausePaused, store.BecauseNoWorker, store.BecauseComeDue}, k.Reasons(ids[2]))
	require.Equal(t, []store.Because{store.BecauseNoWorker, store.BecauseComeDue}, k.Reasons(ids[3]))
	_, groups := reasonGroups(k, ids[0])
	require.ElementsMatch(t, []string{
		fmt.Sprintf("children : 1 %v", ids[:1]), fmt.Sprintf("come_due : 1 %v", ids[1:2]),
		fmt.Sprintf("paused mail: 1 %v", ids[2:3]), fmt.Sprintf("no_worker unserved: 1 %v", ids[3:4]),
	}, groups)
}

func TestExplainTreeMergesExcessGroups(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	root := tree.New(storetest.Task{})
	for i := range 15 {
		for range 2 {
			root.Add(tree.New(storetest.Task{}, tree.Queue(fmt.Sprintf("q%02d", i))))
		}
	}
	ids := k.MustInsert(root)
	e, groups := reasonGroups(k, ids[0])
	require.Len(t, groups, 12)
	require.Equal(t, fmt.Sprintf("no_worker : 10 %v", ids[21:24]), groups[0])
	require.Equal(t, 5, e.Crowds[0].Keys)
	require.Equal(t, fmt.Sprintf("no_worker q00: 2 %v", ids[1:3]), groups[1])
}

func TestExplainTreeKeepsKeyOfSingleExcessGroup(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	root := tree.New(storetest.Task{})
	for i := range 11 {
		root.Add(tree.New(storetest.Task{}, tree.Queue(fmt.Sprintf("q%02d", i))))
	}
	ids := k.MustInsert(root)
	_, groups := reasonGroups(k, ids[0])
	require.Contains(t, groups, fmt.Sprintf("no_worker q10: 1 %v", ids[11:]))
}

func TestExplainTreeSamplesBothEndsOfLargeTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	k.Worker()
	root := tree.New(storetest.Task{})
	for i := range 5_020 {
		root.Add(tree.New(storetest.Task{}, tree.Group(fmt.Sprint(i%1_000)), tree.Delay(time.Duration(min(1, i/5_000))*time.Hour)))
	}
	e, _ := reasonGroups(k, k.MustInsert(root)[0])
	require.True(t, e.More)
	counts := map[store.Because]int{}
	for _, c := range e.Crowds {
		require.True(t, c.AtLeast)
		counts[c.Because] += c.Count
	}
	require.Equal(t, 20, counts[store.BecauseDue], "they are at the end")
	require.Equal(t, 500, counts[store.BecauseTurn], "the first of each group that was looked up")
	require.Equal(t, 1, counts[store.BecauseChildren])
	require.Equal(t, e.Looked, counts[store.BecauseDue]+counts[store.BecauseTurn]+counts[store.BecauseGroup]+1)
	require.Less(t, e.Looked, 5_001)
	e, _ = reasonGroups(k, k.MustInsert(tree.New(storetest.Task{}).Add(storetest.Tasks(4_999)...))[0])
	require.False(t, e.More)
	require.Equal(t, 5_000, e.Looked)
}

func TestExplainTreeWithDeletedRootUsesRequestedJob(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.InsertDeadTree(k.Worker(), 1)
	k.MustDeleteDead(ids[0])
	e, groups := reasonGroups(k, ids[1])
	require.Equal(t, ids[0], e.RootID)
	require.Len(t, e.Jobs, 1)
	require.Equal(t, ids[1], e.Jobs[0].ID)
	require.Equal(t, store.BecauseDead, e.Jobs[0].Reasons[0].Because)
	require.Empty(t, groups)
}
