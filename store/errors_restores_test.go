package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// story acts on one job in the default queue, which may have a sibling in the queue "sibling".
type story struct {
	*kit
	w            tree.WorkerID
	job, sibling tree.ID
}

func (s *story) act(what string) {
	ctx := s.t.Context()
	claim := func() *store.Claim { return &s.claim(s.w, tree.DefaultQueue, 1)[0] }
	var err error
	switch what {
	case "fail":
		s.settle(s.w, failed(claim()))
	case "die":
		s.settle(s.w, dead(claim()))
	case "snooze":
		s.settle(s.w, ending(claim(), store.EndSnoozed))
	case "complete":
		s.settle(s.w, completed(claim()))
	case "lose":
		_, err = s.RescueJob(ctx, claim().ID, me())
	case "lose-unstarted": // a rescue gives the attempt back
		s.settle(s.w, failed(claim()))
		s.exec(`UPDATE coppice.jobs SET attempt = attempt - 1 WHERE id = $1`, int64(s.job))
		s.exec(`UPDATE coppice.job_errors SET attempt = attempt - 1, outcome = 'lost' WHERE at = (SELECT max(at) FROM coppice.job_errors)`)
	case "fan-out":
		_, err = s.FanOut(ctx, s.w, claim().Fence, fanOutOf(s.t, tree.New(task{}, tree.Queue("child"))))
		s.finish(s.w, "child", 1)
	case "by-hand":
		_, err = s.DeadLetter(ctx, s.job, store.ScopeBranch, me(), nil)
	case "edit":
		err = s.EditDead(ctx, s.job, store.DeadEdit{Args: []byte(`{"n": 1}`)}, me())
	case "replace":
		s.insert(tree.New(task{}, tree.Dedup("key"), tree.OnDuplicate(tree.Replace)))
	case "retry":
		s.restore(store.RestoreOptions{Only: true}, s.job)
	case "sibling-dies":
		s.kill(s.w, "sibling", 1)
		_, err = s.Sweep(ctx, s.kit.job(s.job).RootID)
	case "retry-sibling":
		s.restore(store.RestoreOptions{Only: true}, s.sibling)
	case "retry-tree":
		s.restore(store.RestoreOptions{}, s.sibling)
	case "reopen":
		s.restore(store.RestoreOptions{Reopen: true}, s.sibling)
		s.finish(s.w, "sibling", 1)
	case "purge-audit":
		s.exec(`DELETE FROM coppice.audit`)
	case "purge-history":
		s.exec(`DELETE FROM coppice.history`)
	default:
		s.t.Fatalf("unknown act %q", what)
	}
	require.NoError(s.t, err, what)
}

func TestEachErrorSaysAfterWhichRestoreItHappened(t *testing.T) {
	t.Parallel()
	type shape func(k *kit) (job, sibling tree.ID)
	alone := func(options ...tree.Option) shape {
		return func(k *kit) (tree.ID, tree.ID) { return k.insert(tree.New(task{}, options...))[0], 0 }
	}
	child := func(policy tree.DeadPolicy) shape {
		return func(k *kit) (tree.ID, tree.ID) {
			ids := k.insert(tree.New(task{}, tree.OnDead(policy)).Add(tree.New(task{}), tree.New(task{}, tree.Queue("sibling"))))
			return ids[1], ids[2]
		}
	}
	parent := func(k *kit) (tree.ID, tree.ID) {
		ids := k.insert(tree.New(task{}, tree.OnDead(tree.Proceed)).Add(tree.New(task{}, tree.Queue("sibling"))))
		return ids[0], ids[1]
	}
	k := newKit(t)
	w := k.worker()
	for _, c := range []struct {
		shape shape
		acts  string
		want  []int // oldest first
	}{
		{alone(), "die retry die", []int{0, 1}},
		{alone(), "fail die edit retry snooze fail fail die retry die retry", []int{0, 0, 1, 1, 1, 2}},
		{alone(), "by-hand retry by-hand retry fail by-hand retry fail", []int{2, 3}},
		{alone(), "die retry fan-out fail die retry fan-out die", []int{0, 1, 1, 2}},
		{alone(), "fail lose-unstarted lose die retry lose lose-unstarted die retry die", []int{0, 0, 0, 0, 1, 1, 1, 2}},
		{alone(tree.Dedup("key")), "fail replace fail", []int{0, 0}},
		{alone(tree.Dedup("key")), "fail replace fail replace die retry die retry die", []int{0, 0, 0, 1, 2}},
		{alone(), "die retry fail die retry die purge-audit", []int{0, 1, 1, 2}},
		{alone(), "die retry die retry fail complete purge-history", []int{0, 1, 2}},
		{child(tree.Wait), "die sibling-dies retry-tree die sibling-dies retry-tree die retry die", []int{0, 1, 2, 3}},
		{child(tree.Wait), "fail sibling-dies retry-sibling die sibling-dies retry-sibling retry die", []int{0, 0, 1}},
		{child(tree.Fail), "sibling-dies retry-tree fail", []int{1}},
		{child(tree.Fail), "fail sibling-dies retry-tree fail sibling-dies retry-tree fail", []int{0, 1, 2}},
		{parent, "sibling-dies fail complete reopen die retry die", []int{0, 1, 2}},
	} {
		s := story{kit: k, w: w}
		s.job, s.sibling = c.shape(k)
		for what := range strings.FieldsSeq(c.acts) {
			s.act(what)
		}
		for _, limit := range []int{1, len(c.want)} {
			failures, err := k.Errors(t.Context(), s.job, limit)
			require.NoError(t, err)
			var got []int
			for _, f := range slices.Backward(failures) {
				got = append(got, f.Restore)
			}
			require.Equal(t, c.want[len(c.want)-limit:], got, c.acts)
		}
		if job, err := k.Job(t.Context(), s.job); err == nil { // empty the queues for the next story
			_, _ = k.Cancel(t.Context(), job.RootID, store.ScopeTree, me())
		}
	}
}
