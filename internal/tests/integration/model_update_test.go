package integration_test

import (
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The steps of the model test that update or terminate jobs.

// target draws any job and a scope, and returns the live jobs in that scope.
func (m *machine) target(t *rapid.T) (id tree.ID, scope store.Scope, live []*modelJob) {
	all := m.filter(func(*modelJob) bool { return true })
	if len(all) == 0 {
		t.Skip("nothing was inserted")
	}
	id = rapid.SampledFrom(all).Draw(t, "job").ID
	scope = rapid.SampledFrom([]store.Scope{store.ScopeJob, store.ScopeBranch, store.ScopeTree}).Draw(t, "scope")
	live = m.reach(id, scope)
	if scope != store.ScopeTree && !m.jobs[id].State.Live() {
		live = nil
	}
	return id, scope, live
}

// checkUpdate compares the result of an update with the model, and reports whether the update was applied.
func checkUpdate(t *rapid.T, got storetype.Steered, err error, live []*modelJob, changed int) bool {
	if len(live) == 0 {
		var gone *store.NotLiveError
		require.ErrorAs(t, err, &gone)
		return false
	}
	require.NoError(t, err)
	require.Equal(t, changed, got.Changed)
	return true
}

func count(jobs []*modelJob, is func(*modelJob) bool) (n int) {
	for _, j := range jobs {
		if is(j) {
			n++
		}
	}
	return n
}

func (m *machine) hold(t *rapid.T) {
	id, scope, live := m.target(t)
	if rapid.Bool().Draw(t, "release") {
		got, err := m.Release(m.T.Context(), id, scope, storetest.Actor())
		if checkUpdate(t, got, err, live, count(live, func(j *modelJob) bool { return j.Held || j.HoldBelow })) {
			for _, j := range live {
				j.Held, j.HoldBelow = false, false
			}
		}
		return
	}
	below := scope != store.ScopeJob
	got, err := m.Hold(m.T.Context(), id, scope, storetest.Actor())
	if checkUpdate(t, got, err, live, count(live, func(j *modelJob) bool { return !j.Held || below && !j.HoldBelow })) {
		for _, j := range live {
			j.Held, j.HoldBelow = true, j.HoldBelow || below
		}
	}
}

func (m *machine) runNow(t *rapid.T) {
	id, scope, live := m.target(t)
	want := func(j *modelJob) bool {
		return j.State == tree.Scheduled || j.State == tree.Waiting && m.specs[j.ID].later
	}
	got, err := m.RunNow(m.T.Context(), id, scope, storetest.Actor())
	if checkUpdate(t, got, err, live, count(live, want)) {
		for _, j := range live {
			if want(j) {
				m.specs[j.ID].later = false
				if j.State == tree.Scheduled {
					j.State = tree.Ready
				}
			}
		}
	}
}

func (m *machine) setPriority(t *rapid.T) {
	id, scope, live := m.target(t)
	priority := rapid.IntRange(-1, 1).Draw(t, "priority")
	got, err := m.SetPriority(m.T.Context(), id, scope, priority, storetest.Actor())
	if checkUpdate(t, got, err, live, count(live, func(j *modelJob) bool { return j.Priority != priority })) {
		for _, j := range live {
			j.Priority = priority
		}
	}
}

func (m *machine) cancelSome(t *rapid.T) {
	id, scope, live := m.target(t)
	j := m.jobs[id]
	out, err := m.Cancel(m.T.Context(), id, scope, storetest.Actor())
	switch {
	case len(live) == 0:
		var gone *store.NotLiveError
		require.ErrorAs(t, err, &gone)
		return
	case scope == store.ScopeJob && j.Pending > 0:
		var has *storetype.HasChildrenError
		require.ErrorAs(t, err, &has)
		require.Equal(t, j.Pending, has.Children)
		return
	}
	require.NoError(t, err)
	root := m.specs[id].root
	require.Equal(t, root, out.RootID)
	before := count(m.filter(func(*modelJob) bool { return true }), func(j *modelJob) bool { return j.State.Live() })
	for _, s := range live {
		if scope == store.ScopeTree && m.jobs[s.Parent] != nil && m.jobs[s.Parent].State.Live() || scope != store.ScopeTree && s.ID != id {
			continue
		}
		if s.Closing == "" {
			s.Closing = string(tree.Cancelled)
		}
	}
	m.cascade(root)
	after := count(m.filter(func(*modelJob) bool { return true }), func(j *modelJob) bool { return j.State.Live() })
	require.Equal(t, before-after, out.Cancelled+out.DeadLettered)
}

// passDeadline expires the deadline of a live job, held or not. Its descendants are left to a cascade.
func (m *machine) passDeadline(t *rapid.T) {
	due := m.filter(func(j *modelJob) bool { return j.Deadline && j.State.Live() })
	if len(due) == 0 {
		t.Skip("nothing has a deadline")
	}
	j := rapid.SampledFrom(due).Draw(t, "job")
	m.Exec(`UPDATE coppice.jobs SET deadline_at = now() - interval '1 second' WHERE id = $1`, int64(j.ID))
	_, err := control.TerminateOverdue(m.T.Context(), pgdb.Of(m), 10)
	require.NoError(t, err)
	if j.Closing != "" {
		return
	}
	j.Closing = string(tree.Cancelled)
	if j.State != tree.Running && j.Pending == 0 {
		m.end(j, j.Closing)
	}
}

// saveProgress records progress under a current or stale claim, as any worker. Only the current claim changes anything.
func (m *machine) saveProgress(t *rapid.T) {
	if len(m.old) == 0 {
		t.Skip("nothing was claimed")
	}
	w := rapid.SampledFrom(m.workers).Draw(t, "worker")
	old := &m.old[rapid.IntRange(0, len(m.old)-1).Draw(t, "old claim")]
	c := rapid.SampledFrom(append(m.current(w), old)).Draw(t, "claim")
	fraction := rapid.SampledFrom([]float32{0.25, 0.5, 1}).Draw(t, "fraction")
	checkpoint := rapid.SampledFrom([][]byte{[]byte(`1`), []byte(`{"at": 2}`), nil}).Draw(t, "checkpoint")
	held, err := attempt.SaveProgress(m.T.Context(), pgdb.Of(m), w, c.Fence, float64(fraction), checkpoint)
	require.NoError(t, err)
	j := m.jobs[c.ID]
	require.Equal(t, j.State == tree.Running && j.Worker == w && j.Seq == c.Seq, held)
	if held {
		j.Progress = fraction
		if checkpoint != nil {
			j.Checkpoint = string(checkpoint)
		}
	}
}

// cascadeSome terminates as much of one tree as can end.
func (m *machine) cascadeSome(t *rapid.T) {
	roots, _, err := control.TerminatingTrees(m.T.Context(), pgdb.Of(m), 0, 1_000)
	require.NoError(t, err)
	if len(roots) == 0 {
		t.Skip("nothing is terminating")
	}
	root := rapid.SampledFrom(roots).Draw(t, "tree")
	_, err = control.Cascade(m.T.Context(), pgdb.Of(m), root)
	require.NoError(t, err)
	m.cascade(root)
}

// fanOutSome ends an attempt in children.
func (m *machine) fanOutSome(t *rapid.T) {
	w := rapid.SampledFrom(m.workers).Draw(t, "worker")
	claims := m.current(w)
	if len(claims) == 0 || len(m.jobs) > 200 {
		t.Skip("no job can fan out")
	}
	c := rapid.SampledFrom(claims).Draw(t, "claim")
	d := m.someTrees(t, 0, 2, true)
	plan, err := tree.NewFanOut(d.nodes...)
	if d.refused(t, err) {
		return
	}
	got, err := enqueue.FanOut(m.T.Context(), pgdb.Of(m), w, c.Fence, plan)
	j, f := m.jobs[c.ID], m.findConflicts(d)
	if j.Closing == "" && m.refused(t, f, d, plan, c.ID, err) {
		return
	}
	remaining := d.without(f.out)
	attempt := 0
	if j.Round > 0 && len(remaining.jobs) == 0 && j.Closing == "" {
		if attempt = j.Attempt; attempt >= m.specs[j.ID].max {
			require.ErrorIs(t, err, enqueue.ErrNoNewChild)
			return
		}
	}
	require.NoError(t, err)
	require.False(t, got.Lost)
	require.Equal(t, j.Closing != "", got.Stopped)
	if got.Stopped {
		return
	}
	made := m.enterChildren(t, remaining, j)
	require.Equal(t, made, got.Made)
	m.specs[j.ID].suspect = false
	j.Worker, j.Round, j.Attempt, j.Pending, j.State = 0, j.Round+1, attempt, made, tree.Waiting
	m.open(j)
}

// last is the highest id that the model knows.
func (m *machine) last() (id int64) {
	for j := range m.jobs {
		id = max(id, int64(j))
	}
	return id
}
