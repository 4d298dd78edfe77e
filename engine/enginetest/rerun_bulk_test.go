package enginetest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// rerunAll runs a bulk rerun. Its canary is larger than the selection, so that it lists all new trees.
func (r *reruns) rerunAll(spec store.RerunBulkSpec) *dlq.Bulk {
	r.t.Helper()
	spec.Canary = &dlq.Canary{Trees: 100}
	b, err := r.store.StartRerunBulk(r.t.Context(), spec, r.by)
	require.NoError(r.t, err)
	b, err = dlq.New(r.store).Run(r.t.Context(), b.ID, nil)
	require.NoError(r.t, err)
	r.run = 2
	return b
}

func TestBulkRerunFollowsTheRulesOfASingleRerun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	r.fails = "bad"
	steps := func(last string, options ...tree.Option) *tree.Node {
		return tree.New(stamped{}, options...).Add(stamp("a"), stamp("b", "a"), stamp(last, "b"))
	}
	r.start(steps("c"))
	r.start(steps("pay"))
	r.start(steps("bad"))
	r.start(stamps(stamp("a")))
	r.start(steps("c", tree.Queue(backlog.LocalRunPrefix+"x")))
	r.Drain(t, r.rerun(r.start(steps("c")), "").Tree)
	r.start(steps("bad", tree.OnDead(tree.Fail), tree.UndoOnFailure(tree.New(stamped{"undo"}))))
	r.RunUntilBlocked(t)
	dismissed := r.start(stamps(stamp("a"), stamp("b"), stamp("bad"), stamp("c", "b", "bad")))
	r.must(dlq.New(r.store).Dismiss(t.Context(), dlq.By{Actor: "ada", Reason: "obsolete"}, dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{dismissed + 3}}}))
	r.RunUntilBlocked(t, dismissed)

	spec := store.RerunBulkSpec{Where: []string{"key=a", "result=a1"}, RerunOptions: store.RerunOptions{FromKey: "b"}}
	encrypted := r.rerunAll(spec)
	require.Zero(t, encrypted.Matched)
	require.EqualValues(t, 9, encrypted.Rerun.Unevaluated)

	spec.Where = []string{`key=["a","b"]`}
	b := r.rerunAll(spec)
	want := map[dlq.RefusedBecause]int64{"once_only": 1, "not_ended": 1, "no_such_job": 1, "not_repeatable": 1, "undone": 1, "dismissed": 1}
	require.Equal(t, want, b.RefusedBy, b.Refusals)
	require.Len(t, b.CanaryTrees, 2)
	r.finish(b.CanaryTrees[0], "[a1 b2(a1) c2(b2(a1))]")
	r.finish(b.CanaryTrees[1], "[a2 b2(a2) c2(b2(a2))]") // of two runs, it took the later

	spec.RepeatOnceOnly = true
	b = r.rerunAll(spec)
	require.Len(t, b.CanaryTrees, 1)
	r.finish(b.CanaryTrees[0], "[a1 b2(a1) pay2]")
}

func TestBulkRerunOfScheduledRunsKeepsThemApartAndInOrder(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	r := newReruns(t)
	definition := schedule.Definition{Name: "s", Cron: "0 0 29 2 *", Overlap: schedule.OverlapSkip, Job: stamps(stamp("a"), stamp("b", "a"))}
	r.must(r.Scheduler().Create(t.Context(), definition, r.by))
	for range 3 {
		run, err := r.Scheduler().Trigger(t.Context(), "s", "", r.by)
		require.NoError(t, err)
		r.Drain(t, run.JobID)
	}
	trees := r.rerunAll(store.RerunBulkSpec{Where: []string{"schedule=s"}, RerunOptions: store.RerunOptions{FromKey: "b"}}).CanaryTrees
	require.Len(t, trees, 3)
	for i, id := range trees {
		for _, other := range trees[i:] {
			root, err := r.store.Job(t.Context(), other)
			require.NoError(t, err)
			require.Equal(t, other != id, root.Held)
		}
		r.finish(id, "[a1 b2(a1)]")
		r.Advance(t, time.Minute)
		r.must(r.Scheduler().RunDue(t.Context()))
	}
}
