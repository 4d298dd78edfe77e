package integration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func approval(options ...tree.Option) *tree.Node {
	return tree.WaitFor("approve", time.Hour, append(options, tree.Queue("child"))...)
}

func previewCancelled(t *testing.T, k *storetest.Fixture, ids ...tree.ID) int {
	t.Helper()
	counts, err := bulk.CountJobBulk(t.Context(), pgdb.Of(k), bulk.JobBulkSpec{Kind: store.BulkCancel, Scope: store.ScopeJob, IDs: ids})
	require.NoError(t, err)
	return int(counts.Above.Cancelled)
}

func TestAMissingStepUsesUpTheTolerance(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, leave := range departures() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			for _, two := range []tree.Option{tree.Tolerate(2), tree.TolerateRatio(2.0 / 3), tree.TolerateRatio(0.9)} {
				ids := k.MustInsert(tree.New(storetest.Task{}, two).Add(approval(tree.Dedup("key")), approval(), approval()))
				assert.Zero(t, previewCancelled(t, k, ids[2:]...))
				assert.Equal(t, 1, previewCancelled(t, k, ids[1:]...))
				leave(t, k, ids[1])
				k.MustCancel(ids[2], store.ScopeJob)
				deadLetterJob(t, k, ids[3])
				k.RequireState(tree.Waiting, ids[0])
				k.MustDeleteDead(ids[3])
				k.RequireState(tree.Cancelled, ids[0])
			}
		})
	}
}

func TestAMissingStepCancelsAChainButNotABatch(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	guarded := tree.New(storetest.Task{}, tree.KeepFor(0)).Add(approval(tree.Dedup("key")))
	for name, leave := range departures() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := storetest.New(t)
			for i, c := range []struct {
				node      *tree.Node
				want      tree.State
				cancelled int
			}{
				{storetest.Tree(guarded), tree.Cancelled, 2},
				{storetest.Tree(requiring().Add(storetest.Tree(guarded))), tree.Cancelled, 4},
				{storetest.Tree(approval(), storetest.Tree(guarded)), tree.Waiting, 2},
				{storetest.OpenParent().Add(guarded), tree.Waiting, 1},
				{tree.New(storetest.Task{}, tree.Tolerate(1)).Add(guarded), tree.Ready, 1},
			} {
				ids := k.MustInsert(c.node)
				step := ids[len(ids)-1]
				assert.Equal(t, c.cancelled, previewCancelled(t, k, step), "case %d", i)
				leave(t, k, step)
				got := k.MustJob(ids[0])
				require.Equal(t, c.want, got.State, "case %d", i)
				if c.want == tree.Cancelled {
					assert.Contains(t, got.Error, fmt.Sprintf("without job %d (", ids[1]), "case %d", i)
				}
			}
		})
	}
}

func TestAnApprovalWithoutHistoryPreventsAReopening(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	sum := tree.New(storetest.Task{}, tree.Tolerate(1)).Add(storetest.Tree())
	ids := k.MustInsert(storetest.Tree(storetest.Tree(sum, approval(tree.KeepFor(0)))))
	k.Kill(w, tree.DefaultQueue, 1)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	approve(t, k, ids[0], nil)
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[3:4], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: ids[3], Because: deadletter.RefusedResultUsed, Ancestor: ids[1]}}, got.Refused)
}

func TestAJobIsNotReopenedWithoutARequiredChild(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(requiring(tree.OnDead(tree.Proceed)).Add(storetest.Tasks(2)...))
	k.Kill(w, tree.DefaultQueue, 2)
	k.CompleteNext(w, tree.DefaultQueue, 1)
	k.MustDeleteDead(ids[1])
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids[2:], deadletter.RestoreOptions{Reopen: true}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, []deadletter.Refusal{{ID: ids[2], Because: deadletter.RefusedResultsGone, Ancestor: ids[0]}}, got.Refused)
}

func TestARequiredChildIsReplacedOnlyByItsOwnKind(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	child := k.MustInsert(requiring().Add(tree.New(storetest.Task{}, tree.Dedup("key"))))[1]
	replacement := tree.New(storetest.Task{}, tree.Dedup("key"), tree.OnDuplicate(tree.Replace), tree.Queue("new"))
	const replaceSQL = `SELECT coppice.insert_tree('{"kind": "other", "queue": "sql", "dedup_key": "key", "on_duplicate": "replace"}')`
	k.Exec(replaceSQL)
	assert.Equal(t, "task", k.MustJob(child).Kind)
	k.MustInsert(replacement)
	assert.Equal(t, "new", k.MustJob(child).Queue)

	k.Exec(`UPDATE coppice.jobs SET kind = 'other' WHERE id = $1`, child)
	k.MustInsert(replacement)
	assert.Equal(t, "other", k.MustJob(child).Kind)
	k.Exec(replaceSQL)
	assert.Equal(t, "sql", k.MustJob(child).Queue)
}
