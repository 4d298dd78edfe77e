package suite

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/wire"
)

// inModule goes to the folder that has the programs of the peers, and returns one for the servers.
func inModule(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("builds programs and starts servers")
	}
	t.Chdir("..")
	folder, err := os.MkdirTemp(DefaultFolder, "coppice-bench-test-") //nolint:usetesting // a disk, which t.TempDir may not be on
	require.NoError(t, err)
	require.NoError(t, os.Chmod(folder, 0o755)) // the account that runs PostgreSQL needs access
	t.Cleanup(func() { require.NoError(t, os.Remove(folder), "nothing is left in it") })
	return folder
}

func TestRunMeasuresAndCleansUp(t *testing.T) {
	folder := inModule(t)
	got, err := Run(t.Context(), Options{
		Short: true, Folder: folder, Workloads: []string{"flat", "trees/100"}, Peers: []string{"coppice", "bare"},
		Progress: func(line string) { t.Log(line) },
	})
	require.NoError(t, err)
	require.Len(t, got.Runs, 4+3)
	for _, r := range got.Runs {
		require.Empty(t, r.Error)
		require.Positive(t, r.Figures.Values[wire.Rate], "%s at %s", r.Peer, r.Case)
		require.Zero(t, r.Figures.Values[wire.Repeats])
		require.Positive(t, r.Cost.WALBytes)
		require.Positive(t, r.Calibration.Fsync)
	}
	require.Equal(t, "on", got.Settings["PostgreSQL fsync"])
	require.Equal(t, "on", got.Settings["PostgreSQL synchronous_commit"])
}

func TestInterruptedRunKeepsPartialResultsAndCleansUp(t *testing.T) {
	folder := inModule(t)
	ctx, interrupt := context.WithCancelCause(t.Context())
	stop := errors.New("Ctrl-C")
	got, err := Run(ctx, Options{
		Short: true, Folder: folder, Workloads: []string{"flat"}, Peers: []string{"bare", "coppice"},
		Progress: func(line string) {
			if strings.Contains(line, "1 of 4") {
				interrupt(stop)
			}
		},
	})
	require.ErrorIs(t, err, context.Canceled)
	require.Len(t, got.Runs, 1)
}
