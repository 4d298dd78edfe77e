package product

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

// gone is the state of a job that has disappeared without completing.
const gone tree.State = "gone"

// job is what the user knows about a job. Only its state, metadata and place in a tree are read from Coppice. Its options come
// from its plan, and its values from what handlers returned and operators sent.
type job struct {
	id       tree.ID
	kind     string
	key      string
	plan     *plan // empty for a pipeline's stage
	parent   *job
	children []*job
	origin   *job // the root of the tree that it was inserted in
	state    tree.State
	meta     map[string]string
	stored   bool // Coppice still has it
	detached bool
	released bool // of a root: an operator has released its tree
	restored bool // it has been retried or reopened, or is a copy in a rerun

	ledger *ledger
	source *job // the job that a rerun has copied
	reused bool // the rerun has copied its outcome too

	dismissed   bool // it is cancelled because its dead letter was dismissed
	cancelled   bool // the operator has cancelled it
	kept        bool // the operator has exempted its dead letter from retention
	interrupted bool // it has died during its payment

	limit        *int // of a root: the limit that an operator gave its tree
	failureJob   *job // of a root: the one since it last recovered
	resolved     bool // of a root: a dead letter has left since then, which may have ended the failure
	stallRemains bool // of a root: a partial retry or an undismissal may have left a stall that was announced
	undoesReused bool // of a rerun's root: the operator wants its undo job to cover the reused work
	failed       *job // of a failure job: the root of the tree that has failed

	revision string // of its args
	value    string // its latest result
}

// String names the job in the history.
func (j *job) String() string { return fmt.Sprintf("%s#%d", cmp.Or(j.plan.name, j.kind), j.id) }

func (j *job) live() bool      { return j.state.Live() }
func (j *job) dead() bool      { return j.state == tree.Dead }
func (j *job) completed() bool { return j.state == tree.Completed }

func (j *job) undecided() bool { return j.dead() && j.interrupted }

func (j *job) orphan() bool {
	return j.dead() && j.parent != nil && !j.parent.live() && !j.parent.dead()
}

// belowOrphan reports whether the job or one of its ancestors is an orphan.
func (j *job) belowOrphan() bool { return j.orphan() || (j.parent != nil && j.parent.belowOrphan()) }

func (j *job) root() *job {
	if j.parent == nil {
		return j
	}
	return j.parent.root()
}

// branch returns the job and its descendants.
func (j *job) branch() []*job {
	all := []*job{j}
	for _, child := range j.children {
		all = append(all, child.branch()...)
	}
	return all
}

// reach returns the live jobs that an operation on j covers.
func (j *job) reach(scope engine.Scope) []*job {
	if scope == engine.ScopeTree {
		j = j.root()
	}
	return filter(j.branch(), func(other *job) bool { return other.live() && (other == j || scope != engine.ScopeJob) })
}

// child returns the child that was made from a plan, or nil if it was skipped or detached.
func (j *job) child(p *plan) *job {
	return first(j.children, func(child *job) bool { return child.plan == p })
}

func filter(jobs []*job, match func(*job) bool) []*job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return !match(j) })
}

func first(jobs []*job, match func(*job) bool) *job {
	if i := slices.IndexFunc(jobs, match); i >= 0 {
		return jobs[i]
	}
	return nil
}

func (s *scenario) where(match func(*job) bool) []*job { return filter(s.jobs, match) }

func (s *scenario) job(id tree.ID) *job {
	return first(s.jobs, func(j *job) bool { return j.id == id })
}

// observe reads the states of all jobs and logs the changes. Jobs may leave only live states and the given ones.
func (s *scenario) observe(mayLeave ...tree.State) {
	rows := s.env.Jobs(s.t).All()
	slices.SortFunc(rows, func(a, b *enginetest.Job) int { return cmp.Compare(a.ID, b.ID) })
	var added []*enginetest.Job
	stored := map[tree.ID]*enginetest.Job{}
	for _, row := range rows {
		stored[row.ID] = row
		if j := s.job(row.ID); j == nil {
			s.add(row)
			added = append(added, row)
		} else if row.ParentID == 0 && j.parent != nil {
			j.parent.children = filter(j.parent.children, func(child *job) bool { return child != j })
			j.parent, j.detached = nil, true
		}
	}
	var changes []string
	for _, j := range s.jobs {
		row := cmp.Or(stored[j.id], &enginetest.Job{State: gone})
		j.meta, j.stored = row.Options.Meta, row.State != gone
		if row.State == j.state || row.State == gone && !j.live() && !j.dead() {
			continue
		}
		if j.state != "" && !j.live() && !slices.Contains(mayLeave, j.state) {
			s.violatef("%v was %s, and is %s though nobody asked for that", j, j.state, row.State)
		}
		if slices.Contains([]tree.Reason{tree.ReasonUndecodable, tree.ReasonBadResult, tree.ReasonBadFanOut}, row.Reason) {
			s.violatef("%v is valid, but died as %s: %s", j, row.Reason, row.Error)
		}
		if j.dead() {
			s.leaveDeadLetters(j, row.State)
		}
		j.restored = j.restored || j.dead() || j.completed()
		j.state = row.State
		changes = append(changes, strings.TrimSpace(fmt.Sprint(j, " ", j.state, " ", row.Reason)))
	}
	if len(changes) > 0 {
		s.logf("    => %s", strings.Join(changes, ", "))
	}
	for _, row := range added {
		if f := tree.FailureOf(row.Options.Meta); f != nil {
			s.addFailureJob(s.job(row.ID), f)
		}
	}
	s.observedAt, s.mayRemove, s.copies = len(s.history), nil, nil
	for _, c := range s.worker.claims {
		c.void = c.void || c.job.state != tree.Running
	}
}

func (s *scenario) add(row *enginetest.Job) {
	j := &job{id: row.ID, kind: row.Kind, key: row.Key, plan: &plan{}, parent: s.job(row.ParentID), revision: firstRevision}
	if len(row.Options.Tags) > 0 {
		j.plan = s.plans[row.Options.Tags[0]]
	} else if imported := s.plans[row.Key]; imported != nil {
		j.plan = imported
	}
	j.origin = j
	if j.parent != nil {
		j.origin, j.ledger, j.parent.children = j.parent.origin, j.parent.ledger, append(j.parent.children, j)
	}
	s.addCopy(j, row)
	if j.parent == nil {
		j.openLedger()
	}
	s.jobs = append(s.jobs, j)
}

func (j *job) queue() string {
	name, _ := j.plan.fields["queue"].(string)
	return cmp.Or(name, localQueue)
}
