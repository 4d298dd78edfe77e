package schedule

import (
	"context"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// queuedPeriod is the period of a tick that was queued under an earlier expression or zone. In another zone the tick may fall on
// another day, so it would repeat that day and lose its own. A trigger has one too; for any other run it is zero.
type queuedPeriod struct {
	value    string
	position int
}

// keepQueuedPeriods lets the queued ticks keep their periods when the definition changes. If the param itself changes, they follow it.
func (s *locked) keepQueuedPeriods(old *timing) {
	if old == nil {
		return
	}
	was, _ := params.Period(old.def.Params)
	is, hasParam := params.Period(s.Params)
	ticksChanged := !sameTicks(old.def, s.Definition)
	before := period.NewCalendar(old.cron, old.def.Params)
	for _, r := range s.runs {
		switch {
		case r.State != RunQueued || r.Cause != CauseTick:
		case was.Date != is.Date || was.Time != is.Time:
			r.queuedFor = queuedPeriod{}
			r.changed = true
		case hasParam && ticksChanged && r.queuedFor.value == "":
			p := before.Of(r.ScheduledAt)
			r.queuedFor = queuedPeriod{p.Value, p.Position}
			r.changed = true
		}
	}
}

// noteRequestedPeriod stores the period of a trigger, which is pending from now on. The database could not tell it from the params,
// since they may be encrypted.
func (s *locked) noteRequestedPeriod(ctx context.Context, r *run) error {
	p, err := s.periodOf(ctx, r)
	if p.Kind != "" && p.Kind != period.ByTick {
		r.queuedFor = queuedPeriod{p.Value, p.Position}
	}
	return err
}

// useQueuedPeriod gives a tick that starts the period that it has kept, if that is of the schedule's kind.
func (s *locked) useQueuedPeriod(r *run) {
	if r.Cause != CauseTick {
		return
	}
	kind := period.KindOf(s.Params)
	if p := period.Named(kind, r.queuedFor.value); !p.Start.IsZero() && kind != period.ByTick {
		p.Position = r.queuedFor.position
		r.period = &p
	}
}
