package schedule

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/endstate"
	"github.com/coppicehq/coppice/internal/store/base/gate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// verdict is what a backfill does with a period.
type verdict int

const (
	runWhole         verdict = iota // from the current definition
	runRest                         // its cancelled run continues in a new tree
	runLater                        // once a job that must not run beside it has ended
	leaveAlreadyRun                 // or running
	leaveGivenUp                    // and not named alone
	leaveWithheld                   // see SkipWithheld
	leaveToRetry                    // a retry of its dead letters can finish it
	leavePartlyDone                 // its run did some work, and cannot be continued
	leaveOutOfBounds                // of the schedule's start and end
	leaveForFinding                 // that a strict backfill's plan did not have
)

func (v verdict) runs() bool { return v == runWhole || v == runRest || v == runLater }

// candidate is a period that a backfill may run, with what is known of it.
type candidate struct {
	period.Period
	record period.Record // its State is empty if there is none
	trees  []tree.ID     // the runs that a new one supersedes
	states endstate.Tree // of its current run
	skip   []string      // the steps that a new run leaves out; set by [backfillRules.decide]
	retry  tree.ID       // the run that a retry can finish; likewise

	failed []period.Run  // those of its runs that are stalled or dead
	roots  []tree.ID     // of all its runs
	steps  []period.Step // of its current run

	verdict  verdict
	assessed gate.Assessed // if it runs

	otherChildren bool // see [period.Run]; of its current run
}

func (c *candidate) isGivenUp() bool { return !c.record.GivenUpAt.IsZero() }

func (c *candidate) stepsThat(match func(period.Step) bool) (names []string) {
	for _, s := range c.steps {
		if match(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

// skipped returns the steps that an operator left out of its current run.
func (c *candidate) skipped() []string {
	return c.stepsThat(func(s period.Step) bool { return s.State == period.Skipped && s.ByOperator })
}

// readCandidates reads the records of some ascending periods, without locks.
func (s *locked) readCandidates(ctx context.Context, periods []period.Period) ([]candidate, error) {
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
	candidates := make([]candidate, len(periods))
	byRoot := map[tree.ID]*candidate{}
	for i, p := range periods {
		c := &candidates[i]
		c.Period = p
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
	for i := range candidates {
		candidates[i].states = states[int64(candidates[i].record.Root)]
	}
	return candidates, err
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
func (c *candidate) addRuns(runs []period.Run) {
	for _, r := range runs {
		if r.State.Failed() {
			c.failed = append(c.failed, r)
		}
		c.roots = append(c.roots, r.Root)
		if r.Root == c.record.Root {
			c.otherChildren = r.OtherChildren
		}
		isReplaced := slices.ContainsFunc(runs, func(later period.Run) bool { return later.RerunOf == r.Root })
		if !isReplaced || r.Root == c.record.Root {
			c.trees = append(c.trees, r.Root)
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
	By         jobsql.By
}

// Continued is the answer to a [Continuation].
type Continued struct {
	IsStored bool    // all jobs of the old run are still stored
	DidWork  bool    // a stored job of the old run has completed, or has begun a once-only effect
	Possible bool    // there is such work, and none of it has to be repeated
	Tree     tree.ID // 0 in a dry run, or if it is not possible
}

// backfillRules decides about the periods of a backfill, first for its plan and again at their turns.
type backfillRules struct {
	*locked
	client Client
	state  *backfillState
	parsed *treedoc.Job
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
		return invalidf("%w", err)
	}
	return nil
}

// decide returns the verdict on a period. overrule means that the operator wants it to run although it was given up.
func (r *backfillRules) decide(ctx context.Context, c *candidate, overrule bool) (verdict, error) {
	b := r.state
	state := c.record.State
	c.skip = SplitList(b.Skip)
	hasRun := c.record.Root != 0 || (state != period.Skipped && state != "") || (state == "" && r.ranUnrecorded(c.Period))
	isUnfinished := state.Failed() || state == period.Cancelled || (c.record.Missing && !state.Live())
	switch {
	case c.isGivenUp() && !overrule:
		return leaveGivenUp, nil
	case b.Rerun && !b.Missing:
	case r.startedNow(c.Key), hasRun && (!isUnfinished || !b.Plan.ByPeriod):
		return leaveAlreadyRun, nil
	}
	if !r.isInBounds(c.Tick) {
		return leaveOutOfBounds, nil
	}
	if c.record.Root == 0 {
		return runWhole, nil
	}
	if f := c.states.Obstacle(endstate.Backfill, overrule); f != nil {
		// Only an operator ends the wait for a dead letter, which would hold up all later periods.
		dead, err := r.isDeadLetter(ctx, f.Job)
		if dead || endstate.Decide(f.State, endstate.Backfill) != endstate.Wait {
			return leaveWithheld, err
		}
		return runLater, err
	}
	if !b.Rerun && c.states.Find(endstate.Undone) == nil {
		return r.decideUnfinished(ctx, c)
	}
	if b.Missing || !b.Rerun {
		if err := r.keepSkips(ctx, c); err != nil {
			return 0, err
		}
	}
	return r.decideRepeat(ctx, c)
}

func (r *backfillRules) isDeadLetter(ctx context.Context, id tree.ID) (bool, error) {
	state, err := endstate.OfJob(ctx, r.db, r.tx, id)
	return state == endstate.Dead || state == endstate.Kept, err
}

// liveSagaSQL uses jobs_pkey, without locks.
const liveSagaSQL = `SELECT (SELECT ` + jobsql.HasUndoJob + ` FROM {s}.jobs WHERE id = $1::bigint) IS TRUE`

// decideRepeat decides about a period whose run would be repeated from the start.
func (r *backfillRules) decideRepeat(ctx context.Context, c *candidate) (_ verdict, err error) {
	if c.record.Withheld {
		if avoids, err := r.avoidsDecisions(ctx, c); err != nil || !avoids {
			return leaveWithheld, err
		}
	}
	var mayUndo bool
	if c.record.State == period.Running || c.record.State == period.Stalled {
		err = pgdb.QueryTx(ctx, r.tx, r.db.SQL(liveSagaSQL), []any{int64(c.record.Root)}, pgdb.ScanTxRow(&mayUndo))
	}
	if mayUndo {
		return runLater, err
	}
	return runWhole, err
}

// keepSkips makes a run that starts over skip what the unfinished run skipped. If the definition no longer allows that, the plan warns.
func (r *backfillRules) keepSkips(ctx context.Context, c *candidate) error {
	steps := pgdb.Union(c.skip, c.skipped())
	err := r.checkSkip(ctx, steps)
	if errors.Is(err, ErrInvalid) {
		return nil
	}
	c.skip = steps
	return err
}

// findRetryable returns the run of a period that a retry by filter would finish, or zero. If a trigger of the period was cancelled,
// that may be an earlier run than the current one.
func (r *backfillRules) findRetryable(ctx context.Context, c *candidate) (tree.ID, error) {
	current := period.Run{Root: c.record.Root, State: c.record.State}
	for _, run := range append([]period.Run{current}, c.failed...) {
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

// decideUnfinished decides about a period whose run failed or was cancelled, when nobody has asked to repeat completed work.
func (r *backfillRules) decideUnfinished(ctx context.Context, c *candidate) (verdict, error) {
	var err error
	if c.retry, err = r.findRetryable(ctx, c); err != nil || c.retry != 0 {
		if c.isGivenUp() { // a retry by filter would leave it out too
			return leaveGivenUp, err
		}
		return leaveToRetry, err
	}
	c.skip = append(c.skip, c.skipped()...)
	didWork := c.otherChildren || slices.ContainsFunc(c.steps, func(s period.Step) bool {
		return s.State == period.Completed || (s.Children > s.FailedChildren && !s.ByOperator)
	})
	if err := r.checkSkip(ctx, c.skip); errors.Is(err, ErrInvalid) { // the skipped step may have been renamed
		return leavePartlyDone, nil
	} else if err != nil {
		return 0, err
	}
	rest, err := r.continueRun(ctx, c, true)
	switch {
	case rest.Possible:
		return runRest, err
	case c.record.Withheld:
		return leaveWithheld, err
	case rest.DidWork || (didWork && !rest.IsStored):
		return leavePartlyDone, err
	}
	return runWhole, err
}

func (r *backfillRules) continueRun(ctx context.Context, c *candidate, dryRun bool) (Continued, error) {
	definition, err := r.definition(ctx)
	if err != nil {
		return Continued{}, err
	}
	return r.client.Continue(ctx, r.tx, Continuation{Old: c.record.Root, Definition: definition, Skip: c.skip, DryRun: dryRun, By: r.operator()})
}

func (r *backfillRules) operator() jobsql.By {
	return jobsql.By{Actor: r.state.Actor, Reason: r.state.Plan.Reason}
}
