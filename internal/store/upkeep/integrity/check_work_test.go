package integrity_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type step struct {
	Name string
	kind string
}

func (s step) Kind() string { return s.kind }

// TestCheckPassesWhileTreesRun runs trees whose leaves complete, retry, die and are cancelled by turns,
// in batches of every size, and checks after each claim and each settle.
func TestCheckPassesWhileTreesRun(t *testing.T) {
	t.Parallel()
	f := storetest.NewTables(t)
	ctx := t.Context()
	worker, _, err := lease.Register(ctx, pgdb.Of(f), lease.WorkerInfo{Name: "w", Lease: time.Hour, Queues: []string{"default"}, Kinds: []string{"work", "roll"}})
	require.NoError(t, err)
	var forest []*tree.Node
	for i := range 6 {
		root := tree.New(step{fmt.Sprint(i), "roll"}, tree.OnDead([]tree.DeadPolicy{tree.Wait, tree.Proceed}[i%2]))
		for j := range 3 {
			middle := tree.New(step{"middle", "roll"}, tree.OnDead(tree.Proceed))
			for k := range i {
				middle.Add(tree.New(step{fmt.Sprint(j, k), "work"}))
			}
			root.Add(middle, tree.New(step{"leaf", "work"}))
		}
		forest = append(forest, root)
	}
	plan, err := tree.NewPlan(forest...)
	require.NoError(t, err)
	_, err = f.Insert(ctx, plan)
	require.NoError(t, err)
	testcheck.AssertInvariants(t, f.Store)

	settled := 0
	for size := 1; ; size++ {
		got, err := storetest.Claim(ctx, f, storetest.Request{Request: claim.Request{
			WorkerID: worker, Queue: "default", Limit: size,
			WorkKinds: []string{"work", "roll"}, FinalizeKinds: []string{"roll"}, Promote: true,
		}})
		require.NoError(t, err)
		if len(got.Jobs) == 0 {
			break
		}
		testcheck.AssertInvariants(t, f.Store)
		var outcomes []settle.Outcome
		for _, c := range got.Jobs {
			e := settle.Outcome{Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Keep: true, Result: []byte(`1`)}
			switch settled++; {
			case c.Round == 0 && settled%5 == 1:
				e.End, e.Reason, e.Outcome, e.Error, e.Result = settle.Dead, tree.ReasonFatal, tree.OutcomeError, "no", nil
			case settled%5 == 2:
				e.End, e.Outcome, e.Error, e.Result = settle.Retry, tree.OutcomeError, "not yet", nil
			case c.Round == 0 && settled%5 == 3:
				e.End, e.Error, e.Result = settle.Cancelled, "no need", nil
			}
			outcomes = append(outcomes, e)
		}
		done, err := settle.Settle(ctx, pgdb.Of(f), worker, outcomes)
		require.NoError(t, err)
		require.Empty(t, done.Lost)
		testcheck.AssertInvariants(t, f.Store)
	}

	rows, _, err := f.Trees(ctx, store.TreeFilter{})
	require.NoError(t, err)
	for _, r := range rows { // the remaining trees are stalled by dead children
		require.Equal(t, tree.Waiting, r.State)
		require.Positive(t, r.Dead)
		require.NotNil(t, r.StalledAt)
	}
	require.NotEmpty(t, rows)
	require.Less(t, len(rows), len(forest))
}
