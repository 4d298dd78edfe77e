package work

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// errDraining means that the worker's last claim is a job that waits to run alone. The worker does not learn that claim's cursor,
// so each of its requests tries to resend the job.
var errDraining = errors.New("a job waits for the worker's other jobs to end")

// start records the starts that a rescue must know of and that the worker will not report. It releases the jobs that
// must not be sent, and returns their ids. Errors: errDraining.
func (p *poll) start(ctx context.Context, jobs []*claim.Claim) (map[tree.ID]bool, error) {
	var pending []jobsql.Fence
	var unchecked []*claim.Claim
	for _, c := range jobs {
		switch {
		case !c.MustBegin:
		case claim.IsOnce(c):
			unchecked = append(unchecked, c)
			c.MustBegin = false
		default:
			pending = append(pending, c.Fence)
		}
	}
	admissions, alone := map[jobsql.Fence]claim.Admission{}, jobsql.Fence{}
	for try := 0; len(pending) > 0; try++ {
		if try == maxBeginRetries {
			return nil, storetype.ErrLocked
		}
		got, err := claim.Start(ctx, p.db, p.worker.ID, pending)
		if err != nil {
			return nil, err
		}
		for _, f := range pending {
			admissions[f] = got[f]
			if got[f].Alone {
				alone = f
			}
		}
		if pending = slices.DeleteFunc(pending, func(f jobsql.Fence) bool { return got[f].Verdict != claim.Locked }); len(pending) > 0 {
			_ = backoff.Sleep(ctx, backoff.Delay(minRetryDelay, maxRetryDelay, try)) // Start reports the end of ctx
		}
	}
	released := map[tree.ID]bool{}
	var outcomes []settle.Outcome
	for _, c := range jobs {
		if a := admissions[c.Fence]; c.MustBegin && a.Verdict == claim.Refused || alone.ID != 0 && c.Fence != alone {
			outcome := failure.OutcomeOf(c, settle.Released)
			outcome.Delay = a.Delay
			outcomes, released[c.ID], p.advanced = append(outcomes, outcome), true, true
		}
	}
	err := p.writeAll(ctx, p.worker, outcomes)
	if err == nil && admissions[alone].Verdict == claim.Draining {
		err = errDraining
	}
	if err != nil {
		return nil, err
	}
	unchecked = pgdb.Without(unchecked, func(c *claim.Claim) bool { return released[c.ID] })
	started, err := p.startOnce(ctx, p.worker, unchecked)
	for _, c := range pgdb.Without(unchecked, func(c *claim.Claim) bool { return started[c.Fence] }) {
		released[c.ID] = true
		p.advanced = true
	}
	return released, err
}
