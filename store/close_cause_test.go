package store_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// dieOf lets the next job of a queue die of an error.
func (k *kit) dieOf(w tree.WorkerID, queue, text string) tree.ID {
	k.t.Helper()
	e := dead(&k.claim(w, queue, 1)[0])
	e.Error = text
	k.settle(w, e)
	return e.ID
}

func (k *kit) sweepTree(root tree.ID) {
	k.t.Helper()
	require.NoError(k.t, errorOf(k.Sweep(k.t.Context(), root)))
}

// diedOf is the error of the jobs that failed because of a leaf in the default queue.
func diedOf(leaf tree.ID, text string) string {
	return fmt.Sprintf("job %d died in queue \"default\": `%s`", leaf, text)
}

func failing(children ...*tree.Node) *tree.Node {
	return tree.New(task{}, tree.OnDead(tree.Fail)).Add(children...)
}

func TestEveryJobThatAFailureStopsNamesTheLeafAndItsError(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	ids := k.insert(failing(failing(failing(tree.New(task{})), tree.New(task{}, tree.Queue("slow"))), wood(wood())))
	running := k.claim(w, "slow", 1)
	leaf := k.dieOf(w, tree.DefaultQueue, "no such file")
	k.sweepTree(ids[0])
	k.settle(w, ending(&running[0], store.EndStopped))
	k.sweepTree(ids[0])
	for _, id := range ids {
		if id != leaf {
			require.Equal(t, diedOf(leaf, "no such file"), k.job(id).Error, "job %d", id)
		}
	}
}

func TestJobsThatFailFastHaveOneFingerprintWhateverTheyQuote(t *testing.T) {
	t.Parallel()
	const queue = `a\"b`
	k := newKit(t)
	w := k.worker()
	for _, text := range []string{"", `open "a": it's gone`, "two\nlines", "run `ls` first", `in C:\`, "it was sealed", strings.Repeat(`\`, 501)} {
		root := k.insert(failing(tree.New(task{}, tree.Queue(queue))))[0]
		k.dieOf(w, queue, text)
		k.sweepTree(root)
		require.Equal(t, "job # died in queue #: #", tree.FoldError(k.job(root).Error), text)
		require.Equal(t, tree.Fingerprint(k.job(root).Error), k.text(`SELECT fingerprint FROM coppice.dead_jobs WHERE id = $1`, int64(root)), text)
	}
}

func TestBranchesThatFailTogetherNameTheirOwnLeaves(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	branch := func() *tree.Node { return chainShape().build(6, tree.OnDead(tree.Fail)) }
	ids := k.insert(wood(branch(), branch()))
	k.dieOf(w, tree.DefaultQueue, "first")
	k.dieOf(w, tree.DefaultQueue, "second")
	k.sweepTree(ids[0])
	require.Equal(t, diedOf(ids[6], "first"), k.job(ids[1]).Error)
	require.Equal(t, diedOf(ids[12], "second"), k.job(ids[7]).Error)
	k.requireState(tree.Waiting, ids[0])
}

func TestTheErrorOfAFailedChainIsShortAtAnyDepth(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	ids := k.insert(chainShape().build(50, tree.OnDead(tree.Fail)))
	leaf := k.dieOf(k.worker(), tree.DefaultQueue, strings.Repeat("語", 2_000))
	k.sweepTree(ids[0])
	require.Equal(t, diedOf(leaf, strings.Repeat("語", 500)+"..."), k.job(ids[0]).Error)
}

func TestAFailureDoesNotCarryTheErrorOutOfAHiddenQueue(t *testing.T) {
	t.Parallel()
	const queue = `pay": "roll\`
	k := newKit(t)
	w := k.worker()
	fail := func() (root, leaf tree.ID) {
		root = k.insert(failing(failing(tree.New(task{}, tree.Queue(queue)))))[0]
		leaf = k.dieOf(w, queue, "card 4111 declined")
		k.sweepTree(root)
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
	require.NoError(t, errorOf(k.SetHidden(t.Context(), queue, true, me())))
	require.Equal(t, fmt.Sprintf(want, leaf, store.Hidden, queue), shown(root), "hidden after the failure")

	root, leaf = fail()
	require.Equal(t, fmt.Sprintf(want, leaf, store.Hidden, queue), shown(root), "hidden before the failure")
	require.NotContains(t, k.job(root).Error, "declined")
}

func TestAFailureWhoseLeafWasDeletedStillNamesIt(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	root := k.insert(failing(failing(tree.New(task{}))))[0]
	leaf := k.dieOf(k.worker(), tree.DefaultQueue, "no such file")
	require.NoError(t, errorOf(k.DeleteDead(t.Context(), []tree.ID{leaf}, me())))
	k.sweepTree(root)
	require.Equal(t, fmt.Sprintf("job %d died", leaf), k.job(root).Error)
}
