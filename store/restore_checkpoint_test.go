package store_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestAFinalizerThatGetsAChildBackStartsFromTheCheckpointOfItsFanOut : from its own checkpoint it would resume past that child.
func TestAFinalizerThatGetsAChildBackStartsFromTheCheckpointOfItsFanOut(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	w := k.worker()
	run := func(checkpoint string) store.Claim {
		c := k.claim(w, "top", 1)[0]
		_, err := k.SaveProgress(t.Context(), w, c.Fence, 0.5, []byte(checkpoint))
		require.NoError(t, err)
		return c
	}
	leaf := func() *tree.Node { return tree.New(task{}, tree.Queue("leaves")) }
	want, got := map[string]string{}, map[string]string{}
	for state, end := range map[string]func(*store.Claim) store.Ending{"running": nil, "ready": failed, "dead": dead, "completed": completed} {
		for how, child := range map[string]*tree.Node{"restored": leaf(), "reopened": parentOf(0, "mid", tree.OnDead(tree.Proceed)).Add(leaf())} {
			k.insert(parentOf(0, "top", tree.OnDead(tree.Proceed)))
			plan, err := tree.NewFanOut(child)
			require.NoError(t, err)
			_, err = k.FanOut(t.Context(), w, run(`"listed"`).Fence, plan)
			require.NoError(t, err)
			lost := k.claim(w, "leaves", 1)[0]
			k.settle(w, dead(&lost))
			k.finishAll(w, "mid")
			if c := run(`"summed"`); end != nil {
				k.settle(w, end(&c))
			}
			k.restore(store.RestoreOptions{Reopen: true}, lost.ID)
			k.finishAll(w, "leaves", "mid")
			c := k.claim(w, "top", 1)[0]
			require.Equal(t, 1, c.Round)
			name := state + ", child " + how
			want[name], got[name] = `"listed"`, string(c.Checkpoint)
			k.settle(w, completed(&c))
		}
	}
	require.Equal(t, want, got)
}
