package integration_test

import (
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// modelJob holds the columns of a job that the protocols determine.
type modelJob struct {
	ID         tree.ID
	Parent     tree.ID
	State      tree.State
	Held       bool
	HoldBelow  bool
	Closing    string
	Priority   int
	Sealed     bool
	Queue      string
	Group      string
	Limit      string
	Key        string // its dedup key, or the one that it had while live
	Seq        int64
	Worker     tree.WorkerID // of a live job
	Attempt    int
	Snoozes    int
	Lost       int
	Round      int
	Pending    int
	Completed  int
	Dead       int
	Cancelled  int
	Results    int  // results stored for it
	Deadline   bool // it has one
	Progress   float32
	Checkpoint string
}

// modelSpec is what does not change, unless another insert replaces the job.
type modelSpec struct {
	policy      tree.DeadPolicy
	tolerate    int
	ratio       float64
	max         int
	onLost      tree.LostPolicy
	later       bool // not yet due: a leaf is scheduled, and a finalizer will be
	root        tree.ID
	onHeld      tree.DuplicatePolicy
	begun       int64 // the last claim whose start was recorded
	suspect     bool  // valid while the job has lost a worker
	maxSuspects int
	prefetched  bool // the latest claim was prefetched
}

// model is a store in memory, without SQL and without concurrency.
type model struct {
	jobs       map[tree.ID]*modelJob
	specs      map[tree.ID]*modelSpec
	old        []claim.Claim // every claim that was ever made
	paused     map[string]bool
	limits     map[string]modelLimit // by key
	maxRunning map[string]int        // the maximum of running jobs, by queue
}

func newModel() *model {
	return &model{jobs: map[tree.ID]*modelJob{}, specs: map[tree.ID]*modelSpec{}, paused: map[string]bool{}, limits: map[string]modelLimit{}, maxRunning: map[string]int{}}
}

// filter returns the jobs that satisfy all predicates, which it calls in id order.
func (m *model) filter(want ...func(*modelJob) bool) []*modelJob {
	var out []*modelJob
	for _, id := range slices.Sorted(maps.Keys(m.jobs)) {
		if !slices.ContainsFunc(want, func(f func(*modelJob) bool) bool { return !f(m.jobs[id]) }) {
			out = append(out, m.jobs[id])
		}
	}
	return out
}

func (m *model) inState(s tree.State) []*modelJob {
	return m.filter(func(j *modelJob) bool { return j.State == s })
}

// settle ends one attempt and returns false when the claim is lost.
func (m *model) settle(w tree.WorkerID, e *settle.Outcome) bool {
	j := m.jobs[e.ID]
	if j == nil || j.State != tree.Running || j.Worker != w || j.Seq != e.Seq {
		return false
	}
	if j.Closing != "" && e.End != settle.Completed {
		m.end(j, j.Closing)
		return true
	}
	if e.End == settle.Stopped {
		return false // no stop was requested
	}
	j.Worker = 0
	switch e.End {
	case settle.Retry, settle.Snoozed, settle.Released:
		if e.End != settle.Retry {
			j.Attempt--
		}
		if e.End == settle.Snoozed {
			j.Snoozes++
		}
		if e.End != settle.Released && e.Outcome != tree.OutcomeLost {
			m.specs[j.ID].suspect = false
		}
		j.State = tree.Ready
		if e.Delay > 0 {
			j.State = tree.Scheduled
		}
		return true
	case settle.Completed:
		j.State = tree.Completed
	case settle.Cancelled:
		j.State = tree.Cancelled
	case settle.Dead:
		j.State = tree.Dead
	}
	if p := m.jobs[j.Parent]; p != nil && e.Result != nil && j.State == tree.Completed {
		p.Results++
	}
	m.updateParent(j)
	return true
}

// end ends a terminating job.
func (m *model) end(j *modelJob, closing string) {
	j.Worker, j.State = 0, tree.Dead
	if closing == string(tree.Cancelled) {
		j.State = tree.Cancelled
	}
	m.updateParent(j)
}

// updateParent updates the parent of a job that has ended.
func (m *model) updateParent(j *modelJob) {
	if j.State != tree.Dead {
		j.Results = 0
	}
	p := m.jobs[j.Parent]
	if p == nil {
		return
	}
	p.Pending--
	switch j.State {
	case tree.Completed:
		p.Completed++
	case tree.Cancelled:
		p.Cancelled++
	case tree.Dead:
		p.Dead++
		if spec := m.specs[p.ID]; p.Sealed || spec.ratio == 0 {
			m.failFast(p)
		}
	}
	m.open(p)
}

// tolerates reports whether the dead among a finalizer's children count as settled.
func (s *modelSpec) tolerates(p *modelJob) bool {
	return s.policy == tree.Proceed || p.Dead <= s.tolerate || float64(p.Dead) <= s.ratio*float64(p.Pending+p.Completed+p.Dead+p.Cancelled)
}

// failFast starts to terminate a finalizer with the Fail policy if too many of its children have died.
func (m *model) failFast(p *modelJob) {
	if spec := m.specs[p.ID]; spec.policy == tree.Fail && p.State == tree.Waiting && p.Closing == "" && !spec.tolerates(p) {
		p.Closing = string(tree.ReasonFailFast)
	}
}

// cascade ends the terminating jobs of a tree and their descendants, and flags those that cannot end yet.
func (m *model) cascade(root tree.ID) {
	for again := true; again; {
		again = false
		for _, j := range m.filter(func(j *modelJob) bool { return j.State.Live() && m.specs[j.ID].root == root }) {
			closing := j.Closing
			if p := m.jobs[j.Parent]; closing == "" && p != nil && p.State.Live() {
				closing = p.Closing
			}
			switch {
			case closing == "" || !j.State.Live():
			case j.State != tree.Running && j.Pending == 0:
				m.end(j, closing)
				again = true
			case j.Closing == "":
				j.Closing, again = closing, true
			}
		}
	}
}

// reach lists the live jobs of a scope, in id order.
func (m *model) reach(id tree.ID, scope store.Scope) []*modelJob {
	in := map[tree.ID]bool{id: true}
	return m.filter(func(*modelJob) bool { return true }, func(j *modelJob) bool {
		if scope == store.ScopeBranch && in[j.Parent] {
			in[j.ID] = true
		}
		return j.State.Live() && (in[j.ID] || scope == store.ScopeTree && m.specs[j.ID].root == m.specs[id].root)
	})
}

// open makes a finalizer ready that has nothing left to wait for.
func (m *model) open(p *modelJob) {
	spec := m.specs[p.ID]
	if p.State != tree.Waiting || !p.Sealed || p.Pending > 0 || p.Closing != "" || !spec.tolerates(p) {
		return
	}
	p.State = tree.Ready
	if spec.later {
		p.State = tree.Scheduled
	}
}

// isLast reports whether a running job, once started, will not run again if its worker is lost.
func (m *model) isLast(j *modelJob) bool {
	return j.Attempt >= m.specs[j.ID].max || m.specs[j.ID].onLost == tree.LostDeadLetter
}

// mustBegin reports whether the start of a running job must be recorded.
func (m *model) mustBegin(j *modelJob) bool {
	return m.isLast(j) || (m.specs[j.ID].prefetched || m.specs[j.ID].suspect) && j.Lost > 0
}

// lose takes back what a worker holds, as a rescue does.
func (m *model) lose(w tree.WorkerID) {
	started := map[tree.ID]bool{}
	for _, j := range m.inState(tree.Running) {
		if j.Worker == w && (!m.mustBegin(j) || m.specs[j.ID].begun == j.Seq) {
			started[j.ID] = true
		}
	}
	for _, j := range m.inState(tree.Running) {
		if j.Worker != w {
			continue
		}
		e := settle.Outcome{Fence: jobsql.Fence{ID: j.ID, Seq: j.Seq}, End: settle.Retry, Outcome: tree.OutcomeLost}
		spec, together := m.specs[j.ID], started[j.ID] && len(started) > 1
		spec.suspect = spec.suspect && j.Lost > 0
		spared := together && spec.max > 1 && spec.onLost != tree.LostDeadLetter && (!spec.suspect || spec.maxSuspects > 0)
		switch {
		case !started[j.ID], !m.mustBegin(j) && spec.prefetched, m.isLast(j) && spared:
			e.End = settle.Released
		case m.isLast(j):
			e.End = settle.Dead
		}
		if together && j.Lost > 0 {
			spec.lowerMaxSuspects(len(started))
		}
		j.Lost++
		m.settle(w, &e)
	}
}

// lowerMaxSuspects notes that a job was lost again, as one of n.
func (s *modelSpec) lowerMaxSuspects(n int) {
	switch {
	case !s.suspect:
		s.suspect, s.maxSuspects = true, max(n/8, 1)
	case s.maxSuspects <= 1:
		s.maxSuspects = 0
	default:
		s.maxSuspects = max(min(n, s.maxSuspects)/8, 1)
	}
}
