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
	bulkLimit   = 100              // how many at once
	bulkListing = time.Second      // how often it looks for new ones
	bulkLeave   = 10 * time.Second // how long one is left to whoever steps it, or after it failed
	stepLimit   = 5 * time.Minute  // of one step: a database that hangs must not keep the others waiting for ever
)

// bulks carries bulk operations on for as long as there are some, one step at a time, each as soon as its
// pace allows. It has a schedule entry of its own, so it neither holds up a rescue nor waits for one.
func (r *Reaper) bulks(ctx context.Context) error {
	turn := make(chan struct{}, 1) // who steps has put something in
	var carried sync.Map           // the ids of those that have a goroutine
	var all sync.WaitGroup
	defer all.Wait()
	open, over := context.WithCancel(ctx)
	defer over() // or one that was cancelled would be waited for until its pace allows a step, and new ones with it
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

// carry steps one until it ends or rests, or, between two steps, open ends. What another process steps, and
// what fails, is left alone for a while.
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

// runBulks does so on the schedule.
func (r *Reaper) runBulks() {
	switch err := r.bulks(r.ctx); {
	case err == nil:
		r.bulkFailures.Recovered()
	case r.ctx.Err() == nil:
		r.bulkFailures.Failed(err)
	}
}

// rest waits, and reports whether ctx goes on.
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

// stepBulks does one step of each.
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
