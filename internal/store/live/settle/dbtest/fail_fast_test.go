package dbtest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func cascade(k *storetest.Fixture, root tree.ID) {
	k.T.Helper()
	require.NoError(k.T, storetest.ErrorOf(control.Cascade(k.T.Context(), pgdb.Of(k), root)))
}

// failFastError returns the error of jobs that failed because of a leaf in the default queue.
func failFastError(leaf tree.ID, text string) string {
	return fmt.Sprintf("job %d died in queue \"default\": `%s`", leaf, text)
}

func TestFailFastErrorNamesLeafAndItsError(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.MustInsert(storetest.FailFastParent(storetest.FailFastParent(storetest.FailFastParent(tree.New(storetest.Task{})),
		tree.New(storetest.Task{}, tree.Queue("slow"))), storetest.Tree(storetest.Tree())))
	running := k.MustClaim(w, "slow", 1)
	leaf := k.KillWithError(w, tree.DefaultQueue, "no such file")
	cascade(k, ids[0])
	k.MustSettle(w, storetest.Outcome(&running[0], settle.Stopped))
	cascade(k, ids[0])
	for _, id := range ids {
		if id != leaf {
			require.Equal(t, failFastError(leaf, "no such file"), k.MustJob(id).Error, "job %d", id)
		}
	}
}

func TestFailFastErrorsShareOneFingerprint(t *testing.T) {
	t.Parallel()
	const queue = `a\"b`
	k := storetest.New(t)
	w := k.Worker()
	for _, text := range []string{
		"", `open "a": it's gone`, "two\nlines", "run `ls` first", `in C:\`, "it was sealed", strings.Repeat(`\`, 501),
	} {
		root := k.MustInsert(storetest.FailFastParent(tree.New(storetest.Task{}, tree.Queue(queue))))[0]
		k.KillWithError(w, queue, text)
		cascade(k, root)
		require.Equal(t, "job # died in queue #: #", tree.FoldError(k.MustJob(root).Error), text)
		require.Equal(t, tree.Fingerprint(k.MustJob(root).Error),
			k.QueryText(`SELECT fingerprint FROM coppice.dead_jobs WHERE id = $1`, int64(root)), text)
	}
}

func TestBranchesFailingTogetherNameTheirOwnLeaves(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	branch := func() *tree.Node { return storetest.ChainShape().Build(6, tree.OnDead(tree.Fail)) }
	ids := k.MustInsert(storetest.Tree(branch(), branch()))
	k.KillWithError(w, tree.DefaultQueue, "first")
	k.KillWithError(w, tree.DefaultQueue, "second")
	cascade(k, ids[0])
	require.Equal(t, failFastError(ids[6], "first"), k.MustJob(ids[1]).Error)
	require.Equal(t, failFastError(ids[12], "second"), k.MustJob(ids[7]).Error)
	k.RequireState(tree.Waiting, ids[0])
}

func TestFailFastErrorIsShortAtAnyDepth(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	ids := k.MustInsert(storetest.ChainShape().Build(50, tree.OnDead(tree.Fail)))
	leaf := k.KillWithError(k.Worker(), tree.DefaultQueue, strings.Repeat("語", 2_000))
	cascade(k, ids[0])
	require.Equal(t, failFastError(leaf, strings.Repeat("語", 500)+"..."), k.MustJob(ids[0]).Error)
}

func TestFailFastErrorRedactsHiddenQueue(t *testing.T) {
	t.Parallel()
	const queue = `pay": "roll\`
	k := storetest.New(t)
	w := k.Worker()
	fail := func() (root, leaf tree.ID) {
		root = k.MustInsert(storetest.FailFastParent(storetest.FailFastParent(tree.New(storetest.Task{}, tree.Queue(queue)))))[0]
		leaf = k.KillWithError(w, queue, "card 4111 declined")
		cascade(k, root)
		return root, leaf
	}
	shown := func(id tree.ID) string {
		job, err := k.Redacted().Job(t.Context(), id)
		require.NoError(t, err)
		return job.ClosingWhy + " / " + job.Error
	}
	const want = "job %[1]d died / job %[1]d died in queue %[3]q: `%[2]s`"

	root, leaf := fail()
	require.Equal(t, fmt.Sprintf(want, leaf, "card 4111 declined", queue), shown(root))
	require.NoError(t, storetest.ErrorOf(k.SetHidden(t.Context(), queue, true, storetest.Actor())))
	require.Equal(t, fmt.Sprintf(want, leaf, store.Hidden, queue), shown(root), "hidden after the failure")

	root, leaf = fail()
	require.Equal(t, fmt.Sprintf(want, leaf, store.Hidden, queue), shown(root), "hidden before the failure")
	require.NotContains(t, k.MustJob(root).Error, "declined")
}

func TestFailFastErrorNamesDeletedLeaf(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	root := k.MustInsert(storetest.FailFastParent(storetest.FailFastParent(tree.New(storetest.Task{}))))[0]
	leaf := k.KillWithError(k.Worker(), tree.DefaultQueue, "no such file")
	require.NoError(t, storetest.ErrorOf(deadletter.DeleteDead(t.Context(), pgdb.Of(k), []tree.ID{leaf}, storetest.Actor())))
	cascade(k, root)
	require.Equal(t, fmt.Sprintf("job %d died", leaf), k.MustJob(root).Error)
}

func TestFailFastErrorHasTheHeadlineOfItsLeaf(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	python := func(frames int) string {
		return "Traceback (most recent call last):\n" + strings.Repeat("  File \"é.py\", line 1, in f\n    f()\n", frames) + "KeyError: 'iban'"
	}
	for _, text := range []string{
		python(1), python(13), python(100), "Error: no\n" + strings.Repeat("    at f (a.js:1:2)\n", 100) + `\`, `open C:\new`,
	} {
		root := k.MustInsert(storetest.FailFastParent(tree.New(storetest.Task{})))[0]
		leaf := k.KillWithError(w, tree.DefaultQueue, text)
		cascade(k, root)
		require.Equal(t, failFastError(leaf, headline.Of(text)), headline.Of(k.MustJob(root).Error))
		require.Equal(t, "job # died in queue #: #", tree.FoldError(k.MustJob(root).Error))
	}
}
