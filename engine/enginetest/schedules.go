package enginetest

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
)

// scheduleOwner is the owner of the schedules that an Env declares.
const scheduleOwner = "enginetest"

// Scheduler returns the scheduler of [Config.Schedules], to trigger, inspect or create schedules. Do not run it: the Env
// handles ticks as time passes.
func (e *Env) Scheduler() *schedule.Scheduler { return e.scheduler }

// setClocksSQL sets the clocks of the Env's schedules, and has their next ticks computed again. It scans and locks schedules.
const setClocksSQL = `UPDATE {s}.schedules SET cursor_at = $1::timestamptz, covered = '{}', due_at = now(),
	clock_offset_us = extract(epoch FROM $1::timestamptz - now()) * 1000000 WHERE owner = '` + scheduleOwner + `'`

// declareSchedules creates the scheduler, stores the configured schedules, and triggers those with RunOnStart.
func (e *Env) declareSchedules() (err error) {
	e.scheduler, err = schedule.New(e.client, schedule.Config{
		Schedules: e.config.Schedules, Owner: scheduleOwner, Logger: e.config.Client.Logger,
	})
	if err != nil || len(e.config.Schedules) == 0 {
		return err
	}
	ctx, cancel := operation()
	defer cancel()
	// Scheduler.RunDue would also start a tick that is due by the real clock.
	startup := bridge.OfScheduler(e.scheduler)
	if err := startup.Declare(ctx); err != nil {
		return err
	}
	if !e.config.SchedulesFrom.IsZero() {
		if err := e.db.ExecTx(ctx, e.db.Autocommit(), setClocksSQL, e.config.SchedulesFrom); err != nil {
			return err
		}
	}
	return startup.RunOnStart(ctx)
}

// pendingSchedule is a schedule that will have work.
type pendingSchedule struct {
	Name     string
	DueAt    time.Time
	Watching bool // DueAt may only be the next check for the end of a run
	Offset   time.Duration
}

// pendingSchedulesSQL scans schedules, without locks. The row without a name stands for the steps with needs.
const pendingSchedulesSQL = `SELECT name, due_at, watching, clock_offset_us * 1000 FROM {s}.schedules
	WHERE due_at IS NOT NULL AND coalesce(owner, $1::text) = $1::text
	UNION ALL SELECT '', due_at, false, 0 FROM (SELECT ` + needs.DueAt + `) AS n(due_at) WHERE due_at IS NOT NULL`

func (e *Env) pendingSchedules(ctx context.Context) ([]pendingSchedule, error) {
	pending, err := pgdb.QueryAll(ctx, e.db, pgdb.AdHoc(), pgx.RowToStructByPos[pendingSchedule], pendingSchedulesSQL, scheduleOwner)
	if err != nil {
		return nil, fmt.Errorf("read the schedules: %w", err)
	}
	return pending, nil
}

// runSchedules handles the schedules that are due at the time of the snapshot. It reports whether there were any, and when
// the next has work. Schedules that wait for a run are handled once no job is due.
func (e *Env) runSchedules(ctx context.Context, s *snapshot) (ran bool, next time.Time, err error) {
	pending, err := e.pendingSchedules(ctx)
	for _, p := range pending {
		ran = ran || !p.DueAt.After(s.now) || p.Watching && len(s.due) == 0
	}
	if ran {
		if _, err = e.scheduler.RunDue(ctx); err == nil {
			pending, err = e.pendingSchedules(ctx)
		}
	}
	if err != nil {
		return false, next, err
	}
	for _, p := range pending {
		at := p.DueAt
		if p.Watching { // no run ends while time is skipped, so only a tick matters
			stored, err := e.scheduler.Get(ctx, p.Name)
			if err != nil {
				return false, next, err
			}
			if len(stored.Next) == 0 || stored.Next[0].Add(stored.Jitter-p.Offset).Before(s.now) { // the tick waits for the run too
				continue
			}
			if tick := stored.Next[0].Add(-p.Offset); tick.After(at) {
				at = tick
			}
		}
		next = earliest(next, at)
	}
	return ran, next, nil
}
