package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Client is what a [Runner] needs of the engine.
type Client interface {
	// Insert inserts a node in tx. If a live job holds a dedup key of the node, it returns that job and true.
	Insert(ctx context.Context, tx pgdb.Tx, node *tree.Node) (id tree.ID, duplicate bool, err error)
	// Continue finishes a cancelled run in tx. Package rerun does that, and imports this package.
	Continue(ctx context.Context, tx pgdb.Tx, c Continuation) (Continued, error)
	// Cancel cancels a tree.
	Cancel(ctx context.Context, root tree.ID, by storetype.By) error
	// Wake notifies the workers of queues.
	Wake(queues ...string)
}

// Runner starts the runs of the schedules that are managed at run time, and of those that its process declares.
type Runner struct {
	DB       *pgdb.DB
	Client   Client
	Declared *Declarations
	Due      chan struct{} // gets a value, if it has room, when a release has made a schedule due
}

// Pending is a schedule that has work, or soon will.
type Pending struct {
	Name     string        // empty: the work is that of [Runner.ReleaseNeeds]
	In       time.Duration // until it is due; zero: it is
	Watching bool          // it waits for a run to end, and may have work before it is due
}

// pendingSQL uses schedules_due, without locks.
var pendingSQL = `SELECT name, ` + pgdb.Nanos("due_at - now()") + `, watching FROM (
		SELECT name, due_at, watching FROM {s}.schedules WHERE owner IS NULL OR name = ANY ($2::text[])
		UNION ALL (SELECT '', ` + needs.DueAt + `, false OFFSET 0)) work
	WHERE due_at <= now() + $1::bigint * interval '1 microsecond' ORDER BY due_at`

// Pending lists the schedules that are due within a time or wait for a run, the earliest first.
func (r *Runner) Pending(ctx context.Context, within time.Duration) ([]Pending, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var pending []Pending
	err := r.DB.Lookup(ctx, pgdb.ShortPoolWait, pgdb.Step{
		SQL: r.DB.SQL(pendingSQL), Args: []any{max(within, maxWatch).Microseconds(), r.Declared.names()},
		Rows: pgdb.ScanRows(&pending, pgx.RowToStructByPos[Pending]),
	})
	if err != nil {
		return nil, fmt.Errorf("list due schedules: %w", r.DB.ExplainMissing(err))
	}
	for i, name := range r.Declared.PendingStarts() {
		pending = slices.DeleteFunc(pending, func(p Pending) bool { return p.Name == name })
		pending = slices.Insert(pending, i, Pending{Name: name})
	}
	return pending, nil
}

const (
	// stepTimeout bounds the time for which one schedule can hold up the others.
	stepTimeout = 15 * time.Second
	// A step starts no more runs after stepBudget, or maxStarts of them.
	stepBudget = time.Second
	maxStarts  = 50
)

// tryLockSQL is lockSQL for a schedule that is due and that no other process has locked.
const tryLockSQL = `SELECT ` + lockColumns + ` FROM {s}.schedules WHERE name = $1::text AND due_at <= now() FOR UPDATE SKIP LOCKED`

// Result is what a step did.
type Result struct {
	Handled bool               // the schedule was locked and saved
	Started []scheduletype.Run // oldest first
	Missed  int64              // ticks that were dropped
	Paused  string             // the note, if a failure paused the schedule
	Stalled []scheduletype.Run // runs that have newly stalled, and so hold up later ticks

	HasNeeds bool // the runs that it started have steps with needs
}

// step is one transaction that may start runs.
type step struct {
	*locked
	client  Client
	budget  <-chan time.Time // fires after stepBudget, and is then nil
	started []*run
	stalled []*run
	note    string // if a failure paused the schedule

	queuesTicks  bool      // a tick waits for the successor of a draining worker
	superseded   bool      // a run that it started replaces an earlier tree
	processStart time.Time // zero unless the step handles RunOnStart
}

// Step does a schedule's pending work in one transaction: it records how runs ended, and starts or skips the ticks that
// are due. Unless force is set or RunOnStart is pending, it does nothing if the schedule is not due or another process has it.
// A failure is also stored in the schedule, and leaves its ticks pending.
func (r *Runner) Step(ctx context.Context, name string, force bool) (result Result, err error) {
	// Measure the age before the database reads its clock, or a run from just before the start could seem to follow it.
	start, age := r.Declared.pendingStartOf(name)
	text := tryLockSQL
	if force || start != nil {
		text = lockSQL
	}
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var s *step
	err = pgdb.Pipeline(limited, r.DB, txOptions(), func(tx pgdb.Tx) error {
		s = nil
		l, err := lock(limited, r.DB, tx, text, name)
		if errors.Is(err, ErrNotFound) || err == nil && !r.mayRun(l.row) {
			return pgdb.ErrRollback
		} else if err != nil {
			return err
		}
		s, result.Missed = r.newStep(l), -l.TicksMissed
		s.takeStart(r.Declared, start, age)
		return s.run(limited)
	})
	if err == nil {
		if !s.processStart.IsZero() {
			r.Declared.finishStart(name)
		}
		result = Result{Handled: true, Missed: result.Missed + s.TicksMissed, Paused: s.note, HasNeeds: s.hasNeeds && len(s.started) > 0}
		result.Started = pgdb.Column(s.started, (*run).public)
		if !s.paused() && !s.ContinueOnFailure && s.Overlap != OverlapCancel && s.Overlap != OverlapAllow {
			result.Stalled = pgdb.Column(s.stalled, (*run).public)
		}
		err = s.afterCommit(limited)
	} else {
		result = Result{}
	}
	if err = wrap(r.DB, "run", name, err); err != nil && ctx.Err() == nil && !pgdb.IsConnectionError(err) {
		recordError(ctx, r.DB, name, errors.Unwrap(err))
	}
	return result, err
}

func (r *Runner) mayRun(s *row) bool { return s.Owner == "" || !s.removed() && r.Declared.has(s.Name) }

func (r *Runner) newStep(s *locked) *step {
	return &step{locked: s, client: r.Client, budget: time.After(stepBudget)}
}

func (s *step) run(ctx context.Context) error {
	if s.timing == nil {
		return s.timingErr
	}
	missed := s.TicksMissed
	for _, part := range []func(context.Context) error{
		s.observe, s.checkServed, s.matchEncryptedRuns, s.startWaiting, s.startTicks, s.runOnStart, s.startBackfill,
	} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	if s.TicksMissed == missed { // otherwise the error may explain the loss
		s.Error, s.ErrorAt = "", time.Time{}
	}
	if s.plan(); !s.dueAt.IsZero() {
		s.dueAt = latest(s.dueAt, s.clock) // a schedule whose backlog is being worked off is not overdue
	}
	return s.save(ctx)
}

// observe records what became of the runs, and pauses the schedule if one has newly failed and it asks for that.
func (s *step) observe(ctx context.Context) error {
	var failed *run
	for _, r := range s.runs {
		if r.current == r.State {
			continue
		}
		if hasFailed(r.current) && !hasFailed(r.State) {
			failed = r
		}
		if r.current == RunStalled {
			s.stalled = append(s.stalled, r)
		}
		r.setState(r.current)
	}
	if err := s.markGivingWay(ctx); err != nil {
		return err
	}
	if failed == nil || !s.PauseOnFailure {
		return nil
	}
	if s.paused() { // keep the note
		s.backfill.setPaused(true)
		return nil
	}
	s.note = fmt.Sprintf("the run of %s failed: job %d is %s", failed.ScheduledAt.Format(time.RFC3339), failed.JobID, failed.State)
	return s.pause(ctx, storetype.By{Actor: systemActor, Reason: s.note})
}

// afterCommit wakes workers, cancels the runs that a queued one replaces, and releases the next retried run. If the
// process dies first, the next step does that.
func (s *step) afterCommit(ctx context.Context) error {
	if len(s.started) > 0 {
		s.client.Wake(s.Queues...)
	}
	if queued := s.queuedAhead(); queued != nil && queued.overlap == OverlapCancel {
		if err := s.cancelFor(ctx, queued); err != nil {
			return err
		}
	}
	if s.superseded && s.ContinueOnFailure { // reapers do this too
		if err := CancelSupersededRuns(ctx, s.db); err != nil {
			return err
		}
	}
	if s.retriesWait() {
		return releaseNextRun(ctx, s.db, s.Name)
	}
	return nil
}

// cancelFor cancels the runs that a queued one replaces. An undo job is left to finish, or its work would stay half undone.
func (s *step) cancelFor(ctx context.Context, queued *run) error {
	by := storetype.By{
		Actor:  systemActor,
		Reason: fmt.Sprintf("replaced by the run of schedule %s at %s", s.Name, queued.ScheduledAt.Format(time.RFC3339)),
	}
	for _, r := range s.obstacles(queued) {
		if r.closing || r.undoing || r.Cause == CauseBackfill && queued.Cause == CauseTick {
			continue
		}
		err := s.client.Cancel(ctx, r.JobID, by)
		if _, ended := errors.AsType[*storetype.NotLiveError](err); err != nil && !ended {
			return err
		}
	}
	return nil
}

// recordErrorSQL updates one row by schedules_pkey, unless it is locked.
const recordErrorSQL = `UPDATE {s}.schedules SET error = $2::text, error_at = now()
	WHERE name = (SELECT name FROM {s}.schedules WHERE name = $1::text FOR UPDATE SKIP LOCKED)`

// recordError shows a failure in the schedule's status, if it can. The caller reports it too.
func recordError(ctx context.Context, db *pgdb.DB, name string, failure error) {
	text := tree.CleanText(failure.Error(), tree.MaxErrorBytes)
	o := pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait, Timeout: 5 * time.Second}
	_ = db.Batch(ctx, o, pgdb.Step{SQL: db.SQL(recordErrorSQL), Args: []any{name, text}})
}

// SkipTime moves the clock of every schedule forward, for tests. Later ticks have scheduled times that are ahead of the
// database's clock. It locks all schedules, by name.
func SkipTime(ctx context.Context, db *pgdb.DB, d time.Duration) error {
	return db.Batch(ctx, pgdb.AdHoc(), pgdb.Step{Args: []any{pgdb.MicrosUp(d)}, SQL: db.SQL(`UPDATE {s}.schedules
		SET clock_offset_us = clock_offset_us + $1::bigint, due_at = due_at - $1::bigint * interval '1 microsecond'
		WHERE name IN (SELECT name FROM {s}.schedules ORDER BY name FOR UPDATE)`)})
}
