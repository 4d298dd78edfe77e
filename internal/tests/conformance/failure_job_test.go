//go:build unix

package conformance

import (
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func failureJob(r *trial) {
	ids := r.insert(tree.NewGroup(tree.OnFailure(r.job(do("failure")).node())).Add(r.job(do("fatal", "no")).node()))
	r.dies(ids[1], tree.ReasonFatal)
	id := query[tree.ID](r.t, r.cluster, `SELECT id FROM (SELECT id, meta FROM coppice.jobs UNION ALL SELECT id, meta FROM coppice.history) j
		WHERE meta ->> 'coppice.failed_tree' = $1`, ids[0].String())
	r.reaches(id, tree.Completed)
	got, err := engine.Wait[tree.Failure](r.t.Context(), r.client, id)
	require.NoError(r.t, err)
	assert.Equal(r.t, tree.Failure{Tree: ids[0], Reason: "stalled", Job: ids[1]}, got)
}
