package deadletter_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestSkippingSupersededJobsLetsTheirTreeFinish(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	mail := func(key string) *tree.Node {
		return tree.New(storetest.Task{}, tree.Queue("mail"), tree.Dedup(key), tree.Key(key))
	}
	ids := k.MustInsert(tree.New(storetest.Task{}).Add(mail("a"), mail("b")))
	k.Kill(w, "mail", 2)
	done := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("new"), tree.Dedup("a")))[0]
	k.CompleteNext(w, "new", 1)
	live := k.MustInsert(tree.New(storetest.Task{}, tree.Queue("new"), tree.Dedup("b")))[0]

	plan, err := deadletter.PlanRestore(t.Context(), pgdb.Of(k), ids[1:2], deadletter.RestoreOptions{})
	require.NoError(t, err)
	require.Equal(t, []dlqtype.HeldKey{{ID: ids[1], Key: "a", By: done}}, plan.CompletedKeys)
	require.Equal(t, []dlqtype.HeldKey{{ID: ids[2], Key: "b", By: live}}, plan.HeldKeys)

	spec := storetest.RetryAll()
	spec.Options.SkipSuperseded = true
	b := k.MustStartBulk(spec)
	step := k.RunBulk(b.ID)
	require.True(t, step.Options.SkipSuperseded)
	require.Equal(t, [3]int64{2, 0, 0}, [3]int64{step.Sums.Skipped, step.Jobs, step.Trees})

	require.Equal(t, []tree.State{tree.Ready, tree.Cancelled, tree.Cancelled}, k.States(ids...))
	require.Equal(t, 2, k.MustJob(ids[0]).Cancelled)
	require.Equal(t, fmt.Sprint("superseded by job ", done), k.QueryText(`SELECT error FROM coppice.history WHERE id = $1`, int64(ids[1])))
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.results WHERE child_key IS NOT NULL`), "a fan-out must not recreate them")
	require.Equal(t, 2, k.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'skip_superseded' AND actor = 'ann'`))
}

func TestACanaryNamesAHoldAndReleaseLiftsOnlyThatBranch(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w, ctx := k.Worker(), t.Context()
	leaf := func(queue string) *tree.Node { return tree.New(storetest.Task{}, tree.Queue(queue)) }
	hold := func(id tree.ID) {
		_, err := k.Hold(ctx, id, store.ScopeBranch, storetest.Actor())
		require.NoError(t, err)
	}
	ids := k.MustInsert(storetest.Tree(storetest.Tree(leaf("first"), leaf("second"), leaf("live")), leaf("apart")))
	k.Kill(w, "first", 1)
	k.Kill(w, "second", 1)
	hold(ids[1])
	hold(ids[5])

	spec := storetest.RetryAll()
	spec.Options.Only, spec.Canary = true, &bulk.Canary{Trees: 1, Within: time.Hour}
	b := k.MustStartBulk(spec)
	require.EqualValues(t, 1, k.MustStepBulk(b.ID).Sums.Held)
	named := fmt.Sprintf("tree %d is held", ids[0])
	k.MustStepBulk(b.ID)
	require.Contains(t, k.QueryText(`SELECT why FROM coppice.bulks`), named)
	k.Exec(`UPDATE coppice.bulks SET canary_at = canary_at - interval '2 hours'`)
	step := k.MustStepBulk(b.ID)
	require.Equal(t, dlq.BulkStopped, step.State)
	require.Contains(t, step.Why, named)

	got := k.MustRestore(deadletter.RestoreOptions{Release: true}, ids[3])
	require.Equal(t, [3]int{1, 0, 3}, [3]int{got.Jobs, got.Held, got.Released})
	require.Equal(t, []string{"first", "live", "second"}, got.Woken)
	stillHeld, err := k.QueryIDs(`SELECT id FROM coppice.jobs WHERE held OR hold_below`)
	require.NoError(t, err)
	require.Equal(t, ids[5:], stillHeld)
	require.EqualValues(t, ids[1], k.QueryInt(`SELECT job_id FROM coppice.audit WHERE action = 'release'`))
}
