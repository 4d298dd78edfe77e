package store_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestTheWorkOfASweepIsLinearInTheDepthOfItsTree(t *testing.T) {
	t.Parallel()
	const depth = 40
	k := newKit(t)
	w := k.worker()
	for _, name := range []string{"Sweep", "SweepMany"} {
		chain := tree.New(task{})
		for range depth {
			chain = tree.New(task{}).Add(chain)
		}
		root := k.insert(chain)[0]
		leaf := k.claim(w, tree.DefaultQueue, 1)
		_, err := k.Cancel(t.Context(), root, store.ScopeTree, me())
		require.NoError(t, err)
		k.settle(w, ending(&leaf[0], store.EndStopped))

		s, r := k.recorded()
		var swept store.Swept
		if name == "Sweep" {
			swept, err = s.Sweep(t.Context(), root)
		} else {
			swept, _, err = s.SweepMany(t.Context(), []tree.ID{root})
		}
		require.NoError(t, err)
		require.Equal(t, depth, swept.Cancelled, name)
		examined := 0
		for _, st := range r.sent {
			switch {
			case strings.Contains(st.sql, "c.pending = 0"): // searches the whole tree
				examined += depth
			case strings.Contains(st.sql, "j.pending = 0"): // checks or ends the given jobs
				ids, _ := st.args[0].([]int64)
				examined += len(ids)
			}
		}
		require.GreaterOrEqual(t, examined, depth, name)
		require.Less(t, examined, 6*depth, name)
	}
}
