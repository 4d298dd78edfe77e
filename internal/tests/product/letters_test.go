package product

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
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
	options.AllowUndone = j.root().failureJob != nil && s.chance(0.7)
	planned, err := s.letters.Plan(s.ctx(), options, j.id)
	s.check(nil, err)
	retried, err := s.letters.Retry(s.ctx(), operator(), options, j.id)
	s.check(nil, err)
	text, _ := json.Marshal(options)
	s.logf("retry %v %s: %d restored, %d reopened, refused %v", j, text, retried.Jobs, retried.Reopened, retried.Refused)
	if planned.Jobs != retried.Jobs || planned.Reopened != retried.Reopened || planned.Cancelled != retried.Cancelled {
		s.violatef("the plan was to restore %d, reopen %d and cancel %d", planned.Jobs, planned.Reopened, planned.Cancelled)
	}
	s.checkRetryAfterFailure(j.root(), options, retried)
	switch {
	case len(retried.Refused) > 0:
		s.observe()
	case options.Reopen:
		s.observe(tree.Dead, tree.Completed)
	default:
		s.observe(tree.Dead)
	}
	return retried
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
	others := s.where(func(other *job) bool { return other.dead() && other != j })
	deleted, err := s.letters.Delete(s.ctx(), operator(), j.id)
	s.check(nil, err)
	s.observe(tree.Dead)
	if (deleted.Entries == 1) != (j.state == gone) || slices.ContainsFunc(others, func(other *job) bool { return other.state == gone }) {
		s.violatef("the delete reports %+v", *deleted)
	}
	return deleted.Entries == 1
}

// Retention has the reaper purge dead letters and the history, and keeps no history of some jobs.
func (s features) Retention() feature {
	purgeLetters := func(j *job) bool {
		s.logf("dead letters expire in the queue %s", j.queue())
		others := s.where(func(other *job) bool { return other.dead() && other.queue() != j.queue() })
		s.check(s.letters.SetRetention(s.ctx(), operator(), j.queue(), retention))
		s.skip(time.Hour, tree.Dead)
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
		decorate: func(p *plan) {
			if p.kind == taskKind && s.chance(0.1) {
				p.set("keep_for", 0, tree.KeepFor(0))
			}
		},
		actions: []action{
			{"purge dead letters", 2, s.onAny((*job).dead, atMost(2, purgeLetters))},
			{"purge the history", 1, s.onAny((*job).completed, atMost(1, purgeHistory))},
		},
	}
}
