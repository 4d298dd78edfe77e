package product

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// rerunPlan is what a rerun and its dry run both report.
type rerunPlan struct {
	Repeated, Reused int
	OnceOnly         int `json:"once_only"`
	Jobs             []struct{ ID tree.ID }
	Warnings         []string
}

// Reruns repeats trees that have ended, whole or from one of their jobs. The copies have the same plans, so the other features
// check their options.
func (s features) Reruns() feature {
	ended := func(j *job) bool {
		root := j.root()
		return root.failed == nil && !root.detached && first(root.branch(), (*job).live) == nil &&
			(!root.completed() || s.chance(0.2)) // or the trees that have succeeded would use up the reruns
	}
	return feature{
		recovery: true,
		events:   []string{"reused job", "bulk rerun", "rerun that repeats a payment"},
		actions: []action{
			{"rerun", 5, s.onAny(func(j *job) bool { return j.parent == nil && ended(j) }, atMost(4, s.rerun))},
			{"rerun from a job", 7, s.onAny(func(j *job) bool { return j.parent != nil && ended(j) }, atMost(5, s.rerun))},
		},
	}
}

func (s *scenario) rerun(from *job) bool {
	old, body := from.root(), object{"dry_run": true, "allow": allStops()}
	if from != old {
		body["from"] = from.id.String()
	}
	path := fmt.Sprintf("/trees/%d/rerun", old.id)
	var planned rerunPlan
	refusal := s.request(http.MethodPost, path, body, &planned)
	// choose sometimes adds an option that the dry run has suggested.
	choose := func(option string) bool {
		text, field := refusal+strings.Join(planned.Warnings, "\n"), strings.ReplaceAll(option, "-", "_")
		if isSuggested := strings.Contains(text, option) || strings.Contains(text, field); !isSuggested || s.chance(0.5) {
			return false
		}
		body[field], planned = true, rerunPlan{}
		refusal = s.request(http.MethodPost, path, body, &planned)
		return true
	}
	insists, repeats, undoesReused := choose("allow-undone"), choose("repeat-once-only"), choose("undo-reused")
	var got struct {
		rerunPlan
		Tree tree.ID
	}
	delete(body, "dry_run")
	refused := ""
	if got.Tree, got.rerunPlan = s.rerunInBulk(from, store.RerunBulkSpec{
		RerunOptions: store.RerunOptions{AllowUndone: insists, UndoReused: undoesReused, RepeatOnceOnly: repeats, Allow: allStops()},
	}); got.Tree == 0 {
		refused = s.request(http.MethodPost, path, body, &got)
	}
	s.logf("rerun %v %v: %s", old, body, cmp.Or(refused, fmt.Sprintf("%+v", got.rerunPlan)))
	if (refusal == "") != (refused == "") || !reflect.DeepEqual(planned, got.rerunPlan) {
		s.breachf(dryRunsTell, "the plan of the rerun was %+v %s", planned, refusal)
	}
	if refused != "" {
		return false
	}
	if repeats {
		s.count("rerun that repeats a payment")
	}
	s.checkUndoCompleted("a rerun", old, insists)
	s.copies = map[tree.ID]*job{got.Tree: old}
	s.observe()
	s.job(got.Tree).undoesReused = undoesReused
	s.checkCopies(s.job(got.Tree), planned)
	s.enterRerun(s.job(got.Tree), planned, repeats)
	return true
}

// rerunInBulk reruns about half of the trees by a selection, and returns the new tree and its plan. It returns zero for the others,
// and if the selection is refused or the job has no key that names it.
func (s *scenario) rerunInBulk(from *job, spec store.RerunBulkSpec) (tree.ID, rerunPlan) {
	spec.Where, spec.Again = []string{fmt.Sprint("root=", from.root().id)}, true
	if from.parent != nil {
		spec.FromKey = from.key
	}
	if len(s.jobs)%2 == 0 {
		return 0, rerunPlan{}
	}
	plan, err := s.store.PlanRerunBulk(s.ctx(), spec)
	s.check(nil, err)
	if len(plan.First) == 0 || cmp.Or(plan.First[0].From, plan.First[0].Source) != from.id {
		return 0, rerunPlan{}
	}
	bulk, err := s.store.StartRerunBulk(s.ctx(), spec, operator())
	s.check(nil, err)
	bulk, err = s.letters.Run(s.ctx(), bulk.ID, nil)
	s.check(nil, err)
	if bulk.Trees != 1 {
		s.check(nil, fmt.Errorf("the bulk rerun planned one tree, and ended as %+v", bulk))
	}
	s.count("bulk rerun")
	r := plan.First[0]
	got := rerunPlan{Repeated: int(bulk.Jobs), Reused: r.Reused, OnceOnly: r.OnceOnly, Warnings: append([]string{}, r.Warnings...)}
	for _, j := range r.Jobs {
		got.Jobs = append(got.Jobs, struct{ ID tree.ID }{j.ID})
	}
	db := pgdb.Of(s.store)
	state, err := endstate.OfTree(s.ctx(), db, db.Autocommit(), r.Source)
	s.check(nil, err)
	return state.Runs[len(state.Runs)-1], got
}

// addCopy gives a job what it inherits, if a rerun has just inserted it.
func (s *scenario) addCopy(j *job, row *enginetest.Job) {
	if s.copies[j.origin.id] == nil {
		return
	}
	j.source = s.copies[j.id]
	if j.parent != nil {
		j.source = first(j.parent.source.children, func(old *job) bool {
			return old.plan.name == j.plan.name && old.kind == j.kind && old.key == j.key
		})
	}
	if j.source == nil {
		s.check(nil, fmt.Errorf("%v is no copy of a child of %v", j, j.parent.source))
	}
	j.revision, j.limit, j.restored, j.reused = j.source.revision, j.source.limit, true, !row.State.Live()
	if j.reused {
		j.value = j.source.value
	} else if j.plan.fields["deadline"] != nil && row.Options.Deadline == 0 && !s.deadlineAwaitsTurn(j) {
		s.breachf(decisionsStand, "%v has lost the deadline of %v", j, j.source)
	}
}

// deadlineAwaitsTurn reports whether the deadline of j is set aside, and starts when its run has its turn.
func (s *scenario) deadlineAwaitsTurn(j *job) bool {
	ids, err := pgdb.Of(s.store).QueryIDs(s.ctx(), `SELECT l.job_id FROM {s}.lifted_deadlines l
		JOIN {s}.schedule_waits w ON l.job_id = ANY (w.deadline_jobs) WHERE l.job_id = $1`, int64(j.id))
	s.check(nil, err)
	return len(ids) > 0
}

// doer returns the job whose outcome j has: itself, or the one that reruns have reused.
func (j *job) doer() *job {
	if j.reused {
		return j.source.doer()
	}
	return j
}

func (j *job) reusesResult() bool { return j.reused && j.completed() }

// checkCopies checks which jobs a rerun repeats, and which it reuses.
func (s *scenario) checkCopies(root *job, planned rerunPlan) {
	for _, j := range root.branch() {
		if listed := slices.Contains(planned.Jobs, struct{ ID tree.ID }{j.source.id}); listed == j.reused {
			s.breachf(dryRunsTell, "the copy of %v is %s; the dry run listed it: %t", j.source, j.state, listed)
		}
		if !j.reusesResult() {
			continue
		}
		s.count("reused job")
		if !j.source.completed() {
			s.breachf(noMixing, "%v counts as completed, and %v is %s", j, j.source, j.source.state)
		}
		if input := first(slices.Concat(j.children, j.dependencies()), (*job).live); input != nil {
			s.breachf(noMixing, "%v keeps its result, although its input %v runs again", j, input)
		}
		if undo := j.doer().origin.undoJob(); undo != nil && undo.completed() {
			s.breachf(noMixing, "%v reuses work that %v has undone", j, undo)
		}
	}
}

// enterRerun records the operator's decision. It covers repeated payments only if it has the option repeat_once_only.
func (s *scenario) enterRerun(root *job, planned rerunPlan, repeats bool) {
	l := root.ledger
	// Coppice cannot count the effects of jobs that are still live or no longer stored, and says so.
	unknowable := first(s.jobs, func(j *job) bool { return j.ledger == l && j.origin != root && (j.live() || !j.stored || j.detached) }) != nil
	if unknowable && strings.Contains(strings.Join(planned.Warnings, "\n"), "once-only effects may run again") {
		l.allowAll(filter(l.trees, (*job).live)...)
	}
	s.banDismissed(root, root.source)
	for _, p := range root.plan.branch() {
		if l.allowed[work{root.source, p}] || (repeats && planned.OnceOnly > 0 && l.paid[p] != nil) {
			l.allowed[work{root, p}] = true
		}
	}
}
