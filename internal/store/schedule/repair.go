package schedule

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/tree"
)

// With the option downstream, a bulk operation inserts the runs of many schedules. This is what it needs of them.

// BackfillPeriod is a period that a backfill selects.
type BackfillPeriod struct {
	period.Period
	Runs      bool      // from the current definition
	Continues bool      // its cancelled run does
	Skip      []string  // the steps that stay skipped
	Trees     []tree.ID // that a new run supersedes

	verdict   verdict
	overruled bool    // it is wanted although it was given up
	retry     tree.ID // the run that a retry can finish
}

// Selection is the result of [SelectBackfill].
type Selection struct {
	Periods  []BackfillPeriod
	plan     Backfill
	timeline timeline
}

// Plan returns the plan of the backfill. The periods that the caller repeats, as for their outdated steps, are not listed as left out.
func (s *Selection) Plan(repeated map[period.Key]bool) Backfill {
	plan := s.plan
	plan.listVerdicts(s.timeline, pgdb.Without(s.Periods, func(p BackfillPeriod) bool { return repeated[p.Key] && !p.Continues }))
	return plan
}

// ContinueFunc is [Client.Continue].
type ContinueFunc func(context.Context, pgdb.Tx, Continuation) (Continued, error)

// planningClient is the part of a client that a plan uses.
type planningClient struct {
	Client
	continueRun ContinueFunc
}

// Continue implements [Client].
func (c planningClient) Continue(ctx context.Context, tx pgdb.Tx, run Continuation) (Continued, error) {
	return c.continueRun(ctx, tx, run)
}

// SelectBackfill plans a backfill for a caller that runs it. It also returns the periods that are left out, since what was built on them
// may be outdated. It takes no locks.
func SelectBackfill(ctx context.Context, db *pgdb.DB, name string, o BackfillOptions, continueRun ContinueFunc) (Selection, error) {
	s, err := snapshot(ctx, db, name)
	if err != nil {
		return Selection{}, wrap(db, "backfill", name, err)
	}
	b, warning, err := s.planBackfill(ctx, planningClient{continueRun: continueRun}, o)
	if err != nil {
		return Selection{}, wrap(db, "backfill", name, err)
	}
	b.Warning = warning
	return Selection{Periods: b.selected, plan: b.Backfill, timeline: s.timeline()}, nil
}

func (b *backfillState) addSelected(c candidate, v verdict, overruled bool) {
	p := BackfillPeriod{Period: c.Period, Runs: v == runWhole || v == runLater, Continues: v == runRest, verdict: v, overruled: overruled, retry: c.retry}
	if p.Runs || p.Continues {
		p.Skip = c.skip
		p.Trees = c.trees
	}
	b.selected = append(b.selected, p)
}

// countOutdated counts the steps that were built on the periods that a backfill runs from the start.
func (s *locked) countOutdated(ctx context.Context, selected []BackfillPeriod, running []candidate) (int64, error) {
	continues := map[period.Key]bool{}
	for _, p := range selected {
		continues[p.Key] = p.Continues
	}
	repeated := map[tree.ID][]string{}
	skipped := map[tree.ID][]string{}
	for _, c := range running {
		if c.record.Root != 0 && !continues[c.Key] {
			repeated[c.record.Root] = nil
			skipped[c.record.Root] = c.skip
		}
	}
	steps, err := period.Steps(ctx, s.db, s.tx, slices.Sorted(maps.Keys(repeated)))
	if err != nil {
		return 0, err
	}
	for _, step := range steps {
		if !slices.Contains(skipped[step.Root], step.Name) {
			repeated[step.Root] = append(repeated[step.Root], step.Name)
		}
	}
	return standing.Outdates(ctx, s.db, s.tx, repeated)
}

// Lock locks a schedule, if it exists. That must come before any lock on a job.
func Lock(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string) error {
	return db.ExecTx(ctx, tx, lockSchedulesSQL, []string{name})
}

// DocumentFor returns the tree that a backfill of a period would insert. It uses schedules_pkey. Errors: [ErrInvalid], and
// payload.ErrDecrypt if that takes keys.
func DocumentFor(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, name string, p period.Period) (*treedoc.Job, error) {
	s := &step{locked: &locked{db: db, tx: tx}}
	text := `SELECT ` + rowColumns + `, job::text FROM {s}.schedules WHERE name = $1::text`
	err := pgdb.QueryTx(ctx, tx, db.SQL(text), []any{name}, pgdb.EachRow(func(from pgdb.RowScanner) (err error) {
		s.row, err = scanRow(from, &s.job)
		return err
	}))
	if err != nil {
		return nil, err
	}
	if s.row == nil {
		return nil, ErrNotFound
	}
	if s.timing, err = newTiming(s.Definition); err != nil {
		return nil, err
	}
	if p.Kind != s.calendar().Kind() {
		return nil, invalidf("its date or time param was added, removed or replaced")
	}
	r := newRun(p.Tick, CauseBackfill, "")
	r.period = &p
	job, err := s.documentOf(ctx, r)
	if errors.Is(err, errParamsUnfit) {
		return nil, invalidf("%w", err)
	}
	return job, err
}

// TakeTurn holds a run that tx has inserted, if another run of its locked schedule is in progress.
func TakeTurn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID) error {
	runs, err := FindRestoredRuns(ctx, db, tx, []int64{int64(root)}, false)
	if err != nil {
		return err
	}
	for i := range runs {
		runs[i].inProgress = false // its jobs are live, but it has had no turn
	}
	return RecordTurns(ctx, db, tx, Turns{}.Assign(runs, []tree.ID{root}))
}
