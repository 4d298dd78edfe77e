package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// startWaiting starts the next queued run if nothing is in its way any more, and then handles the requested ones.
func (s *step) startWaiting(ctx context.Context) error {
	if err := s.readOrderLimits(ctx); err != nil {
		return err
	}
	if err := s.reviewQueuedTriggers(ctx); err != nil {
		return err
	}
	for r := s.nextQueued(); r != nil && !s.unserved && s.hasBudget(); r = s.nextQueued() {
		if len(s.obstacles(r)) > 0 && (r.Cause != CauseTick || s.Overlap != OverlapAllow) {
			break
		}
		skipped, err := s.skipSecondTick(ctx, r)
		if err == nil && !skipped {
			err = s.start(ctx, r)
		}
		if err != nil {
			return err
		}
	}
	for r := s.find(RunRequested); r != nil; r = s.find(RunRequested) {
		if err := s.offer(ctx, r); err != nil || !s.hasBudget() {
			return err
		}
	}
	return nil
}

// startTicks handles the ticks that are due, in order.
func (s *step) startTicks(ctx context.Context) error {
	if s.paused() {
		return nil
	}
	s.skipLeading(SkipMissed, func(tick time.Time) bool { return s.timing.isDropped(tick, s.now) })
	for tick := s.timing.next(s.cursor); s.timing.isDue(tick, s.now) && s.hasBudget(); tick = s.timing.next(tick) {
		if s.covered.contains(tick) { // a backfill was faster
			s.cursor = tick
			continue
		}
		if (s.Overlap == OverlapWait || s.queuesTicks) && s.backlogIsFull() {
			s.ticksBlocked = true
			return nil
		}
		if s.Missed == MissedAll && s.timing.isMissed(tick, s.now) {
			// Missed ticks wait for each other, or the overlap policy would skip all but the first.
			s.ticksBlocked = s.queuedAhead() != nil || (len(s.inProgress()) > 0 && (s.Overlap == OverlapSkip || s.Overlap == OverlapQueue))
			if s.ticksBlocked || s.pacedAt.After(s.now) {
				return nil
			}
			s.pacedAt = paced(s.pacedAt, s.now, s.Pace)
		}
		if err := s.offer(ctx, newRun(tick, CauseTick, s.Overlap)); err != nil {
			return err
		}
		s.cursor = tick
	}
	return nil
}

func (s *step) hasBudget() bool {
	select {
	case <-s.budget:
		s.budget = nil
	default:
	}
	return len(s.started) == 0 || len(s.started) < maxStarts && s.budget != nil
}

// offer starts, queues or skips a run, as its overlap policy says.
func (s *step) offer(ctx context.Context, r *run) error {
	if skipped, err := s.skipSecondTick(ctx, r); err != nil || skipped {
		return err
	}
	if err := s.findIdlePeers(ctx, r); err != nil {
		return err
	}
	if r.yieldsToIdlePeer() {
		s.yieldToIdlePeer(r)
		return nil
	}
	if s.awaitsSuccessor(r) {
		r.overlap = OverlapWait
		s.record(r, RunQueued)
		return nil
	}
	if r.overlap != OverlapAllow && s.isBehindLateRuns(r) {
		r.overlap = OverlapWait
	}
	busy := s.obstacles(r)
	if len(busy) == 0 && s.isBehindIdleRun(r.ScheduledAt, r.Cause) {
		s.record(r, RunQueued)
		return nil
	}
	queued := s.queuedAhead()
	if r.overlap == OverlapAllow || len(busy) == 0 {
		return s.start(ctx, r)
	}
	obstacle := busy[len(busy)-1].JobID
	if r.overlap == OverlapWait {
		if s.backlogIsFull() {
			s.skip(r, SkipOverlap, obstacle)
		} else {
			s.record(r, RunQueued)
		}
		return nil
	}
	behindPastWork, err := s.isBehindPastWork(ctx, r, busy)
	switch {
	case err != nil:
		return err
	case r.overlap == OverlapCancel && r.Cause == CauseTick && s.hasBacklog():
		s.replaceOldestTick(r, obstacle)
		return nil
	case r.overlap == OverlapCancel && queued != nil:
		s.skip(queued, SkipOverlap, obstacle)
	case queued != nil, r.overlap == OverlapSkip && !behindPastWork:
		s.skip(r, SkipOverlap, obstacle)
		return nil
	case r.Cause == CauseTick && s.hasBacklog(): // it must not overtake those ticks
		if !behindPastWork || s.backlogIsFull() {
			s.skip(r, SkipOverlap, obstacle)
			return nil
		}
		r.overlap = OverlapWait
	}
	s.record(r, RunQueued)
	return nil
}

// repeatedSQL lists those of the runs $1 that were resumed after a failure, or are reruns. It uses the primary keys and audit_tree,
// without locks.
var repeatedSQL = `SELECT u.root FROM unnest($1::bigint[]) AS u(root) WHERE ` + control.WasResumed("u.root") + `
	OR (SELECT restores > 0 FROM {s}.jobs WHERE id = u.root) OR (SELECT true FROM {s}.reruns WHERE root_id = u.root)`

// isBehindPastWork reports whether r is a regular tick that only work on past ticks holds up, which must not cost the schedule that
// tick. Such work is a backfill and, in a schedule that continues on failure, also a retry or a rerun.
func (s *step) isBehindPastWork(ctx context.Context, r *run, busy []*run) (bool, error) {
	if r.Cause != CauseTick {
		return false, nil
	}
	var others []int64
	for _, b := range busy {
		passed := slices.ContainsFunc(s.runs, func(other *run) bool { return other.StartedAt.After(b.StartedAt) })
		if past := b.Cause == CauseBackfill || s.ContinueOnFailure && (b.retried || passed); !past {
			others = append(others, int64(b.JobID))
		}
	}
	if len(others) == 0 || !s.ContinueOnFailure {
		return len(others) == 0, nil
	}
	repeated, err := s.db.QueryIDsTx(ctx, s.tx, repeatedSQL, others)
	return len(repeated) == len(others), err
}

// start inserts the job of a run.
func (s *step) start(ctx context.Context, r *run) error {
	s.useQueuedPeriod(r)
	id, duplicate, err := s.insert(ctx, r)
	if errors.Is(err, errParamsUnfit) {
		s.skip(r, SkipParams, 0)
		return nil
	}
	if err != nil {
		return fmt.Errorf("insert the job of %s: %w", r.ScheduledAt.Format(time.RFC3339), err)
	}
	if s.Error, s.ErrorAt = "", (time.Time{}); duplicate {
		s.skip(r, SkipDuplicate, id)
		return nil
	}
	return s.markStarted(ctx, r, id)
}

// markStarted records the tree that the transaction has inserted for a run.
func (s *step) markStarted(ctx context.Context, r *run, id tree.ID) error {
	if r.Cause != CauseTrigger {
		end := r.ScheduledAt.Add(time.Microsecond)
		if s.timing != nil {
			end = r.ScheduledAt.Add(s.timing.gap(r.ScheduledAt))
		}
		s.covered = s.covered.with(r.ScheduledAt, end)
	}
	r.JobID, r.StartedAt = id, s.now
	r.unexamined = s.hasNeeds
	if err := s.recordStart(ctx, r); err != nil {
		return err
	}
	s.record(r, RunRunning)
	s.started, s.RunsStarted = append(s.started, r), s.RunsStarted+1
	return s.holdGivingWay(ctx)
}

// documentOf returns the tree of a run.
func (s *step) documentOf(ctx context.Context, r *run) (_ *treedoc.Job, err error) {
	if s.job == nil {
		if s.job, err = s.document(ctx); err != nil {
			return nil, err
		}
	}
	zone := s.Zone // a trigger also works on a host that does not know the zone
	if s.timing != nil {
		zone = s.timing.zone()
	}
	given, tick, err := s.givenTo(r)
	if err != nil {
		return nil, err
	}
	job, err := decodeJob(s.job, s.Name, zone, tick, r.Cause)
	if err != nil {
		return nil, err
	}
	decryptArgs(s.db.Cipher(), job)
	if err := s.setParams(job, r, given, tick); err != nil {
		return nil, err
	}
	if r.Cause == CauseBackfill || s.isCatchingUp(r) {
		dropDedupPeriods(job, r.Cause == CauseBackfill)
	}
	return job, nil
}

func (s *step) insert(ctx context.Context, r *run) (id tree.ID, duplicate bool, err error) {
	job, err := s.documentOf(ctx, r)
	if err != nil {
		return 0, false, err
	}
	if err := s.freeKeys(ctx, r, job); err != nil {
		return 0, false, err
	}
	node, err := job.Node()
	if err != nil {
		return 0, false, err
	}
	return s.client.Insert(ctx, s.tx, node)
}
