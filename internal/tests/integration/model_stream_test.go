package integration_test

import (
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The steps of the model test that add children to open jobs.

// anyJob draws a job, with a bias toward open ones.
func (m *machine) anyJob(t *rapid.T) *modelJob {
	all := m.filter(func(*modelJob) bool { return true })
	if rapid.IntRange(0, 3).Draw(t, "open one") > 0 {
		all = m.filter((*modelJob).open)
	}
	if len(all) == 0 {
		t.Skip("there is none")
	}
	return rapid.SampledFrom(all).Draw(t, "job")
}

// open reports whether the job takes more children.
func (j *modelJob) open() bool { return j.State == tree.Waiting && !j.Sealed && j.Closing == "" }

func (m *machine) addSome(t *rapid.T) {
	if len(m.jobs) > 200 {
		t.Skip("enough")
	}
	j := m.anyJob(t)
	d := m.someTrees(t, 1, 2, true)
	plan, err := tree.NewFanOut(d.nodes...)
	if d.refused(t, err) {
		return
	}
	got, err := enqueue.AddChildren(m.T.Context(), pgdb.Of(m), j.ID, plan)
	if !j.open() {
		var refused *storetype.NotOpenError
		require.ErrorAs(t, err, &refused)
		require.Equal(t, j.State, refused.State)
		return
	}
	f := m.findConflicts(d)
	if m.refused(t, f, d, plan, j.ID, err) {
		return
	}
	require.NoError(t, err)
	made := m.enterChildren(t, d.without(f.out), j)
	require.Equal(t, made, got.Made)
	require.Equal(t, len(d.nodes), got.Made+got.Skipped)
	var ids []tree.ID
	for i, child := range d.jobs {
		if d.parents[i] < 0 {
			ids = append(ids, child.ID) // 0: it was skipped
		}
	}
	require.Equal(t, ids, got.IDs)
	j.Pending += made
}

func (m *machine) sealSome(t *rapid.T) {
	j := m.anyJob(t)
	_, err := enqueue.Seal(m.T.Context(), pgdb.Of(m), j.ID)
	switch {
	case j.open():
		j.Sealed = true
		m.failFast(j)
		m.open(j)
		if j.Closing != "" {
			m.cascade(m.specs[j.ID].root)
		}
		require.NoError(t, err)
	case j.State.Live() && j.Sealed, j.State == tree.Completed:
		require.NoError(t, err)
	default:
		var refused *storetype.NotOpenError
		require.ErrorAs(t, err, &refused)
	}
}

// expireSeal expires the seal timeout of an open job. A held job stays, and its timeout restarts when it is released.
func (m *machine) expireSeal(t *rapid.T) {
	j := m.anyJob(t)
	if !j.open() {
		t.Skip("it is not open")
	}
	m.Exec(`UPDATE coppice.jobs SET seal_by = now() - interval '1 second' WHERE id = $1`, int64(j.ID))
	_, err := control.TerminateOverdue(m.T.Context(), pgdb.Of(m), 10)
	require.NoError(t, err)
	if j.Held {
		return
	}
	j.Closing = string(tree.ReasonNeverSealed)
	if j.Pending == 0 {
		m.end(j, j.Closing)
	}
}
