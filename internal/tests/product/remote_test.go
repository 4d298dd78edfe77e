package product

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// remoteWorker is a client of the HTTP API.
type remoteWorker struct {
	path   string
	cursor string
	claims []*claim
}

type claim struct {
	*attempt
	token     int64
	lost      bool // the response never arrived
	void      bool // the job has since been seen not running
	cancelled bool
}

// Remote runs some tasks over the HTTP API, where other actions happen between a claim and its outcome.
func (s features) Remote() feature {
	share := oneOf(s.scenario, 0.2, 0.5, 0.9)
	return feature{
		always: true,
		events: []string{"remote finalizer", "remote fan_out", "repeated claim"},
		setUp: func() {
			var registered struct{ Worker string }
			s.worker.path = "/workers"
			kinds := []string{taskKind}
			request := object{"queues": []string{remoteQueue}, "kinds": kinds, "finalizer_kinds": kinds, "lease": "1h"}
			s.call(http.MethodPost, "", request, &registered)
			s.worker.path += "/" + registered.Worker
		},
		decorate: func(p *plan) {
			if p.kind == taskKind && s.chance(share) {
				p.set("queue", remoteQueue, tree.Queue(remoteQueue))
			}
		},
		actions: []action{
			{"claim", 20, s.whenUseful(remoteQueue, func() bool { return s.claim(s.chance(0.2)) })},
			{"settle", 16, s.settleRemote},
		},
		tearDown: func() { s.call(http.MethodDelete, "", nil, nil) },
	}
}

// call sends a request for the worker, and decodes the response.
func (s *scenario) call(method, path string, body, into any) {
	if refusal := s.request(method, s.worker.path+path, body, into); refusal != "" && path != "/settle" { // a claim may be stale
		s.check(nil, fmt.Errorf("%s %s: %s", method, path, refusal))
	}
}

// claim claims jobs. They are checked when they are first sent, even if that response is lost.
func (s *scenario) claim(lose bool) bool {
	w := &s.worker
	isLost := func(c *claim) bool { return c.lost }
	repeats := slices.ContainsFunc(w.claims, isLost)
	var response struct {
		Cursor string
		Jobs   []struct {
			ID        tree.ID
			Claim     int64
			Args      task
			Finalizer bool
			Children  struct{ Dead int }
		}
	}
	s.call(http.MethodPost, "/claim", object{"limit": 1 + s.rand.IntN(3), "wait": 0, "cursor": w.cursor}, &response)
	s.observe()
	earlier := slices.Clone(w.claims)
	w.claims = slices.DeleteFunc(w.claims, isLost)
	for _, sent := range response.Jobs {
		c := &claim{token: sent.Claim}
		if i := slices.IndexFunc(earlier, func(c *claim) bool { return c.job.id == sent.ID && c.token == sent.Claim }); i >= 0 {
			c = earlier[i]
			s.count("repeated claim")
			s.logf("the remote worker is sent %v again", c.job)
			if !c.lost || c.void || c.cancelled {
				s.violatef("%v is sent again after it was received, cancelled or taken back", c.job)
			}
		} else {
			c.attempt = &attempt{job: s.job(sent.ID), revision: sent.Args.Revision, finalizes: sent.Finalizer, dead: sent.Children.Dead}
			s.readResults(c)
			s.start("remote", c.attempt)
		}
		c.lost, w.claims = lose, append(w.claims, c)
	}
	if lose && len(response.Jobs) > 0 {
		s.logf("that response is lost")
	} else {
		w.cursor = response.Cursor
	}
	return len(response.Jobs) > 0 || repeats
}

func (s *scenario) readResults(c *claim) {
	if !c.finalizes {
		return
	}
	var page struct {
		Results []struct {
			ID     tree.ID
			Result string
		}
	}
	s.call(http.MethodGet, fmt.Sprintf("/jobs/%d/results?claim=%d", c.job.id, c.token), nil, &page)
	c.results = map[tree.ID]string{}
	for _, r := range page.Results {
		c.results[r.ID] = r.Result
	}
	s.count("remote finalizer")
}

// settleRemote ends one of the attempts that the worker has received.
func (s *scenario) settleRemote() bool {
	received := slices.DeleteFunc(slices.Clone(s.worker.claims), func(c *claim) bool { return c.lost })
	if len(received) == 0 {
		return false
	}
	c := oneOf(s, received...)
	s.worker.claims = slices.DeleteFunc(s.worker.claims, func(other *claim) bool { return other == c })
	outcome, value := s.outcome(c.attempt), ""
	if s.reachesPayment(c.attempt, outcome) {
		s.payRemotely(c)
	}
	item := object{"id": c.job.id, "claim": c.token, "outcome": outcome}
	switch outcome {
	case "complete":
		value = s.newValue()
		item["result"] = value
	case "fan_out":
		item["children"] = mapped(c.job.plan.children, (*plan).document)
	case "retry", "snooze":
		item["delay"] = retryDelay.String()
	}
	var response struct {
		Outcomes [1]struct{ Status, Error string }
	}
	s.call(http.MethodPost, "/settle", object{"outcomes": []object{item}}, &response)
	got := response.Outcomes[0]
	s.logf("the remote worker settles %v: %s %s (%s)", c.job, outcome, value, got.Status)
	recorded := got.Status == "recorded"
	switch {
	case recorded == c.void || recorded && got.Error != "":
		s.violatef("the outcome of %v is %+v; its claim was taken back: %v", c.job, got, c.void)
	case recorded && outcome == "complete":
		s.checkResults(c.attempt) // they must not have changed during the attempt
		c.job.state, c.job.value = tree.Completed, value
	}
	if recorded {
		s.count("remote " + outcome)
	}
	return true
}

// runningBeside returns the jobs that match and are running as another one starts.
func (s *scenario) runningBeside(match func(*job) bool) (jobs []*job) {
	for _, c := range s.worker.claims {
		if !c.void && match(c.job) {
			jobs = append(jobs, c.job)
		}
	}
	return jobs
}
