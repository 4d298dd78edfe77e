package product

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/tree"
)

// Decisions dismisses dead letters, takes that back, and completes them manually. Nothing else changes a dismissed job.
func (s features) Decisions() feature {
	final := map[*job]bool{} // dismissals on which a dependent has acted
	isDismissed := func(j *job) bool { return j.dismissed }
	selection := func(j *job, match func(*job) bool) []*job {
		return filter(j.root().branch(), func(other *job) bool { return other == j || match(other) && s.chance(0.4) })
	}
	undismiss := func(jobs ...*job) bool {
		changed := s.decide("undismiss", jobs, tree.Dead, s.letters.Undismiss)
		for _, j := range changed {
			if final[j] {
				s.violatef("%v returns after a dependent has started without it", j)
			}
			j.dismissed, j.restored, j.root().stallRemains = false, true, true
		}
		return len(changed) > 0
	}
	undismissLate := func(j *job) bool {
		s.skip(time.Hour)
		s.logf("dead letters expire in the queue %s", j.queue())
		s.check(s.letters.SetRetention(s.ctx(), operator(), j.queue(), retention))
		d := s.dryRun("/dead-letters/undismiss", object{"ids": []tree.ID{j.id}})
		returned := s.act(func() bool { return undismiss(j) })
		s.skip(0, tree.Dead)
		s.check(s.letters.KeepForEver(s.ctx(), operator(), j.queue()))
		if j.state == gone && d.Expired == 0 {
			s.breachf(dryRunsTell, "%v is purged as soon as it is undismissed, without a warning", j)
		}
		return returned
	}
	dismiss := func(j *job) bool {
		changed := s.decide("dismiss", selection(j, (*job).dead), tree.Cancelled, s.letters.Dismiss)
		for _, j := range changed {
			j.dismissed = true
		}
		return len(changed) > 0
	}
	complete := func(j *job) bool {
		value := s.newValue()
		changed := s.decide("complete", []*job{j}, tree.Completed, func(ctx context.Context, by dlq.By, d dlq.Decision) (*dlq.Decided, error) {
			return s.letters.Complete(ctx, by, d, json.RawMessage(strconv.Quote(value)))
		})
		if len(changed) > 0 {
			j.value = value
			if j.plan.pays { // the operator has paid in some other way
				j.ledger.paid[j.plan] = j
			}
		}
		return len(changed) > 0
	}
	return feature{
		recovery: true,
		actions: []action{
			{"dismiss", 5, s.onAny((*job).dead, atMost(4, dismiss))},
			{"undismiss", 8, s.onAny(isDismissed, atMost(2, func(j *job) bool { return undismiss(selection(j, isDismissed)...) }))},
			{"undismiss after the retention", 2, s.onAny(isDismissed, atMost(1, undismissLate))},
			{"complete", 5, s.onAny(func(j *job) bool { return j.dead() && j.kind == taskKind }, atMost(3, complete))},
		},
		onStart: func(a *attempt) {
			for _, d := range filter(a.job.dependencies(), isDismissed) {
				final[d] = true
			}
		},
		windDown: func() {
			for _, j := range s.where(isDismissed) {
				s.check(s.store.Job(s.ctx(), j.id)) // whatever the retention
			}
			s.check(s.letters.DeleteDismissed(s.ctx(), operator(), dlq.Decision{Filter: dlq.Filter{All: true}}))
		},
	}
}

// decide applies a decision, compares it with its dry run, and returns the jobs that it has moved to the given state.
func (s *scenario) decide(name string, jobs []*job, to tree.State, do func(context.Context, dlq.By, dlq.Decision) (*dlq.Decided, error)) []*job {
	f, by, body := dlq.Filter{IDs: idsOf(jobs)}, decider(), object{"ids": idsOf(jobs)}
	if to == tree.Completed {
		body["result"] = nil
	}
	d := s.dryRun("/dead-letters/"+name, body)
	planned, err := do(s.ctx(), by, dlq.Decision{Filter: f, DryRun: true})
	s.check(nil, err)
	got, err := do(s.ctx(), by, dlq.Decision{Filter: f})
	s.check(nil, err)
	s.logf("%s %v: %+v", name, jobs, *got)
	if !reflect.DeepEqual(planned, got) {
		s.violatef("the plan was %+v", *planned)
	}
	changed := filter(jobs, func(j *job) bool {
		return !slices.ContainsFunc(got.Refused, func(r dlq.Refusal) bool { return r.ID == j.id })
	})
	for _, j := range changed {
		j.state, j.root().resolved = to, true
	}
	s.observe()
	s.checkFailureJobsNamed(name, d)
	return changed
}
