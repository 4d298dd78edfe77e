package integration_test

import (
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// explainSome compares the explanation of any job with the model.
func (m *machine) explainSome(t *rapid.T) {
	all := m.filter(func(*modelJob) bool { return true })
	if len(all) == 0 {
		t.Skip("nothing was inserted")
	}
	j := rapid.SampledFrom(all).Draw(t, "job")
	e, err := m.Explain(m.T.Context(), j.ID)
	require.NoError(t, err)
	require.Equal(t, j.State, e.State)
	require.NotEmpty(t, e.Reasons)
	given := map[store.Because]store.Obstacle{}
	for _, o := range e.Reasons {
		given[o.Because] = o
	}
	suspect := m.specs[j.ID].suspect && has(given, store.BecauseSuspect)
	switch j.State {
	case tree.Running:
		require.True(t, has(given, store.BecauseRunning) || has(given, store.BecauseLost) || suspect, "%v", e.Reasons)
	case tree.Dead:
		require.Contains(t, given, store.BecauseDead)
	case tree.Completed, tree.Cancelled:
		require.Contains(t, given, store.BecauseEnded)
	case tree.Waiting:
		require.NotContains(t, given, store.BecauseTurn, "it waits for something")
		require.Equal(t, j.Pending, given[store.BecauseChildren].Count)
		require.Len(t, given[store.BecauseChildren].Jobs, min(j.Pending, 10))
	case tree.Scheduled:
		require.True(t, has(given, store.BecauseDue) || has(given, store.BecauseComeDue) || suspect, "%v", e.Reasons)
	}
	m.checkQueueReasons(t, j, given)
	if j.State.Live() {
		require.Equal(t, j.Closing != "", has(given, store.BecauseClosing))
		require.Equal(t, j.Held && j.State != tree.Running, has(given, store.BecauseHeld))
	}
	if j.Held && j.State.Live() && j.State != tree.Running {
		require.Equal(t, storetest.Actor().Actor, given[store.BecauseHeld].Actor, "a hold of the job or from above")
	}
}

// checkQueueReasons requires that a ready job's group, limit and queue are named if and only if they block it.
func (m *machine) checkQueueReasons(t *rapid.T, j *modelJob, given map[store.Because]store.Obstacle) {
	ready := j.State == tree.Ready
	behind := ready && j.Group != "" && m.groupHead(j.Group) != j
	require.Equal(t, behind, has(given, store.BecauseGroup))
	if behind {
		require.Equal(t, m.groupHead(j.Group).ID, given[store.BecauseGroup].Jobs[0].ID)
	}
	require.Equal(t, ready && !m.hasCapacity(j), has(given, store.BecauseLimit))
	require.Equal(t, ready && m.full(j.Queue), has(given, store.BecauseQueueFull))
}

func has(given map[store.Because]store.Obstacle, b store.Because) bool {
	_, ok := given[b]
	return ok
}
