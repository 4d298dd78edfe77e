package work

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/periods/once"
)

// The server makes the check of once-only jobs, so it holds for every client. It does that before it sends a job, or when the worker
// reports the start.

// startOnce checks once-only jobs, settles those that must not run, and returns the others.
func (s *Service) startOnce(ctx context.Context, w *remote.Worker, jobs []*claim.Claim) (started map[jobsql.Fence]bool, err error) {
	if len(jobs) == 0 {
		return map[jobsql.Fence]bool{}, nil
	}
	answers, err := once.Start(ctx, s.db, w.ID, pgdb.Column(jobs, func(c *claim.Claim) once.Request { return once.Request{Fence: c.Fence} }))
	if err != nil {
		return nil, err
	}
	started = map[jobsql.Fence]bool{}
	var outcomes []settle.Outcome
	for _, c := range jobs {
		answer := answers[c.Fence]
		if started[c.Fence] = answer.Verdict == once.Run; !started[c.Fence] {
			if answer.Verdict == once.Locked {
				answer.Delay = maxRetryDelay
			}
			outcome := failure.OfOnce(c, answer)
			outcome.Keep = w.KeepsHistory(c)
			outcomes = append(outcomes, outcome)
		}
	}
	return started, s.writeAll(ctx, w, outcomes)
}

// startReported is [remote.Start], with the check of once-only jobs.
func (s *Service) startReported(ctx context.Context, w *remote.Worker, jobs []jobsql.Fence) ([]jobsql.Fence, error) {
	started, unchecked, err := remote.Start(ctx, s.db, w.ID, jobs)
	if err != nil || len(unchecked) == 0 {
		return started, err
	}
	found, err := claim.LookUp(ctx, s.db, w.ID, unchecked)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(j claim.Running) bool { return j.ID == 0 })
	mayRun, err := s.startOnce(ctx, w, pgdb.Column(found, func(j claim.Running) *claim.Claim { return &j.Claim }))
	return append(started, pgdb.Without(unchecked, func(f jobsql.Fence) bool { return !mayRun[f] })...), err
}

// removeMarkers lets the once-only jobs whose work did not happen end like any others. The outcome alone cannot tell, not even a skip:
// it may be a handler's reaction to an interruption that only its worker knows of.
func (t *settlement) removeMarkers(ctx context.Context) error {
	for i := range t.jobs {
		j := &t.jobs[i]
		if j.InFlight != reserved.OnceEffect || t.reports[i].Invalid != nil || !t.reports[i].NothingDone {
			continue
		}
		if _, err := attempt.EndStep(ctx, t.db, t.worker.ID, j.Fence, reserved.OnceEffect, attempt.Tracked, false, nil); err != nil {
			return err
		}
		j.InFlight = ""
	}
	return nil
}
