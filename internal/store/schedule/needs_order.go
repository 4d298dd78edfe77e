package schedule

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// Under OverlapWait, an idle run keeps later periods from starting, except those that it waits for itself through other schedules.
// Regular ticks go ahead of a backfill's run and of a rerun, as they go ahead of the rest of a backfill.

// orderWatch is how often a schedule checks that order. It matters only if a process has died just before [recheckOrder].
const orderWatch = 30 * time.Minute

// firstIdleRuns selects the earliest idle run of a schedule under OverlapWait, and the earliest that is past work. A run that has failed
// or was replaced does not count. It uses waiting_runs_schedule and the primary keys.
func firstIdleRuns(schedule string) string {
	return `SELECT DISTINCT ON (past) r.schedule, r.starts_at, r.position, r.kind, r.tick, r.root_id,
			NOT ` + period.IsRegular + ` AS past
		FROM {s}.waiting_runs w CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = w.root_id OFFSET 0) r
		WHERE (SELECT on_overlap = 'wait' FROM {s}.schedules WHERE name = ` + schedule + `) AND w.schedule = ` + schedule + ` AND w.idle
			AND r.state = 'running' AND r.root_id = ` + currentRunOf("r.schedule", "r") + ` ORDER BY past, r.starts_at, r.position`
}

// currentRunOf is the current tree of the period that a row names.
func currentRunOf(schedule, row string) string {
	return `(SELECT p.root_id FROM {s}.periods p
		WHERE (p.schedule, p.starts_at, p.position, p.kind) = (` + schedule + `, ` + row + `.starts_at, ` + row + `.position, ` + row + `.kind))`
}

// Awaited returns the recursive WITH query awaited: the runs in an array of roots, and the periods that they wait for, directly or not.
// root_id is NULL if a period has no run. A period that is not running may be waiting behind an idle run of its schedule. It uses the
// primary keys and the indexes of roots, without locks.
func Awaited(roots string) string {
	return `awaited AS (
		SELECT r.* FROM unnest(` + roots + `) AS u(root)
		CROSS JOIN LATERAL (SELECT schedule, starts_at, position, tick, root_id FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
		UNION
		SELECT next.* FROM awaited a CROSS JOIN LATERAL (
			SELECT e.upstream, e.starts_at, e.position, e.tick, ` + currentRunOf("e.upstream", "e") + `
			FROM {s}.need_steps n CROSS JOIN LATERAL (SELECT FROM {s}.jobs WHERE id = n.job_id OFFSET 0) live
			CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges e WHERE e.job_id = n.job_id AND ` + needs.Unmet + ` OFFSET 0) e
			WHERE n.root_id = a.root_id AND n.released_at IS NULL
			UNION ALL
			SELECT f.schedule, f.starts_at, f.position, f.tick, f.root_id FROM (` + firstIdleRuns("a.schedule") + `) f
			WHERE (SELECT state = 'running' FROM {s}.period_runs WHERE root_id = a.root_id) IS NOT TRUE AND f.starts_at <= a.starts_at) next
	)`
}

// orderLimit says which periods may start while a run is idle.
type orderLimit struct {
	past bool       // the idle run is past work
	last period.Key // the idle run's period, or the latest of its schedule that it waits for
	// If it waits for a tick of a schedule that needs this one, the ticks until then may start too. The periods that this tick will need
	// are not resolved yet, and would otherwise all be late.
	until time.Time
}

// orderLimitsSQL returns the limits of the schedule $1.
var orderLimitsSQL = sync.OnceValue(func() string {
	return `SELECT first.past, l.* FROM (` + firstIdleRuns("$1::text") + `) first CROSS JOIN LATERAL (
		WITH RECURSIVE ` + Awaited("ARRAY[first.root_id]") + `
		SELECT starts_at, position, (SELECT max(a.tick) FROM awaited a WHERE a.root_id IS NULL AND a.schedule <> $1::text
			AND (SELECT strpos(job::text, '"schedule":' || to_json($1::text)::text) > 0 FROM {s}.schedules WHERE name = a.schedule))
		FROM awaited WHERE schedule = $1::text AND starts_at IS NOT NULL ORDER BY starts_at DESC, position DESC LIMIT 1) l`
})

// readOrderLimits sets orderLimits. They do not matter while a run is in progress.
func (s *step) readOrderLimits(ctx context.Context) error {
	if s.Overlap != OverlapWait || s.timing == nil || len(s.inProgress()) > 0 || !slices.ContainsFunc(s.runs, func(r *run) bool { return r.idle }) {
		return nil
	}
	var l orderLimit
	return pgdb.QueryTx(ctx, s.tx, s.db.SQL(orderLimitsSQL()), []any{s.Name},
		pgdb.ScanEach([]any{&l.past, utc(&l.last.Start), &l.last.Position, utc(&l.until)}, func() { s.orderLimits = append(s.orderLimits, l) }))
}

// isBehindIdleRun reports whether the order of OverlapWait keeps a period from starting. A trigger may make up what the idle run
// needs, and so never waits for it.
func (s *locked) isBehindIdleRun(tick time.Time, cause scheduletype.Cause) bool {
	if len(s.orderLimits) == 0 || cause == CauseTrigger {
		return false
	}
	p := s.calendar().Of(tick)
	return slices.ContainsFunc(s.orderLimits, func(l orderLimit) bool {
		isLater := cmp.Or(p.Start.Compare(l.last.Start), cmp.Compare(p.Position, l.last.Position)) > 0
		return isLater && !tick.Before(l.until) && (!l.past || cause == CauseBackfill)
	})
}

// recheckOrderSQL makes the schedules under OverlapWait due that have an idle run, and a period that the runs $1 wait for and that is
// not running. It locks them by ascending name, and scans schedules.
var recheckOrderSQL = sync.OnceValue(func() string {
	return `WITH RECURSIVE ` + Awaited("$1::bigint[]") + `, locked AS MATERIALIZED (
		SELECT name FROM {s}.schedules s WHERE name > '' AND on_overlap = 'wait' AND removed_at IS NULL
			AND CASE WHEN (SELECT true FROM {s}.waiting_runs WHERE schedule = s.name AND idle LIMIT 1) THEN name IN (SELECT a.schedule FROM awaited a
				WHERE (SELECT state = 'running' FROM {s}.period_runs WHERE root_id = a.root_id) IS NOT TRUE) END ORDER BY name FOR UPDATE
	)
	UPDATE {s}.schedules SET due_at = least(due_at, now()) WHERE name = ANY (ARRAY(SELECT name FROM locked))`
})

// recheckOrder wakes the schedules whose order may deadlock with runs that have become idle.
func recheckOrder(ctx context.Context, db *pgdb.DB, idle []int64) error {
	if len(idle) == 0 {
		return nil
	}
	if err := db.Batch(ctx, txOptions(), pgdb.Step{SQL: db.SQL(recheckOrderSQL()), Args: []any{idle}}); err != nil {
		return fmt.Errorf("wake the schedules that waiting runs need: %w", err)
	}
	return nil
}

// isBehindLateRuns reports whether r is a regular tick that would have started if no run had waited for needs. Such a tick is queued as
// under OverlapWait. A run excuses only the first tick after its turn began, so that one which hangs is still subject to the policy.
func (s *locked) isBehindLateRuns(r *run) bool {
	if r.Cause != CauseTick {
		return false
	}
	late := s.hasBacklog()
	overlong := false
	for _, other := range s.inProgress() {
		resumed := !other.resumedAt.IsZero()
		if other.unexamined || (other.held && resumed && r.overlap != OverlapCancel) {
			return true
		}
		late = late || resumed
		if !other.held && s.timing.next(latest(other.StartedAt, other.resumedAt)).Before(r.ScheduledAt) {
			overlong = true
		}
	}
	return late && !overlong
}

// replaceOldestTick applies OverlapCancel to a tick r that comes while others are queued in order. It replaces the first of them, so
// that runs which are always too slow build up no backlog, and the next one cancels the run in progress.
func (s *locked) replaceOldestTick(r *run, obstacle tree.ID) {
	s.skip(s.nextQueued(), SkipOverlap, obstacle)
	r.overlap = OverlapWait
	s.record(r, RunQueued)
	next := s.nextQueued()
	next.overlap = OverlapCancel
	next.changed = true
}

// hasBacklog reports whether ticks are queued in order.
func (s *locked) hasBacklog() bool {
	return slices.ContainsFunc(s.runs, func(r *run) bool { return r.waitsInOrder() && r.Cause == CauseTick })
}
