package product

import (
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

// failurePlan is the setting of a root's failure job.
type failurePlan struct {
	when   []tree.FailureReason
	undoes bool
}

// FailureJobs gives trees failure jobs. A failed tree gets exactly one until it is retried, and is not live beside an undo job.
func (s features) FailureJobs() feature {
	reasons := []tree.FailureReason{tree.FailureDead, tree.FailureStalled, tree.FailureCancelled}
	return feature{
		events: []string{"failure job"},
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
		afterAction: func() {
			for _, root := range s.where(func(j *job) bool { return j.plan.onFailure != nil }) {
				s.checkFailureJob(root)
			}
		},
	}
}

// addFailureJob checks a failure job when it is first seen.
func (s *scenario) addFailureJob(j *job, f *tree.Failure) {
	s.count("failure job")
	root := s.job(f.Tree)
	if root == nil { // it has left no history
		return
	}
	setting := root.plan.onFailure
	stopped := setting.undoes && f.Reason == tree.FailureDead && slices.Contains(setting.when, tree.FailureStalled)
	if root.failureJob != nil || !slices.Contains(setting.when, f.Reason) && !stopped {
		s.violatef("%v is inserted because %v is %s; the previous one is %v", j, root, f.Reason, root.failureJob)
	}
	root.failureJob = j
}

func (s *scenario) checkFailureJob(root *job) {
	setting, live := root.plan.onFailure, filter(root.branch(), (*job).live)
	if root.failureJob != nil {
		if setting.undoes && (len(live) > 0 || root.completed()) {
			s.violatef("%v undoes the work of %v, which is %s with the live jobs %v", root.failureJob, root, root.state, live)
		}
		return
	}
	reason := tree.FailureReason(root.state)
	stalled := first(live, func(j *job) bool {
		return j.kind == taskKind && j.plan.policy.onDead == tree.Wait && !j.plan.policy.tolerates(len(filter(j.children, (*job).dead)))
	})
	// A tree with a running job may be terminating, and a partial retry may have left the stall.
	if stalled != nil && first(root.branch(), func(j *job) bool { return j.state == tree.Running || j.restored }) == nil {
		reason = tree.FailureStalled
	}
	if !root.dismissed && slices.Contains(setting.when, reason) {
		s.violatef("%v is %s, and has no failure job", root, reason)
	}
}

// checkRetryAfterFailure checks that a failure job prevents a retry exactly if it undoes the work.
func (s *scenario) checkRetryAfterFailure(root *job, options dlq.Options, retried *dlq.Retried) {
	want := root.failureJob != nil && root.plan.onFailure.undoes && (!options.AllowUndone || root.failureJob.unfinished())
	refused := slices.ContainsFunc(retried.Refused, func(r dlq.Refusal) bool {
		return r.Because == dlq.RefusedUndone || r.Because == dlq.RefusedUndoing
	})
	if want && retried.Jobs > 0 || refused && !want {
		s.violatef("the retry is wrong for the failure job %v of %v", root.failureJob, root)
	}
	if slices.Contains(retried.Roots, root.id) {
		root.failureJob = nil
	}
}
