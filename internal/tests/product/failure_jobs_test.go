package product

import (
	"slices"
	"strings"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

// failurePlan is the setting of a root's failure job.
type failurePlan struct {
	when   []tree.FailureReason
	undoes bool
}

// FailureJobs gives trees failure jobs. A failed tree gets exactly one until it recovers, and is not live beside an undo job.
func (s features) FailureJobs() feature {
	reasons := []tree.FailureReason{tree.FailureDead, tree.FailureStalled, tree.FailureCancelled}
	return feature{
		recovery: true,
		events:   []string{"failure job", "failure job started by an operator", "recovery without a retry"},
		decorate: func(p *plan) {
			if p.parent != nil || p.fields["dedup_key"] != nil { // a duplicate could replace its setting
				return
			}
			f := &failurePlan{when: oneOf(s.scenario, reasons, reasons, reasons[:1], reasons[1:]), undoes: s.chance(0.4)}
			own := &plan{name: p.name + "-failure", kind: taskKind}
			s.plans[own.name], p.onFailure = own, f
			option := tree.OnFailure
			if f.undoes {
				option = tree.UndoOnFailure
			}
			p.set("on_failure", []any{f.when, f.undoes}, option(tree.New(task{firstRevision}, tree.Tags(own.name)), f.when...))
		},
		onStart: func(a *attempt) {
			// Only the first run of a failure job may overlap a retry, which it must not delay.
			if j := a.job; j.failed != nil && j.restored && j.failed.failureJob != j {
				if busy := first(j.failed.branch(), func(j *job) bool { return j.restored && (j.state == tree.Ready || j.state == tree.Running) }); busy != nil {
					s.breachf(noMixing, "the retried failure job %v runs beside the retried %v", j, busy)
				}
			}
		},
		afterAction: func() {
			for _, root := range s.where(func(j *job) bool { return j.plan.onFailure != nil }) {
				s.checkFailureJob(root)
			}
		},
	}
}

// undoJob returns the job that undoes the work of a root's tree, or nil.
func (j *job) undoJob() *job {
	if j.failureJob == nil || !j.plan.onFailure.undoes {
		return nil
	}
	return j.failureJob
}

// skipsUndo reports whether a root's undo job would reverse work that an earlier tree has done, without being asked to.
func (j *job) skipsUndo() bool {
	return j.plan.onFailure.undoes && !j.undoesReused && first(j.branch(), (*job).reusesResult) != nil
}

// addFailureJob checks a failure job when it is first seen.
func (s *scenario) addFailureJob(j *job, f *tree.Failure) {
	s.count("failure job")
	root := s.job(f.Tree)
	if root == nil { // it has left no history
		j.failed = &job{id: f.Tree, plan: &plan{}, state: gone}
		return
	}
	setting := root.plan.onFailure
	stopped := setting.undoes && f.Reason == tree.FailureDead && slices.Contains(setting.when, tree.FailureStalled)
	if root.failureJob != nil && (setting.undoes || !root.resolved) || !slices.Contains(setting.when, f.Reason) && !stopped {
		s.breachf(announcedOnce, "%v is inserted because %v is %s; the previous one is %v", j, root, f.Reason, root.failureJob)
	}
	if root.skipsUndo() {
		s.breachf(noMixing, "%v undoes work that %v has only reused", j, root)
	}
	root.failureJob, root.resolved, j.failed = j, false, root
}

func (s *scenario) checkFailureJob(root *job) {
	live := filter(root.branch(), (*job).live)
	if undo := root.undoJob(); undo != nil {
		if len(live) > 0 || root.completed() {
			s.breachf(noMixing, "%v undoes the work of %v, which goes on", undo, root)
		}
		if undo.completed() {
			root.ledger.refund(root)
		}
		return
	}
	blocked := func(j *job) bool { return !j.plan.policy.tolerates(len(filter(j.children, (*job).dead))) }
	stalled := first(live, func(j *job) bool { return j.kind == taskKind && j.plan.policy.onDead == tree.Wait && blocked(j) })
	// A tree with a running job may be terminating.
	running := first(live, func(j *job) bool { return j.state == tree.Running }) != nil
	root.stallRemains = root.stallRemains && stalled != nil
	if root.failureJob != nil {
		if root.live() && first(live, blocked) == nil {
			root.resolved = true
			if !running {
				s.count("recovery without a retry")
				root.failureJob = nil
			}
		}
		return
	}
	reason := tree.FailureReason(root.state)
	if stalled != nil && !running && !root.stallRemains {
		reason = tree.FailureStalled
	}
	if !root.dismissed && !root.skipsUndo() && slices.Contains(root.plan.onFailure.when, reason) {
		s.breachf(announcedOnce, "%v is %s, and has no failure job", root, reason)
	}
}

// checkUndoCompleted requires a decision before a tree runs again whose undo job has ended without completing.
func (s *scenario) checkUndoCompleted(operation string, root *job, decided bool) {
	if undo := root.undoJob(); undo != nil && (undo.unfinished() || !undo.completed() && !decided) {
		s.breachf(onceOnly, "%s repeats the work of %v, although its undo job %v is %s", operation, root, undo, undo.state)
	}
}

// checkUndoRefusal checks that only an undo job makes a retry refuse a tree as undone.
func (s *scenario) checkUndoRefusal(j *job, options dlq.Options, retried *dlq.Retried) {
	justified := slices.ContainsFunc(j.ledger.trees, func(root *job) bool {
		return root.undoJob() != nil && (!options.AllowUndone || root.undoJob().unfinished())
	})
	for _, r := range retried.Refused {
		if strings.HasPrefix(string(r.Because), "undo") && !justified {
			s.violatef("%v is refused as %s, and no undo job is in its way", j, r.Because)
		}
	}
	if j.root().undoJob() != nil && retried.Jobs > 0 && !options.AllowUndone {
		s.breachf(noMixing, "%v is restored after the work of its tree was undone", j)
	}
}

// enterRetry checks and records that a retry has restored jobs in a tree, which ends its failure.
func (s *scenario) enterRetry(root *job, options dlq.Options) {
	s.checkUndoCompleted("a retry", root, options.AllowUndone)
	if root.undoJob() != nil && !options.AllowUndone {
		s.breachf(noMixing, "%v goes on after its work was undone", root)
	}
	root.failureJob, root.stallRemains = nil, options.Only
}
