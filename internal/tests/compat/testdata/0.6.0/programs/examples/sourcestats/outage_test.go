package sourcestats_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/tests/compat/testdata/0.6.0/programs/examples/sourcestats"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// halves creates two folders, each with six files and a subfolder with one file.
func halves(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	for _, half := range []string{"first", "second"} {
		for i := range 6 {
			write(t, root, fmt.Sprintf("%s/%d.go", half, i), "package half\n")
		}
		write(t, root, half+"/small/x.go", "package small\n")
	}
	return root
}

func TestTreeMatchesTheWalkAfterAnOutageIsRepaired(t *testing.T) {
	t.Parallel()
	client, root := newClient(t), halves(t)
	want, err := sourcestats.Walk(root, 0)
	require.NoError(t, err)
	calls := 0
	got, err := sourcestats.Run(t.Context(), client, sourcestats.RunConfig{
		Root: root, Outage: true,
		Mend: func(ctx context.Context, id tree.ID, folder string) error {
			calls++
			require.Equal(t, "second", folder)
			letters := dlq.New(client.Store())
			dead, _, err := letters.List(ctx, dlq.Filter{RootID: id, Text: sourcestats.ErrAway.Error()}, dlq.Page{})
			require.NoError(t, err)
			require.Len(t, dead, 7)
			var ids []tree.ID
			for i := range dead {
				ids = append(ids, dead[i].ID)
				job, err := client.Store().Job(ctx, dead[i].ID)
				require.NoError(t, err)
				require.True(t, sourcestats.DiedAway(job))
			}
			retried, err := letters.Retry(ctx, dlq.By{Actor: "test"}, dlq.Options{Reopen: true}, ids...)
			require.NoError(t, err)
			require.Equal(t, 7, retried.Jobs)
			require.Equal(t, 1, retried.Reopened)
			return nil
		},
	})
	require.NoError(t, err)
	require.NoError(t, sourcestats.Verify(got.FolderStats, want))
	require.Equal(t, 1, calls)
}

func TestATreeThatIsTooSmallHasNoOutage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	client, root := newClient(t), halves(t)
	for _, files := range []int{1, 7, 12} { // at most five files of the second folder, and not its subfolder
		want, err := sourcestats.Walk(root, files)
		require.NoError(t, err)
		got, err := sourcestats.Run(t.Context(), client, sourcestats.RunConfig{
			Root: root, Files: files, Outage: true,
			Mend: func(context.Context, tree.ID, string) error { t.Error("no job should die"); return nil },
		})
		require.NoError(t, err)
		require.NoError(t, sourcestats.Verify(got.FolderStats, want))
	}
}

func TestJobsThatAreNotRestoredEndTheRun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	client, root := newClient(t), halves(t)
	_, err := sourcestats.Run(t.Context(), client, sourcestats.RunConfig{
		Root: root, Outage: true, Mend: func(context.Context, tree.ID, string) error { return nil },
	})
	var dead *sourcestats.DeadError
	require.ErrorAs(t, err, &dead)
	require.EqualValues(t, 7, dead.Jobs)
	require.ErrorContains(t, err, "the disk is away")
}
