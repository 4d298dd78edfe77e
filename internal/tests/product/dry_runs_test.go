package product

import (
	"maps"
	"net/http"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// dryRun is what the API says that an operation would do, and the jobs' states at that time.
type dryRun struct {
	Matched, Kept, Expired int
	Reached                struct{ Jobs int }
	FailureJobs            struct{ First []struct{ Tree tree.ID } } `json:"failure_jobs"`

	states map[*job]tree.State
}

func (s *scenario) dryRun(path string, fields object) dryRun {
	body := object{"dry_run": true, "reason": decider().Reason}
	maps.Copy(body, fields)
	d := dryRun{states: map[*job]tree.State{}}
	s.request(http.MethodPost, path, body, &d)
	for _, j := range s.jobs {
		d.states[j] = j.state
	}
	return d
}

// removedSince returns the dead letters that have disappeared since a dry run.
func (s *scenario) removedSince(d dryRun) []*job {
	return s.where(func(j *job) bool { return d.states[j] == tree.Dead && j.state == gone })
}

// checkFailureJobsNamed requires that a dry run has named the failure jobs that the operation has inserted.
func (s *scenario) checkFailureJobsNamed(operation string, d dryRun) {
	for _, j := range s.where(func(j *job) bool { return j.failed != nil && d.states[j] == "" }) {
		s.count("failure job started by an operator")
		if !slices.Contains(d.FailureJobs.First, struct{ Tree tree.ID }{j.failed.id}) {
			s.breachf(dryRunsTell, "%s starts %v, and its dry run did not say so", operation, j)
		}
	}
}

func idsOf(jobs []*job) []tree.ID { return mapped(jobs, func(j *job) tree.ID { return j.id }) }
