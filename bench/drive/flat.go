package drive

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// flat measures how fast no-op jobs are drained.
func flat(ctx context.Context, r *run) (*wire.Figures, error) {
	if f, ok := r.system.(Filler); ok && r.task.History+r.task.Dead+r.task.Parked > 0 {
		if err := f.Fill(ctx); err != nil {
			return nil, err
		}
		// Otherwise the rows are written back during the drain, whose commits wait for the same disk.
		if _, err := r.pool.Exec(ctx, "CHECKPOINT"); err != nil {
			return nil, fmt.Errorf("checkpoint: %w", err)
		}
	}
	inserted, err := r.insert(ctx, 0)
	if err != nil {
		return nil, err
	}
	figures, err := r.drain(ctx, r.task.Jobs, inserted)
	if err != nil || r.task.Pairs == 0 {
		return figures, err
	}
	if figures.Values[wire.Paired], err = r.paired(ctx); err != nil {
		return nil, fmt.Errorf("paired drains: %w", err)
	}
	return figures, nil
}

// drain times a worker from the end of its start-up until the given number of jobs have finished.
func (r *run) drain(ctx context.Context, jobs int, inserted float64) (*wire.Figures, error) {
	if _, external := r.system.(ExternalWorker); external || r.task.Processes > 0 {
		return r.drainInProcesses(ctx, jobs)
	}
	if err := r.updateStatistics(ctx); err != nil {
		return nil, err
	}
	if err := r.mark(ctx, wire.Begin); err != nil {
		return nil, err
	}
	var took float64
	err := r.withWorker(ctx, r.handler(), func() (err error) {
		if took, err = r.timeDrained(ctx, jobs, r.ledger.startClock()); err != nil {
			return err
		}
		return r.mark(ctx, wire.End)
	})
	if err != nil {
		return nil, err
	}
	values := map[string]float64{
		wire.Rate: float64(jobs) / took, wire.InsertRate: inserted, wire.Repeats: float64(r.ledger.repeats.Load()),
	}
	if r.task.Sleep > 0 { // by the handlers' real duration, since a sleep takes longer than it was asked to
		values[wire.Share] = time.Duration(r.ledger.slept.Load()).Seconds() / took / float64(r.task.Slots)
	}
	if r.task.Groups > 0 {
		values[wire.Gap] = 1_000 * took * float64(r.task.Groups) / float64(jobs)
	}
	return &wire.Figures{Jobs: jobs, Seconds: took, Values: values}, nil
}
