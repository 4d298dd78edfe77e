package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// From its own checkpoint it would resume past that child.
func TestFinalizerWithRestoredChildResumesFromFanOutCheckpoint(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	run := func(checkpoint string) claim.Claim {
		c := k.MustClaim(w, "top", 1)[0]
		_, err := attempt.SaveProgress(t.Context(), pgdb.Of(k), w, c.Fence, 0.5, []byte(checkpoint))
		require.NoError(t, err)
		return c
	}
	leaf := func() *tree.Node { return tree.New(storetest.Task{}, tree.Queue("leaves")) }
	want, got := map[string]string{}, map[string]string{}
	for state, end := range map[string]func(*claim.Claim) settle.Outcome{
		"running": nil, "ready": storetest.Failed, "dead": storetest.Dead, "completed": storetest.Completed,
	} {
		for how, child := range map[string]*tree.Node{
			"restored": leaf(), "reopened": storetest.ParentOf(0, "mid", tree.OnDead(tree.Proceed)).Add(leaf()),
		} {
			k.MustInsert(storetest.ParentOf(0, "top", tree.OnDead(tree.Proceed)))
			plan, err := tree.NewFanOut(child)
			require.NoError(t, err)
			_, err = enqueue.FanOut(t.Context(), pgdb.Of(k), w, run(`"listed"`).Fence, plan)
			require.NoError(t, err)
			lost := k.MustClaim(w, "leaves", 1)[0]
			k.MustSettle(w, storetest.Dead(&lost))
			k.FinishAll(w, "mid")
			if c := run(`"summed"`); end != nil {
				k.MustSettle(w, end(&c))
			}
			k.MustRestore(deadletter.RestoreOptions{Reopen: true}, lost.ID)
			k.FinishAll(w, "leaves", "mid")
			c := k.MustClaim(w, "top", 1)[0]
			require.Equal(t, 1, c.Round)
			name := state + ", child " + how
			want[name], got[name] = `"listed"`, string(c.Checkpoint)
			k.MustSettle(w, storetest.Completed(&c))
		}
	}
	require.Equal(t, want, got)
}
