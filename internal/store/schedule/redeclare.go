package schedule

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

var errOldTicks = errors.New("the ticks of the old definition cannot start")

// Redeclare replaces the schedules that a running process declares. It stores those that have changed in one transaction, which locks
// them in the order of their names. After an error the process keeps its old declarations. began is as for [Declarations.Begin].
func (r *Runner) Redeclare(ctx context.Context, next []*Prepared, began time.Time) error {
	d := r.Declared
	d.declaring.Lock()
	defer d.declaring.Unlock()
	change := r.newRedeclaration(next)
	if err := change.run(ctx); err != nil {
		return err
	}
	for _, p := range change.changed {
		d.setAccepted(p.Name(), true)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Schedules = next
	names := pgdb.Column(next, (*Prepared).Name)
	maps.DeleteFunc(d.accepted, func(name string, _ bool) bool { return !slices.Contains(names, name) })
	for _, p := range next {
		if p.def.RunOnStart && change.previous[p.Name()] == "" {
			d.starts[p.Name()] = &pendingStart{began: began}
		}
	}
	return nil
}

// CheckRedeclare returns the error that [Runner.Redeclare] would, and changes nothing.
func (r *Runner) CheckRedeclare(ctx context.Context, next []*Prepared) error {
	change := r.newRedeclaration(next)
	change.dryRun = true
	return change.run(ctx)
}

func (r *Runner) newRedeclaration(next []*Prepared) *redeclaration {
	d := r.Declared
	d.mu.Lock()
	defer d.mu.Unlock()
	change := &redeclaration{Runner: r, previous: map[string]string{}, by: storetype.By{Actor: d.Owner, Reason: "declared in code"}}
	for _, p := range d.Schedules {
		change.previous[p.Name()] = p.version
	}
	change.changed = slices.DeleteFunc(slices.Clone(next), func(p *Prepared) bool { return change.previous[p.Name()] == p.version })
	slices.SortFunc(change.changed, func(a, b *Prepared) int { return strings.Compare(a.Name(), b.Name()) })
	return change
}

// redeclaration is one call of [Runner.Redeclare].
type redeclaration struct {
	*Runner
	dryRun   bool
	by       storetype.By
	previous map[string]string // the versions that the process has declared so far, by name
	changed  []*Prepared
	failing  []string // the schedules whose old definition starts no run, which the new one may be meant to fix
	steps    []*step  // of the latest try
}

func (c *redeclaration) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout+time.Duration(len(c.changed))*time.Second)
	defer cancel()
	for {
		err := pgdb.Pipeline(ctx, c.DB, txOptions(), func(tx pgdb.Tx) error {
			if err := c.store(ctx, tx); err != nil || !c.dryRun {
				return err
			}
			return pgdb.ErrRollback
		})
		switch {
		case errors.Is(err, ErrExists), errors.Is(err, errOldTicks):
			continue
		case errors.Is(err, pgdb.ErrRollback):
			return nil
		case err != nil:
			return err
		}
		for _, s := range c.steps {
			_ = s.afterCommit(ctx) // the schedule's next step repeats it
		}
		return nil
	}
}

func (c *redeclaration) store(ctx context.Context, tx pgdb.Tx) error {
	c.steps = nil
	for _, p := range c.changed { // all schedules are locked before any job is
		s, err := lock(ctx, c.DB, tx, lockSQL, p.Name())
		if errors.Is(err, ErrNotFound) {
			s, err = insert(ctx, c.DB, tx, p, c.by.Actor, c.by)
		}
		if err != nil {
			return wrap(c.DB, "declare", p.Name(), err)
		}
		c.steps = append(c.steps, c.newStep(s))
	}
	var errs []error
	for i, p := range c.changed {
		err := c.storeOne(ctx, c.steps[i], p)
		errs = append(errs, wrap(c.DB, "declare", p.Name(), err))
		if err != nil && !errors.Is(err, ErrConflict) { // the transaction may be aborted
			break
		}
	}
	return errors.Join(errs...)
}

func (c *redeclaration) storeOne(ctx context.Context, s *step, p *Prepared) error {
	if !c.dryRun && c.mayRun(s.row) && !sameTicks(p.def, s.Definition) && !slices.Contains(c.failing, s.Name) {
		switch err := s.finishTicks(ctx); {
		case pgdb.IsConnectionError(err), pgdb.IsLockTimeout(err):
			return err
		case err != nil:
			c.failing = append(c.failing, s.Name)
			return errOldTicks
		}
	}
	// A process that goes from the version in effect to an earlier one is rolling back, so that one counts as new. A process that had
	// another version may only be late in a deployment.
	if previous, had := c.previous[s.Name]; s.Owner == c.by.Actor && (!had || previous == s.version) {
		s.versions = slices.DeleteFunc(s.versions, func(version string) bool { return version == p.version })
	}
	if err := s.declare(ctx, p, c.by, s.Owner != c.by.Actor); err != nil {
		return err
	}
	s.plan()
	return s.save(ctx)
}

// finishTicks handles the ticks up to now, including those that wait for their jitter, because a change of the timing skips them.
func (s *step) finishTicks(ctx context.Context) error {
	if s.timing == nil {
		return nil
	}
	for _, part := range []func(context.Context) error{s.observe, s.startWaiting, s.startTicks} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	s.ticksBlocked = false // it describes the old timing
	for !s.paused() {
		tick := s.timing.next(s.cursor)
		if tick.IsZero() || tick.After(s.now) || s.timing.isDue(tick, s.now) || s.covered.contains(tick) {
			break
		}
		if err := s.offer(ctx, newRun(tick, CauseTick, s.Overlap)); err != nil {
			return err
		}
		s.cursor = tick
	}
	return nil
}
