package schedule

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// backfillState is schedules.backfill. Its methods accept nil, which means that there never was one.
type backfillState struct {
	scheduletype.Backfill
	PacedAt time.Time     `json:"paced_at"`       // the next run does not start before
	Plan    *backfillPlan `json:"plan,omitempty"` // nil once it has finished, and see Cursor
	Runs    startedRuns   `json:"runs,omitzero"`

	// Cursor counts only in an unfinished backfill without a plan, as releases up to 0.4.0 stored it: every tick of the range up to this
	// time has been handled. SQL cannot list the remaining ticks, so [step.planRestOfRange] converts it, and not a migration.
	Cursor time.Time `json:"cursor,omitzero"`
}

// backfillPlan is what a backfill may run. It keeps the settings that its periods follow from, because the schedule's may change.
type backfillPlan struct {
	Cron      string               `json:"cron"`
	Zone      string               `json:"zone,omitempty"`
	Params    []scheduletype.Param `json:"params,omitempty"`    // only the param of the period
	ByPeriod  bool                 `json:"by_period,omitempty"` // it was given periods, or takes the missing ones
	Unchecked bool                 `json:"unchecked,omitempty"` // Remaining is a whole range, with the ticks that the count left out
	Strict    bool                 `json:"strict,omitempty"`    // a period that has a finding at its turn is left out
	Allow     tree.Allow           `json:"allow,omitempty"`
	Reason    string               `json:"reason,omitempty"` // the operator's
	Started   []stretch            `json:"started,omitempty"`
	Remaining []stretch            `json:"remaining"`
}

func (s *locked) newPlan() *backfillPlan {
	plan := &backfillPlan{Cron: s.Cron, Zone: s.Zone}
	if p, ok := params.Period(s.Params); ok {
		plan.Params = []scheduletype.Param{p}
	}
	return plan
}

func (b *backfillState) open() bool { return b != nil && b.FinishedAt.IsZero() }

func (b *backfillState) active() bool { return b.open() && !b.Paused }

func (b *backfillState) setPaused(paused bool) {
	if b.open() {
		b.Paused = paused
	}
}

func (b *backfillState) finish(now time.Time) {
	b.FinishedAt = now
	b.Paused = false
	b.Plan = nil
}

// StartBackfill plans a backfill and, unless it is a dry run or has nothing to run, leaves it to schedulers. It also returns
// the plan with a [*tree.StrictError], or with a [*tree.StopError] if findings leave nothing to run. It has then started nothing.
func (r *Runner) StartBackfill(ctx context.Context, name string, o BackfillOptions, by storetype.By) (scheduletype.Backfill, error) {
	p, err := PlanBackfill(ctx, r.DB, name, o, r.Client.Continue)
	if err != nil {
		return scheduletype.Backfill{}, err
	}
	p.state.Actor = by.Actor
	p.state.Plan.Reason = by.Reason
	if err := p.checkEffects(ctx, r.DB, o); err != nil {
		return scheduletype.Backfill{}, wrap(r.DB, "backfill", name, err)
	}
	if err := gate.StrictPlan(o.Strict, p.state.Findings(), p.LeftOut()); err != nil || o.DryRun {
		return p.Plan(), err
	}
	if err := gate.Stop(p.state.Findings()); err != nil && p.state.Ticks == 0 {
		return p.Plan(), wrap(r.DB, "backfill", name, conflictf("%w", err))
	}
	if err := modify(ctx, r.DB, "backfill", name, func(s *locked) error { return s.beginBackfill(ctx, p.state, by) }); err != nil {
		return scheduletype.Backfill{}, err
	}
	return p.Plan(), nil
}

func (s *locked) checkCanBackfill() error {
	switch {
	case s.removed():
		return s.errRemoved()
	case s.backfill.open():
		return conflictf("a backfill is in progress, with %d of %d ticks done; wait for it or cancel it", s.backfill.Done, s.backfill.Ticks)
	}
	return nil
}

func (s *locked) beginBackfill(ctx context.Context, b *backfillState, by storetype.By) error {
	if err := s.checkCanBackfill(); err != nil {
		return err
	}
	if err := by.Check(); err != nil {
		return err
	}
	b.StartedAt = s.now
	if b.Ticks == 0 {
		b.FinishedAt = s.now
		return pgdb.ErrRollback
	}
	b.PacedAt = s.now
	s.backfill = b
	detail := []any{"from", b.From, "to", b.To, "ticks", b.Ticks, "pace", b.Pace, "rerun", b.Rerun, "periods", b.Periods}
	if b.Missing {
		detail = append(detail, "missing", true)
	}
	if b.Skip != "" {
		detail = append(detail, "skip", SplitList(b.Skip))
	}
	if b.Repeat != "" {
		detail = append(detail, "repeat", SplitList(b.Repeat))
	}
	if len(b.Plan.Allow) > 0 {
		detail = append(detail, "allow", b.Plan.Allow)
	}
	return s.audit(ctx, by, "schedule_backfill", detail...)
}

// CancelBackfill ends the backfill in progress.
func CancelBackfill(ctx context.Context, db *pgdb.DB, name string, by storetype.By) (b scheduletype.Backfill, err error) {
	if err := by.Check(); err != nil {
		return b, err
	}
	err = modify(ctx, db, "cancel the backfill of", name, func(s *locked) error {
		if !s.backfill.open() {
			return conflictf("no backfill is in progress with runs left to start")
		}
		err := s.cancelBackfill(ctx, by)
		b = s.backfill.Backfill
		return err
	})
	return b, err
}

func (s *locked) cancelBackfill(ctx context.Context, by storetype.By) error {
	b := s.backfill
	if b.Plan != nil {
		b.Plan.Remaining = nil
		if t, err := b.Plan.timeline(); err == nil { // a host that lacks the zone can still cancel
			b.namePeriods(t)
		}
	}
	s.withdrew = true
	b.Cancelled = true
	b.finish(s.now)
	return s.audit(ctx, by, "schedule_backfill_cancel", "ticks", b.Ticks, "done", b.Done)
}
