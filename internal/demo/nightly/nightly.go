// Package nightly gives the demo's shop six pipelines that need each other, with some past nights:
//
//	orders ──┬──▶ revenue ──┬──▶ payouts
//	rates ───┘              └──▶ dashboard ◀── visits (hourly)
//
// Two things have gone wrong. On one night rates failed, so three pipelines are late, and a retry repairs that. On an earlier one, orders
// read an export that was cut short. That run is green, and only its row count shows it. Its repair is a backfill with all that is
// downstream, which does not repeat the once-only bank transfer.
package nightly

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/store"
)

// Queue has all jobs of the pipelines.
const Queue = "nightly"

const day = 24 * time.Hour

// Pipelines is the schedules, and the data that their steps read and write. Its methods are safe for concurrent use.
type Pipelines struct {
	FailedDay, WrongDay string

	client    *engine.Client
	scheduler *schedule.Scheduler
	schema    string      // quoted
	isPast    atomic.Bool // the faults are still there

	mu        sync.Mutex
	orders    map[string]int // by day, as loaded
	revenue   map[string]int
	transfers map[string]int // how often each day was paid
}

// Create adds the schedules to a schema that has no others, and runs some past nights, at least four. When it returns, the faults are gone
// and its worker has stopped.
func Create(ctx context.Context, client *engine.Client, schema string, nights int) (*Pipelines, error) {
	now, err := deadletter.Now(ctx, pgdb.Of(client.Store()))
	if err != nil {
		return nil, err
	}
	lastTick := now.UTC().Add(-tickHour * time.Hour).Truncate(day).Add(tickHour * time.Hour)
	p := &Pipelines{
		FailedDay: dayOf(lastTick.Add(-day)), WrongDay: dayOf(lastTick.Add(-3 * day)),
		client: client, scheduler: schedule.ForStore(client.Store(), nil), schema: pgx.Identifier{schema}.Sanitize(),
		orders: map[string]int{}, revenue: map[string]int{}, transfers: map[string]int{},
	}
	if err := p.create(ctx, lastTick.AddDate(0, 0, 1-nights), nights); err != nil {
		return nil, fmt.Errorf("run the past nights: %w", err)
	}
	return p, nil
}

func (p *Pipelines) create(ctx context.Context, firstTick time.Time, nights int) (err error) {
	by := store.By{Actor: "shop"}
	for _, definition := range definitions(firstTick) {
		if _, err := p.scheduler.Create(ctx, definition, by); err != nil {
			return err
		}
	}
	if _, err := p.client.Store().KeepLogs(ctx, Queue, store.LogsAll, by); err != nil {
		return err
	}
	worker, err := p.newWorker()
	if err != nil {
		return err
	}
	if err := worker.Start(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, worker.Stop(context.WithoutCancel(ctx))) }()
	p.isPast.Store(true)
	defer p.isPast.Store(false)
	for ago := nights + 2; ago >= 0; ago-- { // the first steps only put the clock before all ticks
		if err := p.runUntil(ctx, ago); err != nil {
			return err
		}
	}
	return nil
}

// runUntil sets the clocks of the schedules to some days ago, and waits until all that can run by then has run.
func (p *Pipelines) runUntil(ctx context.Context, daysAgo int) error {
	pool := p.client.Store().Pool()
	_, err := pool.Exec(ctx, `UPDATE `+p.schema+`.schedules SET due_at = now(), clock_offset_us = -86400000000 * $1::integer,
		cursor_at = least(cursor_at, now() - $1::integer * interval '24 hours')`, daysAgo)
	for busy := true; busy && err == nil; {
		if _, err = p.scheduler.RunDue(ctx); err == nil {
			err = pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM `+p.schema+`.jobs WHERE queue = $1 AND state <> 'waiting')
				OR EXISTS (SELECT FROM `+p.schema+`.need_checks WHERE due_at < now() + interval '1 second')
				OR EXISTS (SELECT FROM `+p.schema+`.schedules WHERE due_at < now() + interval '100 milliseconds')`, Queue).Scan(&busy)
		}
		if busy && err == nil {
			err = backoff.Sleep(ctx, 10*time.Millisecond)
		}
	}
	return err
}

// Run runs a worker and a scheduler until ctx ends.
func (p *Pipelines) Run(ctx context.Context) error {
	worker, err := p.newWorker()
	if err != nil {
		return err
	}
	parts, ctx := errgroup.WithContext(ctx)
	parts.Go(func() error { return worker.Run(ctx) })
	parts.Go(func() error { return p.scheduler.Run(ctx) })
	return parts.Wait()
}

// IsRight reports whether the revenue of a day is that of all its orders, and the day has been paid exactly once.
func (p *Pipelines) IsRight(day string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.revenue[day] == eurosPerOrder*ordersOf(day) && p.transfers[day] == 1
}
