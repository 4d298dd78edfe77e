package reaper

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
)

// Bounds of a pass over bulk operations.
const (
	bulkLimit   = 100              // operations executed at once
	bulkListing = time.Second      // interval between checks for new operations
	bulkLeave   = 10 * time.Second // delay after a failed step, or if another process is executing the operation
	stepLimit   = 5 * time.Minute  // timeout of one step, so that a hung step does not block other operations
)

// bulks executes bulk operations until none are left, one step at a time, each as soon as its pace allows. It has its
// own schedule entry, so it neither delays a rescue nor waits for one.
func (r *Reaper) bulks(ctx context.Context) error {
	turn := make(chan struct{}, 1) // semaphore held during a step
	var carried sync.Map           // ids of the operations that have a goroutine
	var all sync.WaitGroup
	defer all.Wait()
	open, over := context.WithCancel(ctx)
	defer over() // otherwise a cancelled operation would sleep until its next step and delay new ones
	for {
		listing, cancel := context.WithTimeout(ctx, passLimit)
		ids, err := r.store.OpenBulks(listing, bulkLimit)
		cancel()
		if err != nil || len(ids) == 0 {
			return err
		}
		for _, id := range ids {
			if _, there := carried.LoadOrStore(id, true); !there {
				all.Go(func() {
					defer carried.Delete(id)
					r.carry(ctx, open, turn, id)
				})
			}
		}
		if !rest(ctx, bulkListing) {
			return nil
		}
	}
}

// carry executes one operation until it ends or is paused, or until open ends between two steps. It waits for bulkLeave
// if a step fails or another process is executing the operation.
func (r *Reaper) carry(ctx, open context.Context, turn chan struct{}, id store.BulkID) {
	for {
		select {
		case turn <- struct{}{}:
		case <-ctx.Done():
			return
		}
		got, err := r.stepBulk(ctx, id)
		<-turn
		wait := bulkLeave
		switch {
		case err != nil && ctx.Err() == nil:
			r.stepFailures.Failed(err, "bulk", id)
		case err != nil:
			return
		default:
			r.stepFailures.Recovered()
			if got.State.Ended() || got.State == store.BulkPaused {
				return
			}
			if !got.Busy {
				wait = got.Wait
			}
		}
		if !rest(open, wait) {
			return
		}
	}
}

// runBulks is the scheduled job that calls bulks.
func (r *Reaper) runBulks() {
	switch err := r.bulks(r.ctx); {
	case err == nil:
		r.bulkFailures.Recovered()
	case r.ctx.Err() == nil:
		r.bulkFailures.Failed(err)
	}
}

// rest waits for d and returns false if ctx ends first.
func rest(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// stepBulks advances each open bulk operation by one step.
func (r *Reaper) stepBulks(ctx context.Context) error {
	ids, err := r.store.OpenBulks(ctx, bulkLimit)
	for _, id := range ids {
		if _, failed := r.stepBulk(ctx, id); failed != nil {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func (r *Reaper) stepBulk(ctx context.Context, id store.BulkID) (*store.BulkStep, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	got, err := r.store.StepBulk(ctx, id)
	if err == nil && got.Over {
		level := slog.LevelInfo
		if got.State == store.BulkStopped {
			level = slog.LevelWarn
		}
		r.config.Logger.Log(ctx, level, "coppice: a bulk operation on dead letters ended", "bulk", id, "state", got.State, "why", got.Why,
			"jobs", got.Jobs, "refused", got.Refused, "failed", got.Failed)
	}
	return got, err
}
