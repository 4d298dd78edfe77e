package downstream

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/store/storetype"
)

// planner makes one plan.
type planner struct {
	*reader
	Plan
	request Request

	sources  []string // the schedules of the selection
	selected []*step
	examined []*step // from which outdated steps are sought
	outdated []*step

	reached    []*run              // in the order of the search
	passedOnce []*step             // the once-only steps at which the search has stopped
	warnings   map[string][]string // the runs to which each applies
}

// NewPlan finds the steps to repeat, in one snapshot and without locks. Errors: [jobsql.ErrBadFilter] for a step that cannot be skipped.
func NewPlan(ctx context.Context, db *pgdb.DB, request Request) (plan *Plan, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Snapshot: true}, func(tx pgx.Tx) error {
		p := &planner{
			reader: newReader(db, pgdb.PgxTx(tx), request.Options, request.Queues), request: request,
			warnings: map[string][]string{},
		}
		err := p.plan(ctx)
		plan = new(p.Plan)
		return err
	})
	return plan, err
}

func (p *planner) plan(ctx context.Context) error {
	if p.request.Schedule != "" {
		p.sources = []string{p.request.Schedule}
	}
	if err := p.selectPeriods(ctx); err != nil {
		return err
	}
	if err := p.selectTrees(ctx, p.request.Trees, false); err != nil {
		return err
	}
	if err := p.selectTrees(ctx, p.request.Examined, true); err != nil {
		return err
	}
	p.sources = pgdb.SortedUnique(p.sources)
	if err := p.findOutdated(ctx); err != nil {
		return err
	}
	if err := p.search(ctx); err != nil {
		return err
	}
	if err := cmp.Or(p.checkSkips(ctx), p.checkRepeats()); err != nil {
		return err
	}
	if err := p.checkRuns(ctx); err != nil {
		return err
	}
	if err := p.warnOfStops(ctx); err != nil {
		return err
	}
	return p.describe(ctx)
}

// eachUser calls visit for the steps that need any of the given ones.
func (p *planner) eachUser(ctx context.Context, steps []*step, visit func(needed, s *step, u user)) error {
	if err := p.readUsers(ctx, steps); err != nil {
		return err
	}
	if err := p.readOlderUsers(ctx, steps); err != nil {
		return err
	}
	usersOf := func(s *step) []user {
		return slices.Concat(p.users[work{s.run.key, s.Name}], p.users[work{s.run.key, ""}])
	}
	var keys []key
	for _, s := range steps {
		for _, u := range usersOf(s) {
			keys = append(keys, u.key)
		}
	}
	if err := p.read(ctx, keys); err != nil {
		return err
	}
	for _, needed := range steps {
		for _, u := range usersOf(needed) {
			for _, s := range p.runs[u.key].byName[u.step] { // a hidden run has none
				visit(needed, s, u)
			}
		}
	}
	return nil
}

// findOutdated finds the outdated steps among the examined ones and all that was built on them.
func (p *planner) findOutdated(ctx context.Context) error {
	seen := map[*step]bool{}
	var next []*step
	var reach func(s *step, outdated bool)
	reach = func(s *step, outdated bool) {
		if outdated && slices.Contains(s.run.marked, s.Name) {
			p.warn(s.run, fmt.Sprintf("outdated steps are left to bulk operation %d, which has yet to repeat them", s.run.markedBy))
		} else if outdated {
			p.outdated = append(p.outdated, s)
		}
		if seen[s] {
			return
		}
		seen[s] = true
		next = append(next, s)
		for _, d := range s.dependents {
			reach(d, false)
		}
	}
	for _, s := range p.examined {
		reach(s, s.Outdated)
	}
	for len(next) > 0 {
		level := next
		next = nil
		if err := p.eachUser(ctx, level, func(_, s *step, u user) { reach(s, u.outdated) }); err != nil {
			return err
		}
	}
	return nil
}

// search decides which steps run. A step that has not started is passed over: it will wait for the new run of what it needs.
func (p *planner) search(ctx context.Context) error {
	for _, r := range p.reached {
		r.reset()
	}
	p.reached = nil
	p.passedOnce = nil
	isReached := map[*run]bool{}
	var undecided []*run // those that have gained starts
	isUndecided := map[*run]bool{}
	start := func(s *step, why rerun.Why) {
		r := s.run
		isGone := r.scope != someSteps && r.fromDefinition && s.isRemoved()
		if r.refused || isGone {
			return
		}
		r.repeat = p.repeatedIn(r)
		if why != rerun.WhySelected && s.staysOnce() {
			p.passedOnce = append(p.passedOnce, s)
			return
		}
		if !isReached[r] {
			isReached[r] = true
			p.reached = append(p.reached, r)
			p.applySkips(r)
			r.asked = p.askedOf(r)
		}
		if why == rerun.WhyOutdated && s.isSkipped() && s.WasSkipped() {
			return // the same request has already repeated the steps after it
		}
		if s.start(why) && !isUndecided[r] {
			isUndecided[r] = true
			undecided = append(undecided, r)
		}
	}
	for _, s := range p.selected {
		start(s, rerun.WhySelected)
	}
	for _, s := range p.outdated {
		start(s, rerun.WhyOutdated)
	}
	for len(undecided) > 0 {
		var level []*step
		for _, r := range undecided {
			level = append(level, r.decide()...)
		}
		undecided = nil
		clear(isUndecided)
		err := p.eachUser(ctx, pgdb.Without(level, (*step).stopsRepair), func(needed, s *step, u user) {
			if u.released && s.hasStarted() {
				start(s, rerun.WhyNeeds)
			}
			s.run.upstreams = pgdb.Union(s.run.upstreams, []string{needed.run.schedule})
			if s.Why == rerun.WhySelected && s.run.from != 0 { // all of the step was built on the old data
				s.run.from = 0
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// askedOf returns what the request says of one run. It names at most the schedules of the selection.
func (p *planner) askedOf(r *run) gate.Request {
	asked := p.request.Asked
	asked.NamesSchedule = (asked.NamesSchedule || asked.NamesRun) && slices.Contains(p.sources, r.schedule)
	asked.NamesRun = r.isNamed
	asked.FillsIn = asked.FillsIn && (r.scope == newRun || r.scope == restOfRun)
	return asked
}

// checkRuns leaves out the runs that cannot be repeated, and then those that the gate stops. They repeat nothing, so it then searches again
// for what is still reached.
func (p *planner) checkRuns(ctx context.Context) error {
	before := len(p.LeftOut)
	repeated := pgdb.Without(p.reached, func(r *run) bool { return !r.repeats })
	for _, r := range repeated {
		var err error
		r.dryRun, err = p.checkRun(ctx, r)
		r.refused = p.leaveOut(LeftOut{Schedule: r.schedule, Period: r.name(), Tree: r.root}, err)
		if err != nil && !r.refused {
			return fmt.Errorf("tree %d: %w", r.root, err)
		}
	}
	if len(p.LeftOut) == before {
		if err := p.judge(ctx, repeated); err != nil || len(p.LeftOut) == before {
			return err
		}
	}
	if err := p.search(ctx); err != nil {
		return err
	}
	return p.checkRuns(ctx)
}

// judge passes all new trees through the gate at once, and leaves out those that it stops.
func (p *planner) judge(ctx context.Context, runs []*run) error {
	v, err := rerun.Judge(ctx, p.db, p.tx, pgdb.Column(runs, (*run).result)...)
	if err != nil {
		return err
	}
	for i, r := range runs {
		r.refused = p.leaveOut(LeftOut{Schedule: r.schedule, Period: r.name(), Tree: r.root}, v.Stops[i])
	}
	stops := gate.Stopping(p.Findings.All) // of the runs that are left out already
	p.Findings = rerun.Findings{All: gate.Merge(stops, v.Findings.All), Untold: gate.Merge(stops, v.Findings.Untold)}
	return nil
}

// result returns the dry run, with the planner's intent.
func (r *run) result() rerun.Result {
	result := r.dryRun
	result.Intent = r.intent()
	return result
}

// checkRun returns the refusal of a run whose steps are decided, or its dry run if it needs one.
func (r *reader) checkRun(ctx context.Context, run *run) (rerun.Result, error) {
	if err := cmp.Or(run.check(r.Options), run.checkFailedSkips()); err != nil {
		return rerun.Result{}, err
	}
	if !run.needsDryRun() {
		return rerun.Result{}, nil
	}
	return r.insert(ctx, run, gate.Turn{}, storetype.By{})
}

// leaveOut reports whether err is a refusal, and if so lists the run.
func (p *planner) leaveOut(l LeftOut, err error) bool {
	refusal, refused := rerun.AsRefusal(l.Tree, err)
	if refused {
		l.Because = refusal.Because
		l.Detail = strings.TrimPrefix(refusal.Detail, fmt.Sprintf("tree %d: ", l.Tree))
		p.LeftOut = append(p.LeftOut, l)
	}
	return refused
}

func (p *planner) warn(r *run, text string) {
	p.warnings[text] = append(p.warnings[text], r.schedule+" "+r.name())
}

// describe fills in the plan.
func (p *planner) describe(ctx context.Context) error {
	var now time.Time
	if err := pgdb.QueryTx(ctx, p.tx, `SELECT now()`, nil, pgdb.ScanTxRow(&now)); err != nil {
		return err
	}
	place := map[string]int{}
	for i, r := range slices.Backward(p.reached) {
		place[r.schedule] = i
	}
	slices.SortFunc(p.reached, func(a, b *run) int {
		return cmp.Or(cmp.Compare(place[a.schedule], place[b.schedule]), a.Start.Compare(b.Start), cmp.Compare(a.Position, b.Position))
	})
	var summary rerun.WarningSummary
	for _, r := range p.reached {
		p.warnOfRun(r)
		if !r.repeats {
			continue
		}
		summary.Add(r.dryRun)
		planned := Run{
			Schedule: r.schedule, Period: r.period(), Name: r.name(), Tree: r.root, Scope: r.scope, From: r.from, Earlier: r.earlier,
			Skipped: r.names(func(s *step) bool { return s.Skipped }), Upstreams: r.upstreams, Repeat: r.repeated(),
			Starts: r.names(func(s *step) bool { return s.Start != "" && s.Why != "" }), FromDefinition: r.fromDefinition,
			CancelledJobs: r.dryRun.CancelledJobs, CancelledDeadLetters: r.dryRun.CancelledDeadLetters,
			Stopped: r.givenUp || r.state == period.Cancelled, replaces: r.replacesTree(), NewStep: r.gainsStep,
			Asked: r.asked, PlannedAt: now,
		}
		changed := map[*step]bool{}
		for _, s := range r.steps {
			if s.Runs() {
				wasFresh := s.state == period.Completed && !s.Outdated && !r.undone && !s.staysOnce()
				planned.Steps = append(planned.Steps, Step{s.Name, s.Why, wasFresh, s.followsChange(changed)})
			} else if s.Skipped && s.End == endstate.Live {
				planned.skippedJobs = append(planned.skippedJobs, int64(s.Job))
			}
		}
		p.Runs = append(p.Runs, planned)
	}
	for _, text := range slices.Sorted(maps.Keys(p.warnings)) {
		p.Warnings = append(p.Warnings, text+" ("+listSome(pgdb.SortedUnique(p.warnings[text]), 3)+")")
	}
	p.Warnings = append(p.Warnings, summary.Lines()...)
	p.StaysOutdated = p.staysOutdated()
	p.Findings.All = gate.Merge(p.Findings.All, p.onceFindings())
	p.Findings.Untold = gate.Merge(p.Findings.Untold, p.onceFindings())
	return nil
}

func (r *run) period() period.Period {
	return period.Period{Key: r.Key, Value: r.value, Tick: r.tick.UTC()}
}

func (p *planner) warnOfRun(r *run) {
	for _, s := range r.steps {
		isOpen := s.Job != 0 && !s.IsDone() && s.state != period.Dismissed
		switch {
		case s.Why == "" && s.Start != "" && !r.repeats: // otherwise the dry run says so
			p.warn(r, "steps that an operator completed keep their results; to run one, rerun from it")
		case s.Why == "":
		case s.Skipped && r.repeats && isOpen:
			p.warn(r, "work stays undone, because the skipped step "+r.schedule+":"+s.Name+" has not completed")
		case s.isSkipped():
			p.warn(r, "the skipped step "+r.schedule+":"+s.Name+" is not brought up to date, nor is a step that only follows from it")
		case s.Why == rerun.WhyInput && s.Superseded:
			p.warn(r, "further steps run because repeated steps read their results, and another tree of the period has run them since")
		case s.Why == rerun.WhyInput:
			p.warn(r, "further steps run because repeated steps read their results, which are not stored; to go without one, skip it and allow absent_input")
		case s.WasSkipped() && r.scope != newRun && !r.needsDryRun(): // a dry run says so too
			p.warn(r, "the step "+r.schedule+":"+s.Name+" runs although the old tree skipped it, unless it is skipped again")
		case s.waived:
			p.warn(r, "steps wait again for needs that were waived")
		}
	}
	if !r.repeats {
		return
	}
	switch {
	case r.scope == newRun:
	case r.hasExpired():
		p.warn(r, "runs whose jobs have expired get the current definition, and it is not known whether they had once-only effects")
	case r.fromDefinition:
		p.warn(r, "runs that are older than their needs get the current definition")
	}
	if r.state == period.Running && r.replacesTree() {
		p.warn(r, "runs in progress are replaced as soon as none of their jobs is running")
	}
	if r.markedBy != 0 {
		p.warn(r, fmt.Sprintf("bulk operation %d has yet to repeat steps of the same runs, and what needs those steps waits for it too", r.markedBy))
	}
}
