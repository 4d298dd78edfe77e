package schedule

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// readBackfillPeriods reads the records of some ascending periods, without locks.
func (s *locked) readBackfillPeriods(ctx context.Context, periods []period.Period) ([]*BackfillPeriod, error) {
	if len(periods) == 0 {
		return nil, nil
	}
	first := periods[0]
	last := periods[len(periods)-1]
	records, err := period.List(ctx, s.db, s.tx, period.Query{Schedule: s.Name, Kind: first.Kind, From: first.Start, To: last.Start})
	if err != nil {
		return nil, err
	}
	runs, err := s.readRuns(ctx, first.Kind, first.Start, last.Start)
	if err != nil {
		return nil, err
	}
	var beforeParam map[period.Key][]period.Run // the runs from before the schedule had its param are recorded by their ticks
	if first.Kind != period.ByTick {
		if beforeParam, err = s.readRuns(ctx, period.ByTick, first.Tick, last.Tick); err != nil {
			return nil, err
		}
	}
	all := make([]*BackfillPeriod, len(periods))
	byRoot := map[tree.ID]*BackfillPeriod{}
	for i, p := range periods {
		c := &BackfillPeriod{Period: p}
		all[i] = c
		if n, ok := slices.BinarySearchFunc(records, p.Key, func(r period.Record, k period.Key) int { return compareKeys(r.Key, k) }); ok {
			c.record = records[n]
			c.Value = c.record.Value // a time has another text after a change of zone
		}
		c.addRuns(slices.Concat(beforeParam[period.Key{Kind: period.ByTick, Start: p.Tick}], runs[p.Key]))
		if c.record.Root != 0 {
			byRoot[c.record.Root] = c
		}
	}
	roots := slices.Sorted(maps.Keys(byRoot))
	steps, err := period.Steps(ctx, s.db, s.tx, roots)
	if err != nil {
		return nil, err
	}
	for _, step := range steps {
		byRoot[step.Root].steps = append(byRoot[step.Root].steps, step)
	}
	states, err := endstate.OfTrees(ctx, s.db, s.tx, pgdb.Bigints(roots))
	for root, c := range byRoot {
		c.states = states[int64(root)]
	}
	return all, err
}

func (s *locked) readRuns(ctx context.Context, kind period.Kind, from, to time.Time) (map[period.Key][]period.Run, error) {
	runs, err := period.Runs(ctx, s.db, s.tx, s.Name, from, to)
	byPeriod := map[period.Key][]period.Run{}
	for _, r := range runs {
		if r.Kind == kind {
			byPeriod[r.Key] = append(byPeriod[r.Key], r)
		}
	}
	return byPeriod, err
}

// addRuns adds the trees of the period, given oldest first. If the period's own record has expired, the last tree stands in for it.
// An upload only may be the period's work, so a new run does not supersede it. Otherwise a failed one would never be retried.
func (c *BackfillPeriod) addRuns(runs []period.Run) {
	c.runs = runs
	for _, r := range runs {
		isReplaced := slices.ContainsFunc(runs, func(later period.Run) bool { return later.RerunOf == r.Root })
		if !r.MaybeSame && (!isReplaced || r.Root == c.record.Root) {
			c.Trees = append(c.Trees, r.Root)
		}
	}
	if c.record.State == "" && len(runs) > 0 {
		last := runs[len(runs)-1]
		c.record = period.Record{State: last.State, Root: last.Root, Withheld: last.Withheld}
	}
}

// Continuation asks for a tree that finishes a cancelled run, and reuses its completed jobs.
type Continuation struct {
	Old        tree.ID
	Definition *treedoc.Job // the schedule's current one
	Skip       []string
	DryRun     bool
	By         storetype.By
}

// Continued is the answer to a [Continuation].
type Continued struct {
	IsStored bool    // all jobs of the old run are still stored
	DidWork  bool    // a stored job of the old run has completed, or has begun a once-only effect
	Possible bool    // there is such work, and none of it has to be repeated
	Tree     tree.ID // 0 in a dry run, or if it is not possible
}

// ContinueFunc is [Client.Continue].
type ContinueFunc func(context.Context, pgdb.Tx, Continuation) (Continued, error)

// backfillRules decides about the periods of a backfill, first for its plan and again at their turns.
type backfillRules struct {
	*locked
	continueRun ContinueFunc
	downstream  bool // the caller repeats outdated steps first
	state       *backfillState
	parsed      *treedoc.Job
}

func (r *backfillRules) definition(ctx context.Context) (_ *treedoc.Job, err error) {
	if r.job == nil {
		r.job, err = r.document(ctx)
	}
	if err == nil && r.parsed == nil {
		r.parsed, err = treedoc.Parse(r.job)
	}
	return r.parsed, err
}

// checkSkip checks that a run of the current definition can leave some steps out. Errors: [ErrInvalid].
func (r *backfillRules) checkSkip(ctx context.Context, steps []string) error {
	if len(steps) == 0 {
		return nil
	}
	root, err := r.definition(ctx)
	if err != nil {
		return err
	}
	if err := skipstep.Check(root, steps); err != nil {
		return validate.About("skip", invalidf("%w", err))
	}
	return nil
}

// checkRepeat refuses a name that no step has, because the step that was meant would not run.
func (r *backfillRules) checkRepeat(ctx context.Context, steps []string) error {
	if len(steps) == 0 {
		return nil
	}
	root, err := r.definition(ctx)
	if err != nil {
		return err
	}
	names := pgdb.Column(root.All(), func(j *treedoc.Job) string { return *cmp.Or(j.Key, &j.Kind) })
	if unknown := pgdb.Without(steps, func(step string) bool { return slices.Contains(names, step) }); len(unknown) > 0 {
		return invalidf("cannot repeat %q: the schedule has no such step", unknown[0])
	}
	return nil
}

// decide sets the verdict on a period, and reads what that takes.
func (r *backfillRules) decide(ctx context.Context, c *BackfillPeriod) (err error) {
	b := r.state
	c.Skip = SplitList(b.Skip)
	switch obstacle := c.states.Obstacle(endstate.Backfill, c.overruled); {
	case c.isGivenUp() && !c.overruled:
		c.verdict = leaveGivenUp
	case !c.isWanted(b, r.ranUnrecorded(c.Period)), r.startedNow(c.Key) && !b.repeatsAll():
		c.verdict = leaveAlreadyRun
	case !r.isInBounds(c.Tick):
		c.verdict = leaveOutOfBounds
	case c.record.Root == 0:
		c.verdict = runWhole
	case obstacle != nil:
		c.verdict, err = r.verdictOnObstacle(ctx, obstacle)
		c.old.halfUndone = obstacle.State != endstate.GivenUp
		return err
	case b.Rerun, c.states.Find(endstate.Undone) != nil:
		err = r.readRepeated(ctx, c)
		c.verdict = c.verdictOnRepeat()
	default:
		err = r.readUnfinished(ctx, c)
		c.verdict = c.verdictOnUnfinished()
	}
	if err == nil && c.verdict == leaveWithheld {
		err = pgdb.QueryTx(ctx, r.tx, r.db.SQL(undoSQL), []any{int64(c.record.Root)}, pgdb.ScanTxRow(new(bool), &c.old.halfUndone))
	}
	return err
}

// verdictOnObstacle does not wait for a dead letter. Only an operator ends that wait, which would hold up all later periods.
func (r *backfillRules) verdictOnObstacle(ctx context.Context, f *endstate.Fact) (verdict, error) {
	dead, err := r.isDeadLetter(ctx, f.Job)
	if dead || endstate.Decide(f.State, endstate.Backfill) != endstate.Wait {
		return leaveWithheld, err
	}
	return runLater, err
}

// keepSkips makes the new run skip what the unfinished one skipped, if the definition still allows that.
func (r *backfillRules) keepSkips(ctx context.Context, c *BackfillPeriod) error {
	if r.state.repeatsAll() {
		return nil
	}
	steps := pgdb.Union(c.Skip, c.skipped())
	err := r.checkSkip(ctx, steps)
	if c.old.losesSkip = errors.Is(err, ErrInvalid); c.old.losesSkip {
		return nil
	}
	c.Skip = steps
	return err
}

// undoSQL reports whether the run $1 may yet start an undo job, and whether one did not complete. It uses the primary keys, without locks.
const undoSQL = `SELECT (SELECT ` + jobsql.HasUndoJob + ` FROM {s}.jobs WHERE id = $1::bigint) IS TRUE,
	(SELECT undo_failed FROM {s}.period_runs WHERE root_id = $1::bigint) IS TRUE`

func (r *backfillRules) readRepeated(ctx context.Context, c *BackfillPeriod) error {
	isLive := c.record.State == period.Running || c.record.State == period.Stalled
	if err := r.keepSkips(ctx, c); err != nil || (!isLive && !c.record.Withheld) {
		return err
	}
	return r.readObstacles(ctx, c)
}

// readObstacles reads what may keep a period from starting over: an undo, and the decisions in its current run.
func (r *backfillRules) readObstacles(ctx context.Context, c *BackfillPeriod) error {
	var undoFailed bool
	err := pgdb.QueryTx(ctx, r.tx, r.db.SQL(undoSQL), []any{int64(c.record.Root)}, pgdb.ScanTxRow(&c.old.mayUndo, &undoFailed))
	if err != nil || undoFailed || !c.record.Withheld {
		return err
	}
	root, err := r.definition(ctx)
	if err != nil {
		return err
	}
	c.old.onceOnly = root.OnceOnlySteps()
	c.old.areAvoidable = len(c.Skip) > 0 && strings.HasPrefix(r.Kind, params.RootKindPrefix)
	if c.old.areAvoidable || len(c.old.onceOnly) > 0 {
		c.old.decisions, err = standing.ReadDecisions(ctx, r.db, r.tx, c.record.Root)
	}
	return err
}

func (r *backfillRules) readUnfinished(ctx context.Context, c *BackfillPeriod) (err error) {
	if c.old.retry, err = r.findRetryable(ctx, c); err != nil || c.old.retry != 0 {
		return err
	}
	if err := r.keepSkips(ctx, c); err != nil {
		return err
	}
	if c.old.rest, err = r.finish(ctx, c, true); err != nil || !c.record.Withheld {
		return err
	}
	return r.readObstacles(ctx, c)
}

// findRetryable returns the run of a period that a retry by filter would finish, or zero. If a trigger of the period was cancelled,
// that may be an earlier run than the current one.
func (r *backfillRules) findRetryable(ctx context.Context, c *BackfillPeriod) (tree.ID, error) {
	current := period.Run{Root: c.record.Root, State: c.record.State}
	failed := pgdb.Without(c.runs, func(run period.Run) bool { return !run.State.Failed() })
	for _, run := range append([]period.Run{current}, failed...) {
		if run.Root != c.record.Root {
			states, err := endstate.OfTree(ctx, r.db, r.tx, run.Root)
			if err != nil {
				return 0, err
			}
			if states.Obstacle(endstate.RetryByFilter, false) != nil {
				continue
			}
		}
		if dead, err := r.isDeadLetter(ctx, run.Root); err != nil || dead || run.State == period.Stalled {
			return run.Root, err
		}
	}
	return 0, nil
}

func (r *backfillRules) isDeadLetter(ctx context.Context, id tree.ID) (bool, error) {
	state, err := endstate.OfJob(ctx, r.db, r.tx, id)
	return state == endstate.Dead || state == endstate.Kept, err
}

func (r *backfillRules) finish(ctx context.Context, c *BackfillPeriod, dryRun bool) (Continued, error) {
	definition, err := r.definition(ctx)
	if err != nil {
		return Continued{}, err
	}
	return r.continueRun(ctx, r.tx, Continuation{Old: c.record.Root, Definition: definition, Skip: c.Skip, DryRun: dryRun, By: r.operator()})
}

func (r *backfillRules) operator() storetype.By {
	return storetype.By{Actor: r.state.Actor, Reason: r.state.Plan.Reason}
}
