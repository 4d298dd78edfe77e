package schedule

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// A run that only waits for needs gives up its turn, so that other periods can run. It is still in progress for its own period. Otherwise
// each trigger of a late report would add a run, and all of them would send their mail once the need is met.
//
// A trigger that is queued behind such a run holds back nothing else, because the run may be waiting for a tick or a backfill of its own
// schedule.

// idleRunsSQL lists the idle runs of the schedule $1. They include inserts, which schedule_runs lacks. It uses waiting_runs_schedule,
// jobs_tree and the primary keys, without locks.
var idleRunsSQL = `SELECT r.root_id, r.cause, r.tick, coalesce(r.kind, ''), r.starts_at, coalesce(r.position, 0), coalesce(r.value, r.named_value, ''),
		(SELECT closing IS NOT NULL FROM {s}.jobs WHERE id = r.root_id) IS TRUE
	FROM {s}.waiting_runs w CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = w.root_id AND state = 'running' OFFSET 0) r
	WHERE w.schedule = $1::text AND ` + IsIdle("r.root_id") + ` ORDER BY r.root_id + 0`

// readIdleRuns sets s.idleRuns, once.
func (s *locked) readIdleRuns(ctx context.Context) error {
	mayHaveAny := s.hasNeeds || slices.ContainsFunc(s.runs, func(r *run) bool { return r.idle })
	if s.hasReadIdleRuns || !mayHaveAny {
		return nil
	}
	s.hasReadIdleRuns = true
	return pgdb.QueryTx(ctx, s.tx, s.db.SQL(idleRunsSQL), []any{s.Name}, pgdb.EachRow(func(from pgdb.RowScanner) error {
		p := new(period.Period)
		r := &run{current: RunRunning, period: p}
		s.idleRuns = append(s.idleRuns, r)
		return from.Scan(&r.JobID, &r.Cause, utc(&r.ScheduledAt), &p.Kind, utc(&p.Start), &p.Position, &p.Value, &r.closing)
	}))
}

// countsIdleRuns reports whether the overlap policy of r applies to the idle runs of its period. A regular tick is skipped for such a run,
// but never waits for it.
func (r *run) countsIdleRuns() bool {
	if r.Cause == CauseTick {
		return r.overlap == OverlapSkip
	}
	return r.overlap != OverlapAllow
}

// findIdlePeers sets r.idlePeers.
func (s *step) findIdlePeers(ctx context.Context, r *run) error {
	r.idlePeers = nil
	if !r.countsIdleRuns() || s.timing == nil {
		return nil
	}
	if err := s.readIdleRuns(ctx); err != nil || len(s.idleRuns) == 0 {
		return err
	}
	p, err := s.periodOf(ctx, r)
	if err != nil {
		return err
	}
	for _, other := range s.idleRuns {
		repeats, err := s.repeatsIdleRun(ctx, r, p, other)
		if err != nil {
			return err
		}
		if repeats {
			r.idlePeers = append(r.idlePeers, other)
		}
	}
	return nil
}

// repeatsIdleRun reports whether r, whose period is p, would do the work of an idle run.
func (s *step) repeatsIdleRun(ctx context.Context, r *run, p period.Period, idle *run) (bool, error) {
	samePeriod := p.Kind != "" && compareKeys(p.Key, idle.period.Key) == 0
	switch {
	case s.calendar().Kind() == period.ByTick: // a trigger then belongs with the latest tick
		if r.Cause == CauseTick || !s.timing.cron.Next(idle.ScheduledAt).After(r.ScheduledAt) {
			return false, nil
		}
	case r.Cause == CauseTick: // second_tick.go decides between two ticks, and a run that came too early does not make up for one
		byHand := idle.Cause != CauseTick && idle.Cause != CauseBackfill
		return samePeriod && byHand && !s.isTooEarly(idle.ScheduledAt, p.Key), nil
	case p.Kind != "", p.Value != idle.period.Value:
		return samePeriod, nil
	}
	// No period relates the two, so their params must. region=us is no repeat of region=eu.
	if len(s.Params) == 0 {
		return true, nil
	}
	root, err := s.documentOf(ctx, r)
	if errors.Is(err, errParamsUnfit) || errors.Is(err, payload.ErrDecrypt) { // starting the run reports these
		return false, nil
	} else if err != nil {
		return false, err
	}
	return s.hasArgsOf(ctx, root, idle.JobID)
}

// yieldsToIdlePeer reports whether r cannot start before an idle run has ended by itself.
func (r *run) yieldsToIdlePeer() bool { return len(r.idlePeers) > 0 && r.overlap != OverlapCancel }

func (r *run) isQueuedBehindIdlePeer() bool { return r.State == RunQueued && r.yieldsToIdlePeer() }

// yieldToIdlePeer skips or queues such a run. It is queued in order, which leaves the one place of OverlapQueue to the ticks.
func (s *step) yieldToIdlePeer(r *run) {
	peer := r.idlePeers[0].JobID
	hasRoom := r.State == RunQueued || !s.backlogIsFull()
	if r.overlap == OverlapQueue && hasRoom {
		hasRoom = !slices.ContainsFunc(s.runs, func(other *run) bool {
			return other != r && other.isQueuedBehindIdlePeer() && other.idlePeers[0].JobID == peer
		})
	}
	switch {
	case r.overlap == OverlapSkip || !hasRoom:
		s.skip(r, SkipOverlap, peer)
	case !r.waitsInOrder():
		r.overlap = OverlapWait
		s.record(r, RunQueued)
	}
}

// reviewQueuedTriggers finds the idle peers of the queued triggers. A run that was working when they were queued may be idle by now.
func (s *step) reviewQueuedTriggers(ctx context.Context) error {
	for _, r := range s.runs {
		if r.State != RunQueued || r.Cause != CauseTrigger {
			continue
		}
		if err := s.findIdlePeers(ctx, r); err != nil {
			return err
		}
		if r.yieldsToIdlePeer() {
			s.yieldToIdlePeer(r)
		}
	}
	return nil
}

// WaitingRunsOf returns the roots of the idle runs that a trigger with these params would overlap, beyond those of [InProgress].
// It takes no locks.
func WaitingRunsOf(ctx context.Context, db *pgdb.DB, name string, given map[string]string) ([]tree.ID, error) {
	l, err := snapshot(ctx, db, name)
	if l == nil { // a host that lacks the zone can still trigger
		return nil, wrap(db, "list the runs of", name, err)
	}
	s := &step{locked: l}
	s.hasNeeds = true // an earlier definition may have had them
	r, err := s.request(given)
	if err == nil {
		err = s.findIdlePeers(ctx, r)
	}
	if err != nil {
		return nil, wrap(db, "list the runs of", name, err)
	}
	return pgdb.Column(r.idlePeers, func(peer *run) tree.ID { return peer.JobID }), nil
}
