package schedule

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// A new expression or zone can give a period a second tick. That tick is skipped if it would only repeat the work of the first.
// In doubt it runs, because people often move a tick that came too early, and the record of a completed period would hide the loss.

// skipSecondTick skips r if it is such a tick, and reports whether it did.
func (s *step) skipSecondTick(ctx context.Context, r *run) (bool, error) {
	if r.Cause != CauseTick || s.timing == nil || !s.looksBack() {
		return false, nil
	}
	s.useQueuedPeriod(r)
	p, err := s.periodOf(ctx, r)
	if err != nil || p.Position > 0 {
		return false, err
	}
	records, err := period.List(ctx, s.db, s.tx, period.Query{Schedule: s.Name, Kind: p.Kind, From: p.Start, To: p.Start, Limit: 1})
	if err != nil || len(records) == 0 {
		return false, err
	}
	if same, err := s.keepsItsLength(ctx, p); err != nil || !same {
		return false, err
	}
	if first := records[0]; !first.GivenUpAt.IsZero() && s.isOtherTick(p, scheduletype.Cause(first.Cause), first.Tick) {
		s.skip(r, SkipDuplicate, first.Root)
		return true, nil
	}
	earlier, err := s.findEarlierTick(ctx, p)
	if err != nil || !standsForPeriod(earlier) {
		return false, err
	}
	if same, err := s.repeatsWorkOf(ctx, r, earlier); err != nil || !same {
		return false, err
	}
	s.skip(r, SkipDuplicate, earlier.Root)
	return true, nil
}

// looksBack reports whether the ticks work on past periods. Otherwise a later tick sees more of its period than an earlier one did.
func (s *locked) looksBack() bool {
	p, _ := params.Period(s.Params)
	return strings.HasPrefix(p.Date+p.Time, "-")
}

// isOtherTick reports whether a run was that of another tick of a period. Runs that may have had incomplete data do not count:
// triggers, inserts, and ticks that came sooner than the current offset and zone allow.
func (s *step) isOtherTick(p period.Period, cause scheduletype.Cause, tick time.Time) bool {
	return (cause == CauseTick || cause == CauseBackfill) && !tick.Equal(p.Tick) && !s.isTooEarly(tick, p.Key)
}

// findEarlierTick returns the latest run of another tick of a period, or zero.
func (s *step) findEarlierTick(ctx context.Context, p period.Period) (period.Run, error) {
	runs, err := s.readRuns(ctx, p.Kind, p.Start, p.Start)
	for _, r := range slices.Backward(runs[p.Key]) {
		if s.isOtherTick(p, scheduletype.Cause(r.Cause), r.Tick) {
			return r, err
		}
	}
	return period.Run{}, err
}

// standsForPeriod reports whether a run is in progress, has completed in full, or has an operator's decision that a new run would overrule.
func standsForPeriod(r period.Run) bool {
	return r.State == period.Running || (r.State == period.Completed && !r.Partial) || r.Withheld
}

// repeatsWorkOf reports whether r has the root and the steps of an earlier run. A step that a condition skipped there may now have work.
func (s *step) repeatsWorkOf(ctx context.Context, r *run, earlier period.Run) (bool, error) {
	root, err := s.documentOf(ctx, r)
	if errors.Is(err, errParamsUnfit) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	steps, err := period.Steps(ctx, s.db, s.tx, []tree.ID{earlier.Root})
	if err != nil {
		return false, err
	}
	handled := map[string]int{}
	for _, step := range steps {
		if step.State != period.Skipped || step.ByOperator {
			handled[step.Name]++
		}
	}
	for _, child := range root.Children {
		name := child.Kind
		if child.Key != nil {
			name = *child.Key
		}
		if handled[name] == 0 {
			return false, nil
		}
		handled[name]--
	}
	return s.hasArgsOf(ctx, root, earlier.Root)
}

// keepsItsLength reports whether a period has a single tick, and the records beside it still have theirs. Otherwise the same value may
// stand for other work, as when a daily schedule becomes weekly, or one of a day's two ticks is removed.
func (s *step) keepsItsLength(ctx context.Context, p period.Period) (bool, error) {
	hasTick := func(k period.Key) bool {
		_, exact := s.calendar().TickOf(k)
		return exact
	}
	if hasTick(period.Key{Kind: p.Kind, Start: p.Start, Position: 1}) {
		return false, nil
	}
	for _, query := range []period.Query{
		{Schedule: s.Name, Kind: p.Kind, Before: &p.Key, Newest: true, Limit: 1},
		{Schedule: s.Name, Kind: p.Kind, From: p.Start, Limit: 2},
	} {
		records, err := period.List(ctx, s.db, s.tx, query)
		if err != nil || slices.ContainsFunc(records, func(r period.Record) bool { return !hasTick(r.Key) }) {
			return false, err
		}
	}
	return true, nil
}

// rootArgsSQL uses the primary keys and history_id, without locks.
const rootArgsSQL = `SELECT kind, args::text FROM {s}.jobs WHERE id = $1::bigint
	UNION ALL SELECT kind, args::text FROM {s}.dead_jobs WHERE id = $1::bigint
	UNION ALL SELECT kind, args::text FROM {s}.history WHERE id = $1::bigint LIMIT 1`

// hasArgsOf reports whether a root has the kind and args of an earlier run of its period. If that run has expired, only its period is
// known, so there must be no other param.
func (s *step) hasArgsOf(ctx context.Context, root *treedoc.Job, earlier tree.ID) (bool, error) {
	var kind string
	var args []byte
	if err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(rootArgsSQL), []any{int64(earlier)}, pgdb.ScanTxRow(&kind, &args)); err != nil {
		return false, err
	}
	if kind == "" {
		return len(s.Params) == 1, nil
	}
	param := s.calendar().Param() // a time has another text in another zone
	was := standing.ArgsOf(s.db.Cipher(), kind, args, param)
	return was.Readable && kind == root.Kind && was == standing.ArgsOf(s.db.Cipher(), kind, root.Args, param), nil
}
