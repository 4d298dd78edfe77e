package gate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// place identifies a period among those of all schedules.
type place struct {
	schedule string
	period.Key
}

// placed has cases by their periods.
type placed map[place][]*runCase

// needsOf returns the needs of the steps that run in some cases, and a way back from each need to its cases.
func needsOf(cases []*runCase) (declared []needs.Declared, byPlace placed) {
	byPlace = placed{}
	for _, c := range cases {
		at := place{c.Schedule, c.Period.Key}
		byPlace[at] = append(byPlace[at], c)
		declared = append(declared, c.declaredNeeds()...)
	}
	return declared, byPlace
}

// having returns the cases with a need. The runs with other params share the empty key, so their values tell them apart.
func (p placed) having(d needs.Declared) []*runCase {
	return pgdb.Without(p[place{d.Schedule, d.Period.Key}], func(c *runCase) bool { return c.Period.Value != d.Period.Value })
}

// staleStep is a step that is outdated, or is about to be.
type staleStep struct {
	standing.Foreseen
	repair tree.Remedy // it has no action if the step is not outdated yet
}

func (s staleStep) isOutdated() bool { return s.repair.Action != "" }

// readStale returns such steps by their runs.
func (r *reader) readStale(ctx context.Context) (map[tree.ID][]staleStep, error) {
	turn := cmp.Or(r.cases[0].Turn, &Turn{}) // an operation takes one period at a time
	outdated, err := standing.ReadOutdatedSince(ctx, r.db, r.tx, turn.PlannedAt, turn.Bulk)
	if err != nil {
		return nil, err
	}
	wasOnce, err := outdated.ReadOnceOnlySources(ctx, r.db, r.tx)
	if err != nil {
		return nil, err
	}
	byTree := map[tree.ID][]staleStep{}
	for _, s := range outdated.Steps {
		remedy := s.Repair()
		isSwitchedOff := s.Source.StaysSkipped() && s.Source.KeepsOldData()
		if wasOnce[s.Source.Job] || isSwitchedOff { // no repair repeats it
			remedy = tree.Remedy{Action: tree.RemedyAccept, Jobs: []tree.ID{s.Source.Job}}
		}
		byTree[s.Tree] = append(byTree[s.Tree], staleStep{standing.Foreseen{Work: s.Work}, remedy})
	}
	if r.cases[0].Turn != nil {
		return byTree, nil
	}
	foreseen, err := standing.ReadForeseen(ctx, r.db, r.tx, r.backfilled())
	for _, s := range foreseen {
		if outdated.Find(s.Job) == nil {
			byTree[s.Tree] = append(byTree[s.Tree], staleStep{Foreseen: s})
		}
	}
	return byTree, err
}

// backfilled returns the schedules whose backfill the caller is carrying out. A schedule has only one, which is no request to wait for: it has
// passed the earlier periods, even if its stored plan still has those that this transaction has left out.
func (r *reader) backfilled() []string {
	backfills := pgdb.Without(r.cases, func(c *runCase) bool { return c.Path != Backfill })
	return pgdb.SortedUnique(pgdb.Column(backfills, func(c *runCase) string { return c.Schedule }))
}

// readOutdated finds the stale steps of each period, and those that its running steps need (rule 2).
func (r *reader) readOutdated(ctx context.Context) error {
	if !slices.ContainsFunc(r.cases, (*runCase).buildsOnEarlierWork) {
		return nil
	}
	byTree, err := r.readStale(ctx)
	if err != nil || len(byTree) == 0 {
		return err
	}
	for _, c := range r.cases {
		current := c.record.Root
		if c.Period.Kind == "" {
			current = c.Tree
		}
		c.addStale(byTree[current])
	}
	return r.readOutdatedNeeds(ctx, byTree)
}

// addStale notes the stale steps of the case's own period. A request to repeat one of them has the finding pending instead.
func (c *runCase) addStale(steps []staleStep) {
	c.outdated = map[string]tree.Remedy{}
	c.outdatedNeeds = map[string][]outdatedNeed{}
	c.foreseen = map[string]bool{}
	c.foreseenNeeds = map[string][]outdatedNeed{}
	for _, s := range steps {
		if s.isOutdated() {
			c.outdated[s.Step] = s.repair
		} else {
			c.foreseen[s.Step] = !s.Requested
		}
	}
}

// neededPeriod is a period with stale steps that the action leaves as they are.
type neededPeriod struct {
	steps     []staleStep
	requested bool // an earlier request is going to run it again
}

// unrepairedSQL lists the steps of the runs $1 that meet no need, as need_state decides, although earlier work of theirs may stand. It uses
// period_steps_pkey.
const unrepairedSQL = `SELECT job_id FROM {s}.period_steps WHERE root_id = ANY ($1::bigint[])
	AND state <> 'skipped' AND (unrepaired OR state <> 'completed')`

func (r *reader) readOutdatedNeeds(ctx context.Context, byTree map[tree.ID][]staleStep) error {
	declared, byPlace := needsOf(r.cases)
	if len(declared) == 0 {
		return nil
	}
	byRoot, err := period.OfTrees(ctx, r.db, r.tx, slices.Collect(maps.Keys(byTree)))
	if err != nil {
		return err
	}
	// To find the periods that a need covers is the costly part, and a repair of all outdated steps leaves nothing to look for.
	var runs []period.Run
	isLeft := map[[2]string]bool{} // by schedule and step, where "" is any
	for root, run := range byRoot {
		byTree[root] = pgdb.Without(byTree[root], func(s staleStep) bool { return !staysAsInput(s.Work, byPlace[place{run.Schedule, run.Key}]) })
		for _, s := range byTree[root] {
			isLeft[[2]string{run.Schedule, s.Step}] = true
		}
		if len(byTree[root]) > 0 {
			isLeft[[2]string{run.Schedule, ""}] = true
			runs = append(runs, run)
		}
	}
	declared = pgdb.Without(declared, func(d needs.Declared) bool { return !isLeft[[2]string{d.Need.Schedule, d.Need.Step}] })
	if len(declared) == 0 {
		return nil
	}
	isNeeded := pgdb.SetOf(pgdb.Column(declared, func(d needs.Declared) string { return d.Need.Schedule }))
	runs = pgdb.Without(runs, func(run period.Run) bool { return !isNeeded[run.Schedule] })
	pending, err := standing.ReadPending(ctx, r.db, r.tx, pgdb.Column(runs, func(run period.Run) string { return run.Schedule }),
		pgdb.Column(runs, func(run period.Run) period.Period { return run.Period }))
	if err != nil {
		return err
	}
	ids, err := r.db.QueryIDsTx(ctx, r.tx, unrepairedSQL, pgdb.Column(runs, func(run period.Run) int64 { return int64(run.Root) }))
	if err != nil {
		return err
	}
	unrepaired := pgdb.SetOf(ids)
	needed := map[place]neededPeriod{}
	own := pgdb.SetOf(r.backfilled())
	for i, run := range runs {
		isRequest := func(w standing.PendingWork) bool {
			isOwn := w.Source == standing.PendingBackfill && own[run.Schedule]
			return w.Source != standing.PendingRun && !isOwn
		}
		needed[place{run.Schedule, run.Key}] = neededPeriod{steps: byTree[run.Root], requested: slices.ContainsFunc(pending[i], isRequest)}
	}
	return needs.EachCovered(ctx, r.db, r.tx, declared, func(d needs.Declared, p period.Period) {
		for _, c := range byPlace.having(d) {
			c.addOutdatedNeed(d, needed[place{d.Need.Schedule, p.Key}], unrepaired)
		}
	})
}

// staysAsInput reports whether others could build on a stale step, given the cases of its period. A skipped step meets needs even
// if its work is doubtful.
func staysAsInput(s *standing.Work, cases []*runCase) bool {
	isRepeated := slices.ContainsFunc(cases, func(c *runCase) bool { return c.actions[s.Step] == Run })
	return !isRepeated && (s.State == standing.Completed || s.Recorded == period.Skipped)
}

// addOutdatedNeed notes the stale steps that a need names, unless the step waits for an earlier request instead (rule 3). A new tree
// does. One that goes on may be older than the request, so outdated work is reported all the same.
func (c *runCase) addOutdatedNeed(d needs.Declared, p neededPeriod, unrepaired map[int64]bool) {
	isNew := !c.Path.isInPlace()
	awaitsRequests := isNew || !c.selected().regular
	for _, s := range p.steps {
		need := outdatedNeed{s.StepRef, s.repair, unrepaired[int64(s.Job)]}
		switch {
		case d.Need.Step != "" && d.Need.Step != s.Step:
		case s.isOutdated() && p.requested && isNew:
		case s.isOutdated():
			c.outdatedNeeds[d.Step] = append(c.outdatedNeeds[d.Step], need)
		case need.unmet, s.Requested && awaitsRequests:
		default:
			c.foreseenNeeds[d.Step] = append(c.foreseenNeeds[d.Step], need)
		}
	}
}

func (c *runCase) buildsOnEarlierWork() bool {
	return len(c.running()) < len(c.Steps) || len(c.declaredNeeds()) > 0
}

// declaredNeeds returns the needs of the steps that run.
func (c *runCase) declaredNeeds() (declared []needs.Declared) {
	for _, s := range c.running() {
		for _, need := range c.schedule.needs[s.Name] {
			if need.Previous {
				need.Schedule = c.Schedule
				need.Step = s.Name
			}
			declared = append(declared, needs.Declared{Schedule: c.Schedule, Step: s.Name, Period: c.Period, Need: need})
		}
	}
	return declared
}
