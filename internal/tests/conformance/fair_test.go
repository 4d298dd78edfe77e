//go:build unix

package conformance

import (
	"slices"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func inheritedShares(r *trial) {
	leaf := r.job(do("complete", 1))
	other := r.job(do("fan_out", []document{leaf})).finalizing(do("sum"))
	other.Share = "b"
	id := r.begin(r.job(do("fan_out", []document{leaf, other})).finalizing(do("sum")), tree.Share("a"))
	r.reaches(id, tree.Completed)
	assert.Equal(r.t, "a a b b", query[string](r.t, r.cluster,
		`SELECT string_agg(meta ->> 'coppice.share', ' ' ORDER BY id) FROM coppice.history WHERE root_id = $1`, int64(id)))
}

// In the order of a plain queue, the backlog would occupy every slot until the gate opens.
func fairQueue(r *trial) {
	queue := "fair-" + string(r.path)
	var backlog []*tree.Node
	for _, d := range slices.Repeat([]document{r.job(do("wait", "done")).inQueue(queue)}, 12) {
		backlog = append(backlog, d.node())
	}
	large := r.insert(tree.NewGroup(tree.Queue(queue)).Add(backlog...))[0]
	quick, options := r.job(do("complete", 1)).inQueue(queue), []tree.Option{tree.Share("small"), tree.Group(queue)}
	if r.path == python || r.path == typescript { // the group keeps its slot, which other workers do for a limited time
		for range 5 {
			r.insert(quick.node(options...))
		}
	}
	small := r.begin(quick, options...)
	_, err := r.client.Store().SetQueueFair(r.t.Context(), queue, true, store.By{Actor: "test"})
	require.NoError(r.t, err)
	r.startWorker(r.t, r.path, queue, 4)
	r.reaches(small, tree.Completed)
	r.open("done")
	r.reaches(large, tree.Completed)
}
