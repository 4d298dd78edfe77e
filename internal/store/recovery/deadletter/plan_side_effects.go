package deadletter

import (
	"cmp"
	"context"
	"slices"
	"sync"

	sq "github.com/Masterminds/squirrel"

	"github.com/coppicehq/coppice/internal/store/base/gate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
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

	Stranded  int // jobs of pipeline files that are detached, and cannot run outside their runs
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

	Outlook       gate.Outlook     // of the scheduled runs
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

// Add adds the side effects in other trees. It replaces the lists, which s may share.
func (s *SideEffects) Add(more SideEffects) {
	s.Cancelled += more.Cancelled
	s.CancelledKinds = pgdb.SortedUnique(slices.Concat(s.CancelledKinds, more.CancelledKinds))
	s.OnlySpares = s.OnlySpares || more.OnlySpares
	s.Rejected += more.Rejected
	s.Rejections = firstN(slices.Concat(s.Rejections, more.Rejections), planSample, func(a, b Rejection) int { return cmp.Compare(a.ID, b.ID) })
	s.Finalizers += more.Finalizers
	s.Incomplete += more.Incomplete
	s.OtherParams += more.OtherParams
	s.Stranded += more.Stranded
	s.Dismissed += more.Dismissed
	s.RunsWithRemovedSteps += more.RunsWithRemovedSteps
	s.RemovedKinds = pgdb.SortedUnique(slices.Concat(s.RemovedKinds, more.RemovedKinds))
	s.Bypassed += more.Bypassed
	byID := func(a, b OptionalStep) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Dependent, b.Dependent))
	}
	s.BypassedSteps = firstN(slices.Concat(s.BypassedSteps, more.BypassedSteps), planExamples, byID)
	s.Overtaken = firstN(slices.Concat(s.Overtaken, more.Overtaken), planExamples, byID)
	s.Interrupted += more.Interrupted
	s.InterruptedJobs = firstN(slices.Concat(s.InterruptedJobs, more.InterruptedJobs), planSample, cmp.Compare[tree.ID])
	s.OtherFailures += more.OtherFailures
	s.WholeTrees = s.WholeTrees || more.WholeTrees
	s.MarkedDone += more.MarkedDone
	s.Local += more.Local
	s.Outlook = s.Outlook.Plus(more.Outlook)
	s.ScheduledRuns += more.ScheduledRuns
	s.Periods = firstN(slices.Concat(s.Periods, more.Periods), planExamples, period.RunName.Compare)
}

// addPeriods names the scheduled runs among the restored trees, and passes them through the gate.
func (p *planner) addPeriods(ctx context.Context, rs *readSet) error {
	runs := p.states.toAssess(rs.chosen)
	if len(runs) == 0 {
		return nil
	}
	names, err := period.RunNames(ctx, p.db, p.tx, treeIDs(runs))
	if err != nil {
		return err
	}
	assessed, err := p.states.assess(ctx, rs)
	p.plan.sideEffects.Add(SideEffects{ScheduledRuns: len(names), Periods: names, Outlook: assessed})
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

// addSideEffects finds the side effects of a batch.
func (p *planner) addSideEffects(ctx context.Context, rs *readSet, e *entrySet, alike map[int64]int) error {
	var s SideEffects
	var id int64
	err := p.eachDead(ctx, pgdb.SortedKeys(rs.detached), sq.Select("d.id").Where(jobsql.InPipelineFile("d")),
		pgdb.ScanEach([]any{&id}, func() { s.Stranded += 1 + alike[id] }))
	if err == nil {
		err = p.findCancelled(ctx, rs, e, &s)
	}
	if err == nil {
		s.Finalizers, err = p.countGoingOn(ctx, rs)
	}
	if err == nil {
		err = p.findOverruled(ctx, rs, e, &s)
	}
	if err == nil {
		s.OtherParams, err = p.countOtherParams(ctx, rs)
	}
	if err == nil {
		err = p.findRemovedSteps(ctx, rs, &s)
	}
	if err == nil {
		err = p.findOptional(ctx, rs, e, &s)
	}
	p.plan.sideEffects.Add(s)
	return err
}

func (p *planner) findRemovedSteps(ctx context.Context, rs *readSet, s *SideEffects) error {
	byRun, err := schedule.RemovedSteps(ctx, p.db, p.tx, rs.chosen)
	s.RunsWithRemovedSteps = len(byRun)
	for _, kinds := range byRun {
		s.RemovedKinds = append(s.RemovedKinds, kinds...)
	}
	return err
}

// findCancelled examines the dead letters that are skipped.
func (p *planner) findCancelled(ctx context.Context, rs *readSet, e *entrySet, s *SideEffects) error {
	var id int64
	var kind string
	var protected, unmatched bool
	q := sq.Select("d.id", "d.kind", isProtected).Column(p.unmatched())
	return p.eachDead(ctx, pgdb.SortedKeys(rs.skip.jobs), q, pgdb.ScanEach([]any{&id, &kind, &protected, &unmatched}, func() {
		if protected {
			s.Dismissed++
		}
		if _, isEntry := e.info[id]; unmatched && !isEntry {
			job := rs.skip.jobs[id]
			s.Cancelled++
			s.CancelledKinds = append(s.CancelledKinds, kind)
			s.OnlySpares = s.OnlySpares || (!p.o.Only && job.dead == 0 && !rs.skip.has(job.parent))
		}
	}))
}

// goingOnSQL counts the finalizers that run without the dead letters $1: live ones, and those of the parents $2 that are dead or are among
// the reopened jobs $3. It uses the primary keys and jobs_tree, without locks.
var goingOnSQL = sync.OnceValue(func() string {
	return `SELECT count(*) + (SELECT count(*) FROM unnest($2::bigint[]) AS u(id) WHERE u.id = ANY ($3::bigint[])
		OR (SELECT (` + jobsql.RequiresChildren("p.meta") + `) IS NOT TRUE FROM {s}.dead_jobs p WHERE p.id = u.id))
	FROM (` + jobsql.AffectedWithout(`SELECT d.* FROM unnest($1::bigint[]) AS u(id)
		CROSS JOIN LATERAL (SELECT `+jobsql.LeavingColumns+` FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`) + `) f WHERE NOT cancelled`
})

// countGoingOn counts the finalizers that run without the dead letters that are skipped.
func (p *planner) countGoingOn(ctx context.Context, rs *readSet) (n int, err error) {
	if parents := pgdb.Without(pgdb.SortedKeys(rs.skip.perParent), rs.skip.has); len(parents) > 0 {
		args := []any{pgdb.SortedKeys(rs.skip.jobs), parents, pgdb.SortedKeys(rs.reopened)}
		err = pgdb.QueryTx(ctx, p.tx, p.db.SQL(goingOnSQL()), args, pgdb.ScanTxRow(&n))
	}
	return n, err
}

// findOverruled finds the rejected steps that would be restored, and whose trees then go on unless somebody rejects them again in time.
func (p *planner) findOverruled(ctx context.Context, rs *readSet, e *entrySet, s *SideEffects) error {
	trees := e.branched(e.roots)
	if len(trees) == 0 || len(rs.chosen) == 0 {
		return nil
	}
	var ids []int64
	picked, _ := rs.pickedParams()
	if err := rejectionsSQL().query(ctx, p.db, p.tx, scanIDs(&ids), picked, params{"trees": trees}); err != nil {
		return err
	}
	var r Rejection
	text := sq.ConcatExpr("left(coalesce((", knownField("error").Value(where.DeadJobs, "d"), ") #>> '{}', ''), 300)")
	q := sq.Select("d.id").Column(text).Where("d.skip_on_timeout")
	return p.eachDead(ctx, pgdb.Without(ids, rs.skip.has), q, pgdb.ScanEach([]any{&r.ID, &r.Error}, func() {
		s.Rejected++
		s.Rejections = append(s.Rejections, r)
	}))
}
