package deadletter

import (
	"cmp"
	"context"
	"slices"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// SideEffects are consequences of a retry that its counts do not show, and that the operator may not intend.
type SideEffects struct {
	Cancelled      int      // dead letters that are cancelled as superseded, although they are not selected
	CancelledKinds []string // their kinds, in order
	OnlySpares     bool     // the option Only would spare some of them

	Rejected   int         // rejected signal steps that are asked again, and are skipped if nobody answers
	Rejections []Rejection // the first few

	Finalizers int // that go on without the results of superseded children
	Incomplete int // restored finalizers that had already lost children

	OtherParams int // dead letters of pipeline files that are superseded by a run with other params

	Dismissed int // superseded dead letters that are kept as dismissed, for their queues' archives or floors

	RunsWithRemovedSteps int      // scheduled runs that would wait for a step that no longer exists
	RemovedKinds         []string // the kinds of those steps, in order

	Bypassed      int            // optional steps whose dependents have gone on without them
	BypassedSteps []OptionalStep // the first few
	Overtaken     []OptionalStep // the first few whose dependents return without them

	Interrupted     int       // jobs of pipeline files whose only attempt was interrupted
	InterruptedJobs []tree.ID // the first few

	OtherFailures int  // unselected dead letters that return, and had failed themselves
	WholeTrees    bool // the option Only is not set, and would spare some unselected ones
	MarkedDone    int  // dead letters whose interrupted effect an edit marks as done
	Local         int  // jobs of "coppice run"

	AllowsUndecided bool // the option Allow has tree.FindingUndecided

	OnceOnly int // restored once-only jobs

	Divided         int // trees that return in parts, because of the pace
	DividedInCanary int // other trees that do so if the canary takes them
	Undivided       int // trees of such a size that must return at once

	Outlook       gate.Outlook     // what the gate has found or judged
	ScheduledRuns int              // restored trees that have a period
	Periods       []period.RunName // the first few, by schedule and period
}

// Rejection is a rejected signal step.
type Rejection struct {
	ID    tree.ID
	Error string // says who rejected it, and why; "": it is hidden
}

// SideEffectsOf returns the side effects of a planned retry.
func SideEffectsOf(p *RestorePlan) SideEffects { return p.sideEffects }

// add adds the side effects in other trees. It replaces the lists, which s may share.
func (s *SideEffects) add(more SideEffects) {
	s.Cancelled += more.Cancelled
	s.CancelledKinds = pgdb.SortedUnique(slices.Concat(s.CancelledKinds, more.CancelledKinds))
	s.OnlySpares = s.OnlySpares || more.OnlySpares
	s.Rejected += more.Rejected
	s.Rejections = firstN(slices.Concat(s.Rejections, more.Rejections), planSample, func(a, b Rejection) int { return cmp.Compare(a.ID, b.ID) })
	s.Finalizers += more.Finalizers
	s.Incomplete += more.Incomplete
	s.OtherParams += more.OtherParams
	s.Dismissed += more.Dismissed
	s.RunsWithRemovedSteps += more.RunsWithRemovedSteps
	s.RemovedKinds = pgdb.SortedUnique(slices.Concat(s.RemovedKinds, more.RemovedKinds))
	s.Bypassed += more.Bypassed
	s.OnceOnly += more.OnceOnly
	s.Divided += more.Divided
	s.DividedInCanary += more.DividedInCanary
	s.Undivided += more.Undivided
	byID := func(a, b OptionalStep) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Dependent, b.Dependent))
	}
	s.BypassedSteps = firstN(slices.Concat(s.BypassedSteps, more.BypassedSteps), planExamples, byID)
	s.Overtaken = firstN(slices.Concat(s.Overtaken, more.Overtaken), planExamples, byID)
	s.Interrupted += more.Interrupted
	s.InterruptedJobs = firstN(slices.Concat(s.InterruptedJobs, more.InterruptedJobs), planSample, cmp.Compare[tree.ID])
	s.OtherFailures += more.OtherFailures
	s.WholeTrees = s.WholeTrees || more.WholeTrees
	s.AllowsUndecided = s.AllowsUndecided || more.AllowsUndecided
	s.MarkedDone += more.MarkedDone
	s.Local += more.Local
	s.Outlook = s.Outlook.Plus(more.Outlook)
	s.ScheduledRuns += more.ScheduledRuns
	s.Periods = firstN(slices.Concat(s.Periods, more.Periods), planExamples, period.RunName.Compare)
}

// addPeriods names the scheduled runs among the restored trees.
func (p *batchPlanner) addPeriods(ctx context.Context) (err error) {
	runs := p.states.scheduledAmong(p.rs.chosen)
	if len(runs) == 0 {
		return nil
	}
	p.effects.Periods, err = period.RunNames(ctx, p.db, p.tx, treeIDs(runs))
	p.effects.ScheduledRuns = len(p.effects.Periods)
	return err
}

// eachDead reads the dead letters d with the given ids. It uses dead_jobs_pkey and takes no locks.
func (p *planner) eachDead(ctx context.Context, ids []int64, q sq.SelectBuilder, read rowReader) error {
	if len(ids) == 0 {
		return nil
	}
	q = q.PlaceholderFormat(sq.Dollar).FromSelect(sq.Select().Column("unnest(?::bigint[]) AS wanted", ids), "u").
		JoinClause("CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = u.wanted OFFSET 0) d")
	return queryBuilt(ctx, p.db, p.tx, q, read)
}

func (p *batchPlanner) addRemovedSteps(ctx context.Context) error {
	byRun, err := schedule.RemovedSteps(ctx, p.db, p.tx, p.rs.chosen)
	p.effects.RunsWithRemovedSteps = len(byRun)
	for _, kinds := range byRun {
		p.effects.RemovedKinds = append(p.effects.RemovedKinds, kinds...)
	}
	return err
}

// addSkipped examines the dead letters that are skipped.
func (p *batchPlanner) addSkipped(ctx context.Context) error {
	var id int64
	var kind string
	var protected, unmatched bool
	q := sq.Select("d.id", "d.kind", isProtected).Column(p.unmatched())
	return p.eachDead(ctx, pgdb.SortedKeys(p.rs.skip.jobs), q, pgdb.ScanEach([]any{&id, &kind, &protected, &unmatched}, func() {
		if protected {
			p.effects.Dismissed++
		}
		if _, isEntry := p.entries.info[id]; unmatched && !isEntry {
			job := p.rs.skip.jobs[id]
			p.effects.Cancelled++
			p.effects.CancelledKinds = append(p.effects.CancelledKinds, kind)
			isLoneLeaf := job.dead == 0 && !p.rs.skip.has(job.parent)
			p.effects.OnlySpares = p.effects.OnlySpares || (isLoneLeaf && !p.o.Only)
		}
	}))
}

// addParentsOfSkipped counts the jobs that are cancelled with the skipped dead letters, and the finalizers that run without them.
func (p *batchPlanner) addParentsOfSkipped(ctx context.Context) (err error) {
	if p.effects.Finalizers, p.out.Cancelled, err = CountAffected(ctx, p.db, p.tx, pgdb.SortedKeys(p.rs.skip.jobs)); err != nil {
		return err
	}
	// Those are the live ones. Others return with the retry, from the history or as dead letters.
	parents := pgdb.SortedKeys(p.rs.skip.perParent)
	for _, id := range parents {
		if p.rs.reopened[id] {
			p.effects.Finalizers++
		}
	}
	goingOn := sq.Select("d.id").Where("(" + jobsql.RequiresChildren("d.meta") + ") IS NOT TRUE")
	return p.eachDead(ctx, parents, goingOn, pgdb.ScanEach([]any{new(int64)}, func() { p.effects.Finalizers++ }))
}

// addRejections finds the rejected steps that would be restored, and whose trees then go on unless somebody rejects them again in time.
func (p *batchPlanner) addRejections(ctx context.Context) error {
	var r Rejection
	text := sq.ConcatExpr("left(coalesce((", knownField("error").Value(where.DeadJobs, "d"), ") #>> '{}', ''), 300)")
	return p.eachDead(ctx, p.lapsing, sq.Select("d.id").Column(text), pgdb.ScanEach([]any{&r.ID, &r.Error}, func() {
		p.effects.Rejected++
		p.effects.Rejections = append(p.effects.Rejections, r)
	}))
}
