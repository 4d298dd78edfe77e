package work

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
)

// maxHeartbeatInterval bounds how long a request to stop a job takes to reach its worker.
const maxHeartbeatInterval = 5 * time.Second

// HeartbeatInterval returns how often a worker with this lease sends heartbeats.
func HeartbeatInterval(lease time.Duration) time.Duration {
	return min(lease/3, maxHeartbeatInterval).Truncate(time.Millisecond)
}

// Beat is the content of a heartbeat.
type Beat struct {
	Jobs     []jobsql.Fence // nil: those that the database lists
	Cursor   *string        // nil: unknown, so no claim is abandoned
	Stopping bool
}

// heartbeat renews a worker's lease, and returns the jobs that it must stop. Errors: [remote.ErrGone].
func (s *Service) heartbeat(ctx context.Context, w *remote.Worker, beat Beat) (out view.Heartbeat, err error) {
	stopping := beat.Stopping || w.Stopping // a delayed heartbeat must not undo it
	if alive, err := lease.Heartbeat(ctx, s.db, w.ID, w.CreatedAt, w.Lease, stopping); err != nil || !alive {
		return out, cmp.Or(err, remote.ErrGone)
	}
	if w.Unacked && beat.Cursor != nil {
		if err := s.checkReceived(ctx, w, beat); err != nil && !errors.Is(err, storetype.ErrLocked) { // the next heartbeat tries again
			return out, err
		}
	}
	s.passOnCapacity(ctx, w)
	if !stopping { // its own handlers no longer count
		out.Warnings = s.pacedWarnings(ctx, w)
	}
	jobs := beat.Jobs
	if jobs == nil {
		if jobs, err = s.held(ctx, w); err != nil {
			return out, err
		}
	}
	if len(jobs) == 0 {
		return out, nil
	}
	directives, gone, err := control.Directives(ctx, s.db, w.ID, jobs)
	for _, d := range directives {
		if d.Closing != "" {
			out.Cancel = append(out.Cancel, view.StoppingJob{ID: d.ID, Claim: d.Seq, Reason: cmp.Or(d.Why, d.Closing)})
		}
	}
	for _, f := range gone {
		out.Lost = append(out.Lost, view.ClaimRef{ID: f.ID, Claim: f.Seq})
	}
	return out, err
}

// checkReceived acknowledges the worker's last claim, or releases its jobs if the worker has not received it for a lease.
func (s *Service) checkReceived(ctx context.Context, w *remote.Worker, beat Beat) error {
	if *beat.Cursor == w.Cursor {
		return remote.Ack(ctx, s.db, w)
	}
	last, err := remote.AbandonIfOld(ctx, s.db, w)
	if err != nil {
		return err
	}
	listed := make(map[jobsql.Fence]bool, len(beat.Jobs))
	for _, f := range beat.Jobs {
		listed[f] = true
	}
	switch {
	case !last.Abandoned:
		return nil
	case slices.ContainsFunc(last.Jobs, func(f jobsql.Fence) bool { return listed[f] }): // received, whatever the cursor says
	default:
		if err := s.release(ctx, w, last.Jobs); err != nil {
			return err
		}
	}
	return remote.Ack(ctx, s.db, w)
}

// passOnCapacity lets other queues use the groups and limits that the worker has freed. Claims do so too, but a worker
// that is full or stopping sends none.
func (s *Service) passOnCapacity(ctx context.Context, w *remote.Worker) {
	for _, queue := range w.Queues {
		woken, err := claim.PassOnCapacity(ctx, s.db, queue)
		if err != nil { // the next check catches up
			return
		}
		s.followUp(ctx, woken, nil, nil)
	}
}

// held lists the claims that the database records for a worker.
func (s *Service) held(ctx context.Context, w *remote.Worker) ([]jobsql.Fence, error) {
	claims, err := lease.ListClaims(ctx, s.db, w.ID, s.timeout)
	return pgdb.Column(claims, func(c lease.Claim) jobsql.Fence { return c.Fence }), err
}

// release returns jobs to their queues without using an attempt, if the worker still holds them.
func (s *Service) release(ctx context.Context, w *remote.Worker, fences []jobsql.Fence) error {
	for chunk := range slices.Chunk(fences, MaxBatch) {
		jobs, err := claim.LookUp(ctx, s.db, w.ID, chunk)
		if err != nil {
			return err
		}
		var outcomes []settle.Outcome
		for i := range jobs {
			if jobs[i].ID != 0 {
				outcomes = append(outcomes, failure.OutcomeOf(&jobs[i].Claim, settle.Released))
			}
		}
		if err := s.writeAll(ctx, w, outcomes); err != nil {
			return err
		}
	}
	return nil
}

// unregister releases the jobs that a worker holds, and removes it.
func (s *Service) unregister(ctx context.Context, w *remote.Worker) error {
	if err := remote.Stop(ctx, s.db, w.ID); err != nil {
		return err
	}
	jobs, err := s.held(ctx, w)
	if err == nil {
		err = s.release(ctx, w, jobs)
	}
	if err != nil {
		return err
	}
	s.passOnCapacity(ctx, w)
	s.flushStats(ctx)
	defer s.Wake(w.Queues) // ends its own waiting claim
	return lease.Unregister(ctx, s.db, w.ID)
}
