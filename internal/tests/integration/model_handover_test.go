package integration_test

import (
	"slices"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// The handovers of the model test: jobs that a settle or an insert claims.

// addPlain draws a job that has only the most common options, and the group if there is one.
func (d *drawn) addPlain(t *rapid.T, queue, group string) {
	spec := &modelSpec{policy: tree.Wait, max: rapid.IntRange(1, 4).Draw(t, "attempts"), onLost: tree.LostRetry, onHeld: tree.Ignore}
	job := &modelJob{State: tree.Ready, Priority: rapid.IntRange(-1, 1).Draw(t, "priority"), Sealed: true, Queue: queue, Group: group}
	d.nodes = append(d.nodes, tree.New(storetest.Task{}, options(spec, job)...))
	d.specs, d.jobs, d.parents = append(d.specs, spec), append(d.jobs, job), append(d.parents, -1)
}

// runGroup inserts jobs that can be handed over one after the other, which random trees seldom have, and runs some.
func (m *machine) runGroup(t *rapid.T) {
	if m.keys == 0 || len(m.jobs) > 150 {
		t.Skip("nothing has a key, or there are enough jobs")
	}
	d, queue, group := &drawn{}, queueOf(t), rapid.SampledFrom([]string{"g", "h", "i", "", ""}).Draw(t, "group")
	for range rapid.IntRange(2, 5).Draw(t, "jobs") {
		d.addPlain(t, queue, group)
		if last := len(d.jobs) - 1; group == "" {
			d.jobs[last].Limit, d.nodes[last] = "l", d.nodes[last].With(tree.Limit("l"))
		}
	}
	m.insertDrawn(t, d)
	m.claimFrom(t, queue)
	for range rapid.IntRange(1, 3).Draw(t, "settles") {
		m.completeInGroups(t)
	}
}

// completeInGroups completes those jobs of a worker that may hand their groups or limits over.
func (m *machine) completeInGroups(t *rapid.T) {
	running := m.filter(func(j *modelJob) bool { return j.State == tree.Running && (j.Group == "") != (j.Limit == "") })
	if len(running) == 0 {
		return
	}
	w := rapid.SampledFrom(running).Draw(t, "job").Worker
	var batch []settle.Outcome
	for _, c := range m.current(w) {
		if slices.Contains(running, m.jobs[c.ID]) {
			batch = append(batch, storetest.Completed(c))
		}
	}
	m.settleBoth(t, w, batch)
}

// insertClaimed inserts a job for a worker, which must get it only if it overtakes no other. It may also be refused while a
// claim has yet to park jobs or consume requests.
func (m *machine) insertClaimed(t *rapid.T) {
	d, queue, w := &drawn{}, queueOf(t), rapid.SampledFrom(m.workers).Draw(t, "worker")
	d.addPlain(t, queue, "")
	plan, err := tree.NewPlan(d.nodes...)
	require.NoError(t, err)
	allowed := !m.paused[queue] && m.maxRunning[queue] == 0
	ready := m.filter(func(j *modelJob) bool { return j.Queue == queue && j.State == tree.Ready })
	_, parked := m.queueOrder(t, queue)
	request := claim.Request{WorkerID: w, WorkKinds: []string{"task"}, FinalizeKinds: []string{"task"}}
	got, err := enqueue.AndHandOver(m.T.Context(), pgdb.Of(m.Store), plan, request)
	require.NoError(t, err)
	m.enter([]tree.ID{got.ID}, d, nil)
	if len(got.Jobs) == 0 {
		require.True(t, !allowed || len(ready) > 0 || m.keys > 0, "the job was not handed over")
		return
	}
	require.True(t, allowed)
	require.False(t, slices.ContainsFunc(ready, func(j *modelJob) bool { return !j.Held && !parked[j.ID] }), "a job was overtaken")
	m.jobs[got.ID].Seq, m.specs[got.ID].begun = -1, -1 // the row starts with the fence of its first claim
	m.claimed(t, w, &got.Jobs[0], false)
}

// drawHandovers asks for the next jobs of most groups and limits of a batch. It removes the locations of their outcomes, since
// completions by location hand nothing over.
func drawHandovers(t *rapid.T, batch []settle.Outcome) (handovers []*claim.Handover) {
	for _, queue := range []string{"a", "b"} {
		h := &claim.Handover{Queue: queue, WorkKinds: []string{"task"}, FinalizeKinds: []string{"task"}}
		for i := range batch {
			if e := &batch[i]; e.Queue == queue && settle.MayHandOver(e) && rapid.IntRange(0, 3).Draw(t, "handover") < 3 {
				h.Ended = append(h.Ended, claim.Ended{Fence: e.Fence, Keys: e.Keys})
				e.Location = jobsql.Location{}
			}
		}
		if len(h.Ended) > 0 {
			handovers = append(handovers, h)
		}
	}
	return handovers
}

// vacatedGroups returns the groups in which a batch is about to finish a job that has waiters and no limit.
func (m *machine) vacatedGroups(t *rapid.T, w tree.WorkerID, batch []settle.Outcome, handovers []*claim.Handover) map[string]bool {
	if len(handovers) == 0 {
		return nil
	}
	followed, err := m.QueryIDs(`SELECT id FROM coppice.jobs WHERE state = 'running' AND followed`)
	require.NoError(t, err)
	vacated := map[string]bool{}
	for i := range batch {
		e, j := &batch[i], m.jobs[batch[i].ID]
		finishes := e.End == settle.Completed || e.End == settle.Cancelled && j.Closing == ""
		asked := slices.ContainsFunc(handovers, func(h *claim.Handover) bool {
			return slices.Contains(h.Ended, claim.Ended{Fence: e.Fence, Keys: e.Keys})
		})
		if asked && finishes && j.Limit == "" && j.Worker == w && j.Seq == e.Seq && slices.Contains(followed, j.ID) {
			vacated[j.Group] = true
		}
	}
	return vacated
}

// handedOver requires that the handovers have exactly the first jobs of the vacated groups that may start without a limit,
// and otherwise only jobs whose limits have capacity.
func (m *machine) handedOver(t *rapid.T, w tree.WorkerID, handovers []*claim.Handover, vacated map[string]bool) {
	for _, h := range handovers {
		var want []tree.ID
		for _, j := range m.inState(tree.Ready) {
			asked := j.Group != "" && j.Queue == h.Queue && slices.ContainsFunc(h.Ended, func(e claim.Ended) bool { return e.Keys.Group == j.Group })
			if asked && vacated[j.Group] && j.Limit == "" && m.maxRunning[j.Queue] == 0 && m.mayStart(j) {
				want = append(want, j.ID)
			}
		}
		grouped := slices.DeleteFunc(slices.Clone(h.Jobs), func(c claim.Claim) bool { return c.Keys.Group == "" })
		require.ElementsMatch(t, want, storetest.IDsOf(grouped))
		require.LessOrEqual(t, len(h.Jobs), len(h.Ended))
		for i := range h.Jobs {
			m.claimed(t, w, &h.Jobs[i], false)
		}
	}
}
