package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// scenario acts on one job in the default queue, which may have a sibling in the queue "sibling".
type scenario struct {
	*storetest.Fixture
	w            tree.WorkerID
	job, sibling tree.ID
}

func (s *scenario) act(what string) {
	ctx := s.T.Context()
	claim := func() *claim.Claim { return &s.MustClaim(s.w, tree.DefaultQueue, 1)[0] }
	var err error
	switch what {
	case "fail":
		s.MustSettle(s.w, storetest.Failed(claim()))
	case "die":
		s.MustSettle(s.w, storetest.Dead(claim()))
	case "snooze":
		s.MustSettle(s.w, storetest.Outcome(claim(), settle.Snoozed))
	case "complete":
		s.MustSettle(s.w, storetest.Completed(claim()))
	case "lose":
		_, err = s.RescueJob(ctx, claim().ID, storetest.Actor())
	case "lose-unstarted": // a rescue gives the attempt back
		s.MustSettle(s.w, storetest.Failed(claim()))
		s.Exec(`UPDATE coppice.jobs SET attempt = attempt - 1 WHERE id = $1`, int64(s.job))
		s.Exec(`UPDATE coppice.job_errors SET attempt = attempt - 1, outcome = 'lost' WHERE at = (SELECT max(at) FROM coppice.job_errors)`)
	case "fan-out":
		_, err = enqueue.FanOut(ctx, pgdb.Of(s), s.w, claim().Fence, storetest.FanOutOf(s.T, tree.New(storetest.Task{}, tree.Queue("child"))))
		s.CompleteNext(s.w, "child", 1)
	case "dead-letter":
		_, err = s.DeadLetter(ctx, s.job, store.ScopeBranch, storetest.Actor(), nil)
	case "edit":
		err = deadletter.EditDead(ctx, pgdb.Of(s), s.job, deadletter.Edit{Args: []byte(`{"n": 1}`)}, storetest.Actor())
	case "replace":
		s.MustInsert(tree.New(storetest.Task{}, tree.Dedup("key"), tree.OnDuplicate(tree.Replace)))
	case "retry":
		s.MustRestore(deadletter.RestoreOptions{Only: true}, s.job)
	case "sibling-dies":
		s.Kill(s.w, "sibling", 1)
		_, err = control.Cascade(ctx, pgdb.Of(s), s.Fixture.MustJob(s.job).RootID)
	case "retry-sibling":
		s.MustRestore(deadletter.RestoreOptions{Only: true}, s.sibling)
	case "retry-tree":
		s.MustRestore(deadletter.RestoreOptions{}, s.sibling)
	case "reopen":
		s.MustRestore(deadletter.RestoreOptions{Reopen: true}, s.sibling)
		s.CompleteNext(s.w, "sibling", 1)
	case "purge-audit":
		s.Exec(`DELETE FROM coppice.audit`)
	case "purge-history":
		s.Exec(`DELETE FROM coppice.history`)
	default:
		s.T.Fatalf("unknown act %q", what)
	}
	require.NoError(s.T, err, what)
}

func TestErrorsAreNumberedByRestore(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	type shape func(k *storetest.Fixture) (job, sibling tree.ID)
	alone := func(options ...tree.Option) shape {
		return func(k *storetest.Fixture) (tree.ID, tree.ID) {
			return k.MustInsert(tree.New(storetest.Task{}, options...))[0], 0
		}
	}
	child := func(policy tree.DeadPolicy) shape {
		return func(k *storetest.Fixture) (tree.ID, tree.ID) {
			ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(policy)).Add(tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Queue("sibling"))))
			return ids[1], ids[2]
		}
	}
	parent := func(k *storetest.Fixture) (tree.ID, tree.ID) {
		ids := k.MustInsert(tree.New(storetest.Task{}, tree.OnDead(tree.Proceed)).Add(tree.New(storetest.Task{}, tree.Queue("sibling"))))
		return ids[0], ids[1]
	}
	k := storetest.New(t)
	w := k.Worker()
	for _, c := range []struct {
		shape shape
		acts  string
		want  []int // oldest first
	}{
		{alone(), "die retry die", []int{0, 1}},
		{alone(), "fail die edit retry snooze fail fail die retry die retry", []int{0, 0, 1, 1, 1, 2}},
		{alone(), "dead-letter retry dead-letter retry fail dead-letter retry fail", []int{2, 3}},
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
		s := scenario{Fixture: k, w: w}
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
		if job, err := k.Job(t.Context(), s.job); err == nil { // empty the queues for the next scenario
			_, _ = k.Cancel(t.Context(), job.RootID, store.ScopeTree, storetest.Actor())
		}
	}
}
