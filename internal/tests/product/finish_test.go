package product

import (
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// maxRounds bounds how often the operator removes obstacles. Each round can uncover the next, such as a later approval.
const maxRounds = 20

// maxIdlePolls is how often both workers may find nothing while a job has no reason to wait.
const maxIdlePolls = 10

// finish lets all handlers succeed, and requires that every tree ends once the operator has removed its obstacles.
func (s *scenario) finish() {
	s.logf("from now on, handlers succeed")
	s.failureRate = 0
	s.each(func(f feature) func() { return f.windDown })
	for range maxRounds {
		s.comeToRest()
		if first(s.jobs, (*job).live) == nil {
			return
		}
		s.each(func(f feature) func() { return f.unblock })
	}
	s.violatef("%v never end", s.where((*job).live))
}

// comeToRest runs jobs until each live one has a lasting reason not to run.
func (s *scenario) comeToRest() {
	claim := func() bool { return s.claim(false) }
	local, remote := s.whenUseful(localQueue, s.runLocal), s.whenUseful(remoteQueue, claim)
	idle := 0
	for range 1_000 {
		if s.act(s.settleRemote) || s.act(local) || s.act(remote) {
			idle = 0
			continue
		}
		j, e := s.unexplained()
		if j != nil && idle == maxIdlePolls {
			s.violatef("%v does not run, and its explanation is %+v", j, e.Reasons)
		}
		s.stopIfFailed()
		if j == nil {
			return
		}
		// Capacity may need several empty claims to reach a job, but never the reaper, since both queues have a worker.
		idle++
		if s.act(s.runLocal) || s.act(claim) {
			idle = 0
		} else if idle == 2 && first(s.jobs, func(j *job) bool { return j.state == tree.Scheduled }) != nil {
			s.act(func() bool { s.skip(time.Hour); return true })
		}
	}
	s.violatef("jobs keep running")
	s.stopIfFailed()
}

// unexplained returns a live job whose decisive reason for not running no feature confirms, or nil.
func (s *scenario) unexplained() (*job, *store.Explanation) {
	explanations := map[tree.ID]*store.Explanation{}
	for _, j := range s.where((*job).live) {
		e, err := s.store.Explain(s.ctx(), j.id)
		s.check(nil, err)
		reason := e.Reasons[0]
		confirms := func(f feature) bool { return f.reasons[reason.Because] != nil && f.reasons[reason.Because](j, reason) }
		if !slices.ContainsFunc(s.features, confirms) {
			return j, e
		}
		s.count("explained: " + string(reason.Because))
		explanations[j.id] = e
	}
	for _, j := range s.where((*job).live) {
		for _, f := range s.features {
			if f.atRest != nil {
				f.atRest(j, explanations[j.id])
			}
		}
	}
	return nil, nil
}
