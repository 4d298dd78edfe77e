package sourcestats_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/sourcestats"
	"github.com/coppicehq/coppice/tree"
)

// newClient returns a client for sourcestats.Run, which starts its own worker.
func newClient(t *testing.T) *engine.Client {
	t.Helper()
	return enginetest.New(t, nil, enginetest.Config{}).Client()
}

func TestTreeOfJobsMatchesThePlainWalk(t *testing.T) {
	t.Parallel()
	client, root := newClient(t), sample(t)
	for _, files := range []int{0, 3} {
		want, err := sourcestats.Walk(root, files)
		require.NoError(t, err)
		var completed int64
		got, err := sourcestats.Run(t.Context(), client, sourcestats.RunConfig{
			Root: root, Files: files,
			Inserted: func(id tree.ID, counts sourcestats.Counts) {
				require.NotZero(t, id)
				require.EqualValues(t, want.Files, counts.Files)
			},
			Progress: func(n int64) { completed = n },
		})
		require.NoError(t, err)
		require.NoError(t, sourcestats.Verify(got.FolderStats, want))
		require.LessOrEqual(t, completed, want.Files+want.Folders)
	}
}

func TestMissingFileStopsTheRun(t *testing.T) {
	t.Parallel()
	client, root := newClient(t), sample(t)
	node, _, err := sourcestats.Tree(root, 0)
	require.NoError(t, err)
	receipt, err := client.Insert(t.Context(), node)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(root, "b", "one.go"))) // before any worker could have read it
	_, err = sourcestats.Resume(t.Context(), client, receipt.ID, sourcestats.RunConfig{})
	var dead *sourcestats.DeadError
	require.ErrorAs(t, err, &dead)
	require.ErrorContains(t, err, "died: open "+filepath.Join(root, "b", "one.go")+": no such file or directory (coppice tree show 1)")
}

func TestTheResultSurvivesLostWorkersAndSecondDeliveries(t *testing.T) {
	t.Parallel()
	root, handlers := sample(t), engine.NewRegistry()
	require.NoError(t, sourcestats.Register(handlers))
	env := enginetest.New(t, handlers, enginetest.Config{})
	env.Inject(t, enginetest.OfKind(sourcestats.FileArgs{}.Kind()), enginetest.DeliverTwice(), enginetest.LoseWorker())
	env.Inject(t, enginetest.OfKind(sourcestats.FolderArgs{}.Kind()), enginetest.LoseWorker(), enginetest.DeliverTwice())
	node, _, err := sourcestats.Tree(root, 0)
	require.NoError(t, err)
	want, err := sourcestats.Walk(root, 0)
	require.NoError(t, err)
	require.NoError(t, sourcestats.Verify(enginetest.Result[sourcestats.FolderStats](t, env.Run(t, node)), want))
}

func TestAFolderCountsItsMissingChildren(t *testing.T) {
	t.Parallel()
	handlers := engine.NewRegistry()
	require.NoError(t, sourcestats.Register(handlers))
	file := enginetest.Child{Kind: sourcestats.FileArgs{}.Kind(), Key: "a.go", Result: sourcestats.FileStats{Lines: 7}}
	attempt := enginetest.Call(t, handlers, tree.New(sourcestats.FolderArgs{Path: "."}, tree.OnDead(tree.Proceed)), enginetest.Input{
		Children: []enginetest.Child{file, {Err: os.ErrNotExist}, {Cancelled: true}},
	})
	stats := enginetest.Result[sourcestats.FolderStats](t, attempt)
	require.Equal(t, []int64{1, 7, 2}, []int64{stats.Files, stats.Lines, stats.Missing})
}
