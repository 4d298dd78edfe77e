package worker

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

const (
	// bulkPatience is how long an otherwise idle worker waits for operations that make no progress. They may be waiting for a person,
	// as for a held run, or for a canary that other workers must run.
	bulkPatience = 3 * time.Second
	// bulkTurn is how long a worker steps one operation before it looks for jobs again.
	bulkTurn = time.Second
	// maxOpenBulks is how many operations of a node it steps.
	maxOpenBulks = 100
)

// bulkDriver runs the bulk operations for a worker that exits when it is idle. Its reaper would get to them too late.
type bulkDriver struct {
	activeAt time.Time // when an operation or a job last gave a reason to wait
	done     int64     // the entries that the operations had handled by then
	left     []bulk.ID // those that had not ended at the last call, and are not paused
}

func (d *bulkDriver) renew() { d.activeAt = time.Now() }

// advance steps the operations that are neither paused nor paced, and reports whether one of them is worth waiting for.
func (d *bulkDriver) advance(ctx context.Context, db *pgdb.DB, nodes []int) (bool, error) {
	steps, err := gather(ctx, db, nodes, func(db *pgdb.DB) ([]*bulk.StepResult, error) { return stepOpenBulks(ctx, db) })
	var done int64
	var unfinished bool
	d.left = nil
	for _, s := range steps {
		if !s.State.Ended() && s.State != bulk.StatePaused {
			d.left = append(d.left, s.ID)
			unfinished = unfinished || s.Pace == 0
		}
		if s.Pace == 0 {
			done += s.Done
		}
		if s.Busy && s.Pace == 0 { // another process is in a step, which may be long
			d.renew()
		}
	}
	if done != d.done || d.activeAt.IsZero() {
		d.done = done
		d.renew()
	}
	return unfinished && time.Since(d.activeAt) < bulkPatience, err
}

// stepOpenBulks gives each operation of one node a turn, and returns their last steps.
func stepOpenBulks(ctx context.Context, db *pgdb.DB) (last []*bulk.StepResult, _ error) {
	ids, err := bulk.ListOpen(ctx, db, maxOpenBulks)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		for began := time.Now(); ; {
			step, err := bulk.Step(ctx, db, id)
			if err != nil {
				return nil, err
			}
			if step.Wait > 0 || step.State.Ended() || time.Since(began) > bulkTurn {
				last = append(last, step)
				break
			}
		}
	}
	return last, nil
}
