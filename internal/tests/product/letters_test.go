package product

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/tree"
)

// Retries restores dead letters.
func (s features) Retries() feature {
	blocks := func(j *job) bool { return j.dead() && j.parent != nil && j.parent.live() }
	return feature{
		always: true,
		events: []string{"explained: stalled"},
		actions: []action{
			{"retry", 3, s.onAny(func(j *job) bool { return j.dead() && !j.orphan() }, func(j *job) bool {
				return s.retry(j, dlq.Options{Only: s.chance(0.3), SkipSuperseded: s.chance(0.3)}).Jobs > 0
			})},
			{"reopen", 8, s.onAny((*job).orphan, atMost(4, func(j *job) bool {
				return s.retry(j, dlq.Options{Reopen: true, Only: s.chance(0.3)}).Reopened > 0
			}))},
			{"detach", 1, s.onAny((*job).orphan, func(j *job) bool { return s.retry(j, dlq.Options{Detach: true}).Detached > 0 })},
		},
		unblock: s.retryOrDelete(blocks),
	}
}

// retryOrDelete returns a function that retries the dead letters that match, and deletes those that keep dying.
func (s *scenario) retryOrDelete(match func(*job) bool) func() {
	tries := map[*job]int{}
	return func() {
		s.onAll(match, func(j *job) bool {
			tries[j]++
			return tries[j] <= 2 && s.retry(j, dlq.Options{Again: true}).Jobs > 0 || s.deleteLetter(j)
		})
	}
}

// retry restores a dead letter, and compares the result with the plan and with what came back.
func (s *scenario) retry(j *job, options dlq.Options) *dlq.Retried {
	options.AllowUndone = j.root().plan.onFailure != nil && s.chance(0.7)
	options.Allow = allStops()
	planned, err := s.letters.Plan(s.ctx(), options, j.id)
	s.check(nil, err)
	d := s.planRetry(options, j)
	retried, err := s.letters.Retry(s.ctx(), operator(), options, j.id)
	s.check(nil, err)
	text, _ := json.Marshal(options)
	s.logf("retry %v %s: %d restored, %d reopened, refused %v", j, text, retried.Jobs, retried.Reopened, retried.Refused)
	if planned.Jobs != retried.Jobs || planned.Reopened != retried.Reopened || planned.Cancelled != retried.Cancelled {
		s.violatef("the plan was to restore %d, reopen %d and cancel %d", planned.Jobs, planned.Reopened, planned.Cancelled)
	}
	s.checkUndoRefusal(j, options, retried)
	if slices.Contains(retried.Roots, j.root().id) {
		s.enterRetry(j.root(), options)
	}
	if l := j.ledger; retried.Jobs > 0 && j.origin != l.latest() { // naming a job of a replaced tree is a decision to run both
		l.allowAll(l.trees...)
	}
	s.acceptPlan(planned)
	s.allowRepeats(j)
	switch {
	case len(retried.Refused) > 0:
		s.observe()
	case options.Reopen:
		s.observe(tree.Dead, tree.Completed)
	default:
		s.observe(tree.Dead)
	}
	s.checkFailureJobsNamed("a retry", d)
	if changed := retried.Jobs+retried.Skipped > 0; (retried.Err() == nil) != changed && retried.Cancelled == 0 {
		s.breachf(successIsDone, "the retry of %v has restored %d jobs, and its error is %v", j, retried.Jobs, retried.Err())
	}
	return retried
}

func (s *scenario) planRetry(o dlq.Options, j *job) dryRun {
	return s.dryRun("/dead-letters/retry", object{
		"ids": []tree.ID{j.id}, "only": o.Only, "reopen": o.Reopen, "detach": o.Detach, "again": o.Again,
		"skip_superseded": o.SkipSuperseded, "allow_undone": o.AllowUndone, "allow": o.Allow,
	})
}

// acceptPlan records what the operator has agreed to by carrying out the plan of a retry: that restored jobs are cancelled at once if they
// lack a required child.
func (s *scenario) acceptPlan(planned *dlq.Plan) {
	if planned.Cancelled > 0 {
		s.mayRemove = s.where(func(j *job) bool {
			return slices.Contains(planned.Roots, j.root().id) && !slices.ContainsFunc(planned.Superseded, func(k dlqtype.HeldKey) bool { return k.ID == j.id })
		})
	}
}

// allowRepeats records that the operator has said of these jobs that their interrupted payments did not happen.
func (s *scenario) allowRepeats(decided ...*job) {
	for _, j := range filter(decided, (*job).undecided) {
		j.ledger.allowed[j.work()] = true
	}
}

// Edits changes the args of dead letters. Trees and Pipelines check that handlers get the new ones.
func (s features) Edits() feature {
	editable := func(j *job) bool { return j.dead() && (j.kind == taskKind || j.isRun()) }
	return feature{actions: []action{{"edit", 5, s.onAny(editable, atMost(4, func(j *job) bool {
		revision := s.newValue()
		args := json.RawMessage(fmt.Sprintf(`{"revision":%q}`, revision))
		s.logf("edit the args of %v to %s", j, revision)
		err := s.letters.Edit(s.ctx(), operator(), j.id, oneOf(s.scenario, dlq.Edit{Args: args}, dlq.Edit{Patch: args}))
		if err != nil && j.isRun() { // its stages may have the old args
			s.logf("refused: %v", err)
			return false
		}
		s.check(nil, err)
		j.revision = revision
		return true
	}))}}}
}

// Deletes removes dead letters.
func (s features) Deletes() feature {
	return feature{actions: []action{{"delete", 3, s.onAny((*job).dead, s.deleteLetter)}}}
}

func (s *scenario) deleteLetter(j *job) bool {
	s.logf("delete %v", j)
	d := s.planDelete([]*job{j})
	deleted, err := s.letters.Delete(s.ctx(), operator(), j.id)
	s.check(nil, err)
	return s.checkDelete(d, []*job{j}, deleted.Entries)
}

// planDelete returns the dry run of a delete. That removes kept dead letters too, so it must warn of them.
func (s *scenario) planDelete(selected []*job) dryRun {
	d := s.dryRun("/dead-letters/delete", object{"ids": idsOf(selected)})
	if kept := filter(selected, func(j *job) bool { return j.kept }); d.Kept != len(kept) || d.Matched != len(selected) {
		s.breachf(dryRunsTell, "a delete selects %v, of which %v are kept, and its dry run counts %d and %d", selected, kept, d.Matched, d.Kept)
	}
	return d
}

// checkDelete compares a delete with its dry run and its count, and reports whether it has removed anything.
func (s *scenario) checkDelete(d dryRun, selected []*job, count int) bool {
	s.mayRemove = selected
	s.observe(tree.Dead)
	removed := s.removedSince(d)
	if len(removed) != count || first(removed, func(j *job) bool { return !slices.Contains(selected, j) }) != nil {
		s.violatef("the delete counts %d, and has removed %v", count, removed)
	}
	s.checkFailureJobsNamed("delete", d)
	return count > 0
}

// Keeping exempts dead letters from retention, and takes that back.
func (s features) Keeping() feature {
	keep := func(j *job) bool {
		j.kept = !j.kept
		s.logf("keep %v: %t", j, j.kept)
		s.check(s.letters.KeepMatching(s.ctx(), operator(), j.kept, dlq.Filter{IDs: []tree.ID{j.id}}, nil))
		return true
	}
	return feature{recovery: true, actions: []action{{"keep or unkeep", 3, s.onAny((*job).dead, atMost(3, keep))}}}
}

// leaveDeadLetters checks a job that is no longer dead. A kept one may only be restored, or removed after a warning.
func (s *scenario) leaveDeadLetters(j *job, to tree.State) {
	if j.kept && !to.Live() && !slices.Contains(s.mayRemove, j) {
		s.breachf(decisionsStand, "%v was kept, and is %s", j, to)
	}
	j.root().resolved = true
	j.interrupted = j.interrupted && !to.Live()
}

// Retention has the reaper purge dead letters and the history, and keeps no history of some jobs.
func (s features) Retention() feature {
	purgeLetters := func(j *job) bool {
		s.logf("dead letters expire in the queue %s", j.queue())
		others := s.where(func(other *job) bool { return other.dead() && other.queue() != j.queue() })
		s.act(func() bool { s.skip(time.Hour); return true })
		d := s.dryRun("/queues/"+j.queue()+"/retention", object{"dead": retention.String()})
		s.check(s.letters.SetRetention(s.ctx(), operator(), j.queue(), retention))
		s.skip(0, tree.Dead)
		if removed := s.removedSince(d); len(removed) > d.Expired {
			s.breachf(dryRunsTell, "%v are purged, and the dry run counted %d", removed, d.Expired)
		}
		s.checkFailureJobsNamed("a shorter retention", d)
		s.check(s.letters.KeepForEver(s.ctx(), operator(), j.queue()))
		if purged := first(others, func(other *job) bool { return other.state == gone }); purged != nil {
			s.violatef("%v is purged from another queue", purged)
		}
		return j.state == gone
	}
	purgeHistory := func(j *job) bool {
		s.logf("the history expires in the queue %s", j.queue())
		before := len(s.env.Jobs(s.t).All())
		s.check(s.store.SetHistoryRetention(s.ctx(), j.queue(), new(retention), operator()))
		s.skip(time.Hour)
		s.check(s.store.SetHistoryRetention(s.ctx(), j.queue(), nil, operator()))
		return len(s.env.Jobs(s.t).All()) < before
	}
	return feature{
		recovery: true,
		decorate: func(p *plan) {
			if p.kind == taskKind && s.chance(0.1) && (!s.recovers || s.chance(0.2)) {
				p.set("keep_for", 0, tree.KeepFor(0))
			}
		},
		actions: []action{
			{"purge dead letters", 2, s.onAny((*job).dead, atMost(2, purgeLetters))},
			{"purge the history", 1, s.onAny((*job).completed, atMost(1, purgeHistory))},
		},
	}
}
