package control_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/signals"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestSkippingASignalStepYieldsToWhatHappensBeforeItsLock(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	db, root := pgdb.Of(k.Store), storetest.Tree()
	for range 5 {
		root = root.Add(tree.WaitFor("event", time.Hour, tree.SkipOnTimeout()))
	}
	ids := k.MustInsert(root)
	signalled, held, extended := ids[1], ids[2], ids[3]
	k.Exec(`UPDATE coppice.jobs SET seal_by = now() WHERE NOT sealed`)
	_, dying, err := control.Overdue(t.Context(), db, 10)
	require.NoError(t, err)
	require.Empty(t, dying, "a dry run must announce no failure")

	interrupted := k.WithHooks(storetest.Hook{Before: "'signal_skip'", Do: func() {
		_, _, err := signals.Send(t.Context(), db, signalled, storetype.Delivery{Actor: "ada"}, false)
		require.NoError(t, err)
		k.Exec(`UPDATE coppice.jobs SET held = true WHERE id = $1`, held)
		k.Exec(`UPDATE coppice.jobs SET seal_by = now() + interval '1 hour' WHERE id = $1`, extended)
	}})
	swept, err := control.TerminateOverdue(t.Context(), pgdb.Of(interrupted), 10)
	require.NoError(t, err)
	require.Equal(t, 2, control.CountEnded(swept))
	require.False(t, k.MustJob(signalled).Skipped)
	k.RequireState(tree.Waiting, ids[0], held, extended)

	k.Exec(`UPDATE coppice.jobs SET seal_by = now(), held = false WHERE NOT sealed`)
	swept, err = control.TerminateOverdue(t.Context(), db, 1)
	require.NoError(t, err)
	require.Equal(t, []string{tree.DefaultQueue}, swept.Woken)
	k.RequireState(tree.Ready, ids[0])
}
