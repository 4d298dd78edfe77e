package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestRemoteClaimsCompleteGroupsAndInputsNeedTheClaim(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w, other := newRemoteWorker(t, "default", f), newRemoteWorker(t, "other", f)
	ids := f.MustInsert(tree.NewGroup(tree.MaxRunning(1)).Add(tree.NewGroup(tree.Key("a")), tree.New(storetest.Task{}, tree.After("a"))))
	job := w.claimOne()
	require.Equal(t, []view.ChildResult{{ID: ids[1], Key: "a", Kind: tree.GroupKind, Result: []byte("null")}},
		decode[view.ChildResults](w.children(job, "inputs", "")).Results)
	other.children(job, "inputs", "").requireProblem(409, "stale-claim")
	require.Equal(t, []string{"recorded"}, w.settle(ending(job, "skip")))
	require.Equal(t, []string{"already_recorded"}, w.settle(ending(job, "skip")))
	require.True(t, f.MustJob(job.ID).Skipped)
	require.Empty(t, w.claim(1))
	f.RequireState(tree.Completed, ids...)
}

func TestLargeInputsArePaged(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w, root, last := newRemoteWorker(t, "default", f), tree.NewGroup(), tree.New(storetest.Task{})
	for i := range 33 {
		key := fmt.Sprint("k", i)
		root, last = root.Add(tree.New(storetest.Task{}, tree.Key(key))), last.With(tree.After(key))
	}
	f.MustInsert(root.Add(last))
	for _, job := range w.claim(33) {
		w.settle(ending(job, "complete", "result", strings.Repeat("x", tree.MaxResultBytes-2)))
	}
	job := w.claimOne()
	first := decode[view.ChildResults](w.children(job, "inputs", ""))
	second := decode[view.ChildResults](w.children(job, "inputs", fmt.Sprint("&after=", first.Next)))
	require.Equal(t, []int{32, 1, 0}, []int{len(first.Results), len(second.Results), int(second.Next)})
}

func TestManyInputsAllHaveTheirValues(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const n = 250
	f := newFixture(t)
	root, last := tree.NewGroup(), tree.New(storetest.Task{})
	for i := range n {
		key := fmt.Sprint("k", i)
		root, last = root.Add(tree.New(storetest.Task{}, tree.Key(key))), last.With(tree.After(key))
	}
	f.MustInsert(root.Add(last))
	f.CompleteNext(f.Worker(), "default", n)
	f.Exec(`UPDATE coppice.results SET value = to_json(child_key)`)
	w := newRemoteWorker(t, "default", f)
	inputs := decode[view.ChildResults](w.children(w.claimOne(), "inputs", "")).Results
	require.Len(t, inputs, n)
	for i, in := range inputs {
		require.JSONEq(t, fmt.Sprintf(`"k%d"`, i), string(in.Result))
	}
}
