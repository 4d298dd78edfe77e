package product

import (
	"encoding/json"
	"slices"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/tree"
)

// Bulks retries and deletes dead letters by filter, as after an outage. A filter is no decision about any one job, unless
// it allows its undecided matches.
func (s features) Bulks() feature {
	var retries []*bulkRetry
	var started []dlqtype.BulkID
	retry := func(j *job) bool {
		r := s.retryMatching(j)
		retries, started = append(retries, r), append(started, r.id)
		return len(r.restored) > 0
	}
	return feature{
		recovery: true,
		events:   []string{"bulk retry succeeded", "bulk retry left a question", "bulk retry decided"},
		actions: []action{
			{"bulk retry", 5, s.onAny((*job).dead, atMost(5, retry))},
			{"bulk retry of a question", 20, s.onAny((*job).undecided, atMost(3, retry))},
			{"bulk delete", 1, s.onAny((*job).dead, atMost(1, s.deleteMatching))},
		},
		afterAction: func() { retries = slices.DeleteFunc(retries, s.checkOutcomes) },
		tearDown: func() { // the history keeps a retry's cancelled jobs until they have been counted
			for _, id := range started {
				bulk, err := s.letters.CountOutcomes(s.ctx(), id)
				s.check(nil, err)
				if o := bulk.Outcomes; o != nil && !o.Final {
					s.violatef("all jobs have ended, and the bulk retry %d has the outcomes %+v", id, *o)
				}
			}
		},
	}
}

// bulkRetry is a bulk operation whose outcome has yet to be checked.
type bulkRetry struct {
	id       dlqtype.BulkID
	restored []*job
	waiting  []*job // the steps that waited for nothing but those
}

// filterFor returns a filter that matches a dead letter, and all its matches.
func (s *scenario) filterFor(j *job) (dlq.Filter, []*job) {
	if s.chance(0.7) {
		return dlq.Filter{All: true}, s.where((*job).dead)
	}
	matches := s.where(func(other *job) bool { return other.dead() && other.queue() == j.queue() })
	if len(matches)%2 == 1 { // the same selection as conditions
		return dlq.Filter{Where: []string{"queue=" + j.queue(), "state=dead", "finished>now-30d"}}, matches
	}
	return dlq.Filter{Queue: j.queue()}, matches
}

func (s *scenario) runBulk(spec dlq.BulkSpec) *dlq.Bulk {
	bulk, err := s.letters.Start(s.ctx(), operator(), spec)
	s.check(nil, err)
	bulk, err = s.letters.Run(s.ctx(), bulk.ID, nil)
	s.check(nil, err)
	if bulk.Failed > 0 {
		s.violatef("the database rejects %+v", bulk.Failures)
	}
	return bulk
}

func (s *scenario) retryMatching(j *job) *bulkRetry {
	f, matches := s.filterFor(j)
	options := dlq.Options{SkipSuperseded: s.chance(0.3), Only: s.chance(0.15), AllowUndone: s.chance(0.15), Allow: allStops()}
	undecided := s.where((*job).undecided)
	var decided []*job
	if len(undecided) > 0 && s.chance(0.4) {
		options.Allow, decided = append(options.Allow, tree.FindingUndecided), matches
	}
	planned, _, err := s.letters.PlanMatching(s.ctx(), options, f)
	s.check(nil, err)
	dead := s.where((*job).dead)
	bulk := s.runBulk(dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: f, Options: options})
	text, _ := json.Marshal(options)
	s.logf("retry the matches %v %s: %d restored, refused %v", matches, text, bulk.Jobs, bulk.Refusals)
	for _, root := range mapped(planned.Roots, s.job) {
		s.enterRetry(root, options)
		s.banDismissed(root.origin, root.origin)
	}
	s.acceptPlan(planned)
	s.allowRepeats(decided...)
	s.observe(tree.Dead)
	for _, j := range filter(undecided, (*job).live) {
		s.count("bulk retry decided")
		if !slices.Contains(decided, j) {
			s.breachf(doubtAsks, "%v returns, although the retry has not decided about it", j)
		}
	}
	s.checkErr(bulk, filter(matches, (*job).dead))

	r := &bulkRetry{id: bulk.ID, restored: filter(dead, (*job).live)}
	unplanned := filter(r.restored, func(j *job) bool { return !slices.Contains(planned.Roots, j.root().id) })
	if int(bulk.Jobs) != planned.Jobs || int(bulk.Sums.Skipped) != planned.Skipped || len(r.restored) > planned.Jobs || len(unplanned) > 0 {
		s.breachf(dryRunsTell, "%v return, and the plan was to restore %d and skip %d in %v", r.restored, planned.Jobs, planned.Skipped, planned.Roots)
	}
	r.waiting = s.where(func(j *job) bool {
		needed := filter(j.dependencies(), (*job).unfinished)
		return j.live() && len(needed) > 0 && first(needed, func(d *job) bool { return !slices.Contains(r.restored, d) }) == nil
	})
	return r
}

// checkErr requires that a retry fails if it leaves a question among its matches, and not if it leaves only orphans.
func (s *scenario) checkErr(bulk *dlq.Bulk, left []*job) {
	isCurrent := func(j *job) bool { return !j.belowOrphan() && j.origin == j.ledger.latest() }
	if question := first(left, func(j *job) bool { return j.undecided() && isCurrent(j) }); question != nil {
		s.count("bulk retry left a question")
		if bulk.Err() == nil {
			s.breachf(successIsDone, "the retry leaves %v undecided, and has no error", question)
		}
	}
	hasCause := func(j *job) bool { return !j.belowOrphan() || j.undecided() || j.root().undoJob() != nil }
	if bulk.Err() != nil && first(left, hasCause) == nil && bulk.Sums.Cancelled == 0 {
		s.breachf(successIsDone, "the retry leaves only %v, and has the error %v", left, bulk.Err())
	}
}

// checkOutcomes requires that a retry does not report a success if a step that it has unblocked dies. It reports whether the
// outcome is known.
func (s *scenario) checkOutcomes(r *bulkRetry) bool {
	all := slices.Concat(r.restored, r.waiting)
	died := first(all, (*job).dead)
	if died == nil && first(all, (*job).live) != nil {
		return false
	}
	bulk, err := s.letters.CountOutcomes(s.ctx(), r.id)
	s.check(nil, err)
	if o := bulk.Outcomes; o != nil && o.Completed > 0 && *o == (dlq.BulkOutcomes{Completed: o.Completed, Final: true, CountedAt: o.CountedAt}) {
		s.count("bulk retry succeeded")
		if died != nil {
			s.breachf(announcedOnce, "the bulk retry of %v reports a success, and %v has died", r.restored, died)
		}
	}
	return true
}

func (s *scenario) deleteMatching(j *job) bool {
	f, matches := s.filterFor(j)
	d := s.planDelete(matches)
	s.logf("delete the matches %v", matches)
	bulk := s.runBulk(dlq.BulkSpec{Kind: dlq.BulkDelete, Filter: f})
	return s.checkDelete(d, matches, int(bulk.Jobs))
}
