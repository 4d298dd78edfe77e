package bulk

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/idscan"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/downstream"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Bounds of the plan of a bulk rerun.
const (
	maxRerunTrees   = 1_000_000 // selected trees, whose ids are held in memory
	maxCheckedTrees = 1_000     // trees that get a dry run; the others are checked only in their turn
	listedPerReason = 3         // refusals, so that a frequent reason does not hide the others
)

// RerunPlan is what a bulk rerun would do. Package store documents the counts.
type RerunPlan struct {
	Spec     RerunSpec // its relative times are resolved
	Selected []tree.ID // the trees of the matching jobs, oldest first
	Trees    []tree.ID // those that are not refused, in the order in which they are rerun

	Jobs, Unevaluated, Unchecked int64
	Repeated, Reused, OnceOnly   int64
	First                        []rerun.Result
	Refused                      int64
	RefusedBy                    map[deadletter.RefusedBecause]int64
	Refusals                     []deadletter.Refusal
	Warnings                     []string
	Findings                     rerun.Findings
	LeftUndone                   string // as in [dlqtype.RerunBulk]

	Skipped, CancelledJobs, CancelledDeadLetters, Outdates int64

	downstream   *downstream.Plan // nil: the trees are all that it reruns
	refusedTrees []tree.ID

	newestRun tree.ID
	ownMatch  map[tree.ID]bool // the trees in which a job matches that is not a reused copy
}

func (p *RerunPlan) parameters() *dlqtype.RerunBulk {
	o := p.Spec.Options
	o.From, o.Strict, o.DryRun = 0, false, false // they concern only the plan
	return &dlqtype.RerunBulk{
		Where: p.Spec.Where, Queues: p.Spec.Queues, RerunOptions: o, Unevaluated: p.Unevaluated, Downstream: p.downstream != nil, LeftUndone: p.LeftUndone,
	}
}

// rules returns how the plan makes the dry run of a tree.
func (p *RerunPlan) rules() rerun.Selected {
	o := p.parameters().RerunOptions
	o.DryRun = true
	return rerun.Selected{Options: o, NewestRun: p.newestRun, Asked: askedBy(p.Spec.Where, o)}
}

// asked returns what the request says about the trees that it selects.
func (p RerunSpec) asked() gate.Request {
	r := askedBy(p.Where, p.Options)
	r.NamesRun = r.NamesRun || p.Tree != 0
	r.NamesSchedule = r.NamesSchedule || p.Schedule != ""
	r.FillsIn = p.Schedule != "" && !p.Backfill.Rerun
	return r
}

func askedBy(conditions []string, o rerun.Options) gate.Request {
	s := where.Texts(conditions).Selection()
	return gate.Request{Allow: o.Allow, RepeatOnceOnly: o.RepeatOnceOnly, NamesRun: s.Requires("id", "root"), NamesSchedule: s.Requires("schedule")}
}

// AddLeftOut adds what another node's plan leaves out.
func (p *RerunPlan) AddLeftOut(other *RerunPlan) {
	p.LeftUndone = cmp.Or(p.LeftUndone, other.LeftUndone)
	p.Unevaluated, p.Refused, p.Refusals = p.Unevaluated+other.Unevaluated, p.Refused+other.Refused, append(p.Refusals, other.Refusals...)
	for because, n := range other.RefusedBy {
		p.RefusedBy[because] += n
	}
}

// PlanRerun finds the trees of the jobs that match, and decides which of them to rerun. It takes no locks, and holds no snapshot for
// long. After each part of the scan it calls progress, if not nil, with the number of jobs in that part. Errors: those of
// [RerunSpec.Check], and [tree.ErrStrict].
func PlanRerun(ctx context.Context, db *pgdb.DB, spec RerunSpec, progress func(examined int)) (*RerunPlan, error) {
	if err := spec.Check(); err != nil {
		return nil, err
	}
	p := &RerunPlan{Spec: spec, RefusedBy: map[deadletter.RefusedBecause]int64{}}
	err := p.selectTrees(ctx, db, progress)
	stages := []func(context.Context, *pgdb.DB) error{p.compareRuns, p.orderByPeriod, p.checkTrees, p.warnOfOpenOperations, p.checkExpiredRuns}
	for _, stage := range stages {
		if err == nil {
			err = stage(ctx, db)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("plan a bulk rerun: %w", err)
	}
	return p, p.checkStrict(p.LeftUndone)
}

// checkStrict fails a strict plan that has a finding or leaves work out. That is known before the operation starts, so it does not start.
// leftOut names any such work besides the refused trees.
func (p *RerunPlan) checkStrict(leftOut string) error {
	if p.Refused > 0 {
		leftOut = human.Plural(p.Refused, "tree") + " (" + string(p.Refusals[0].Because) + ")"
	} else if p.Unevaluated > 0 {
		leftOut = human.Plural(p.Unevaluated, "job") + " that could not be evaluated"
	}
	return gate.StrictPlan(p.Spec.Strict, p.Findings.All, leftOut)
}

// rootsSQL returns the trees of the jobs $1, whether the root is one of them, whether one of them is not a reused copy, and whether
// the tree is a failure job. It uses history_id and the primary keys, without locks.
const rootsSQL = `SELECT j.root_id, bool_or(j.root_id = u.id), bool_or(j.own), (SELECT true FROM {s}.failure_jobs WHERE job_id = j.root_id) IS TRUE
	FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (
		SELECT root_id, ` + jobsql.ReusedFrom + ` IS NULL AS own FROM {s}.history j WHERE id = u.id
		UNION ALL SELECT root_id, true FROM {s}.dead_jobs WHERE id = u.id UNION ALL SELECT root_id, true FROM {s}.jobs WHERE id = u.id
		UNION ALL SELECT root_id, true FROM {s}.dismissed_jobs WHERE id = u.id LIMIT 1) j
	GROUP BY j.root_id`

// selectTrees sets Selected, with the scan that a search uses.
func (p *RerunPlan) selectTrees(ctx context.Context, db *pgdb.DB, progress func(int)) error {
	now, err := deadletter.Now(ctx, db)
	if err != nil {
		return err
	}
	if p.Spec.Where, err = where.Fix(p.Spec.Where, now); err != nil {
		return err
	}
	query := idscan.Query{
		Tables: []where.Table{where.Jobs, where.DeadJobs, where.DismissedJobs, where.History},
		Filter: control.JobConditions(storetype.JobFilter{Queues: p.Spec.Queues, CreatedBefore: p.Spec.CreatedBefore}),
	}
	if query.Where, err = where.Parse(p.Spec.Where); err != nil {
		return err
	}
	type matchingTree struct {
		ID                             tree.ID
		ByRoot, ByOwnJob, IsFailureJob bool
	}
	failureJobs := map[tree.ID]bool{}
	p.ownMatch = map[tree.ID]bool{}
	roots := map[tree.ID]bool{} // true if the root itself matches
	err = idscan.Each(ctx, db, query, func(m idscan.Matches) error {
		p.Jobs, p.Unevaluated = p.Jobs+int64(len(m.IDs)), p.Unevaluated+int64(len(m.Unevaluated))
		for ids := range slices.Chunk(m.IDs, MaxIDs) {
			found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[matchingTree], rootsSQL, pgdb.Bigints(ids))
			if err != nil {
				return err
			}
			for _, root := range found {
				if root.IsFailureJob {
					failureJobs[root.ID] = true
					continue
				}
				p.ownMatch[root.ID] = p.ownMatch[root.ID] || root.ByOwnJob
				roots[root.ID] = roots[root.ID] || root.ByRoot
			}
		}
		if len(roots)+len(failureJobs) > maxRerunTrees {
			return fmt.Errorf("%w: more than %d trees match; add a condition, such as a range of times", jobsql.ErrBadFilter, maxRerunTrees)
		}
		if progress != nil {
			progress(m.Examined)
		}
		return nil
	})
	p.Selected = slices.Sorted(maps.Keys(roots))
	if len(failureJobs) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("matching failure jobs are left out (%d), because each belongs to one failure", len(failureJobs)))
	}
	p.warnOfDescendants(roots)
	return err
}

// warnOfDescendants is for a condition that seems to be meant for roots, but also selects other trees. For example, args.site!=7
// holds for every step that has no site.
func (p *RerunPlan) warnOfDescendants(rootMatches map[tree.ID]bool) {
	others := slices.DeleteFunc(slices.Clone(p.Selected), func(root tree.ID) bool { return rootMatches[root] })
	if len(others) > 0 && len(others) < len(p.Selected) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the conditions select %d of %d trees only through a job below the root, such as tree %d; "+
			"to test only roots, as a list of trees does, add the condition parent=null", len(others), len(p.Selected), others[0]))
	}
}

// compareRuns sets Trees. Of several selected runs of one tree it keeps at most the latest, so that the work is repeated once.
func (p *RerunPlan) compareRuns(ctx context.Context, db *pgdb.DB) (err error) {
	if p.newestRun, err = rerun.NewestRun(ctx, db, db.Autocommit()); err != nil {
		return err
	}
	rules := p.rules()
	for roots := range slices.Chunk(p.Selected, entriesPerList) {
		var candidates []rerun.Candidate
		err := db.Transact(ctx, pgdb.TxOptions{Snapshot: true}, func(tx pgx.Tx) (err error) {
			candidates, err = rules.Candidates(ctx, db, pgdb.PgxTx(tx), pgdb.Bigints(roots))
			return err
		})
		if err != nil {
			return err
		}
		for _, c := range candidates {
			if c.Refused == nil && !p.ownMatch[c.Root] {
				c.Refused = rules.RefuseRepaired(c)
			}
			if !p.selectsLaterRun(c) && !p.refuse(c.Root, c.Refused) {
				p.Trees = append(p.Trees, c.Root)
			}
		}
	}
	return nil
}

// orderByPeriod sorts the runs of each schedule by their periods, within the places that they have in Trees. Ids do not give that
// order, because a backfill or a rerun makes a new tree for an old period.
func (p *RerunPlan) orderByPeriod(ctx context.Context, db *pgdb.DB) error {
	places := map[string][]int{}
	runs := map[string][]period.RunName{}
	for roots := range slices.Chunk(p.Trees, entriesPerList) {
		found, err := period.RunNames(ctx, db, db.Autocommit(), roots)
		if err != nil {
			return err
		}
		for _, r := range found {
			place, _ := slices.BinarySearch(p.Trees, r.Root)
			places[r.Schedule] = append(places[r.Schedule], place)
			runs[r.Schedule] = append(runs[r.Schedule], r)
		}
	}
	for name, list := range runs {
		slices.SortFunc(list, period.RunName.Compare)
		for i, r := range list {
			p.Trees[places[name][i]] = r.Root
		}
	}
	return nil
}

func (p *RerunPlan) selectsLaterRun(c rerun.Candidate) bool {
	return slices.ContainsFunc(c.Runs, func(run tree.ID) bool {
		_, selected := slices.BinarySearch(p.Selected, run)
		return selected && run > c.Root
	})
}

// refuse reports whether err is a refusal, and if so counts it.
func (p *RerunPlan) refuse(root tree.ID, err error) bool {
	refusal, refused := rerun.AsRefusal(root, err)
	if !refused {
		return false
	}
	p.refusedTrees = append(p.refusedTrees, root)
	p.Refused++
	p.RefusedBy[refusal.Because]++
	if p.RefusedBy[refusal.Because] <= listedPerReason {
		p.Refusals = append(p.Refusals, refusal)
	}
	return true
}

// checkTrees makes a dry run of the oldest trees, and removes those that it refuses.
func (p *RerunPlan) checkTrees(ctx context.Context, db *pgdb.DB) (err error) {
	rules := p.rules()
	checked := min(len(p.Trees), maxCheckedTrees)
	if p.Spec.Strict { // any tree may have a finding
		checked = len(p.Trees)
	}
	var planned []rerun.Result
	for _, root := range p.Trees[:checked] {
		var r rerun.Result
		err := db.Transact(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Snapshot: true}, func(tx pgx.Tx) (err error) {
			r, err = rules.Run(ctx, db, pgdb.PgxTx(tx), root, storetype.By{})
			return err
		})
		if p.refuse(root, err) {
			continue
		} else if err != nil {
			return fmt.Errorf("tree %d: %w", root, err)
		}
		if len(planned) >= maxCheckedTrees {
			r.Jobs = nil // to save memory
		}
		planned = append(planned, r)
	}
	verdict, err := rerun.Judge(ctx, db, db.Autocommit(), planned...)
	if err != nil {
		return err
	}
	p.Findings = verdict.Findings
	var accepted []tree.ID
	steps := map[tree.ID][]string{}
	var warnings rerun.WarningSummary
	for i, r := range planned {
		if p.refuse(r.Source, verdict.Stops[i]) {
			continue
		}
		accepted = append(accepted, r.Source)
		p.Repeated, p.Reused, p.OnceOnly = p.Repeated+int64(r.Repeated), p.Reused+int64(r.Reused), p.OnceOnly+int64(r.OnceOnly)
		p.Skipped += int64(len(r.Skipped))
		p.CancelledJobs += int64(r.CancelledJobs)
		p.CancelledDeadLetters += int64(r.CancelledDeadLetters)
		warnings.Add(r)
		if r.Schedule != "" {
			steps[r.Source] = verdict.Assessed.Changing(r.Source, r.Steps)
		}
		if len(p.First) < maxListed {
			p.First = append(p.First, r)
		}
	}
	p.Unchecked, p.Trees = int64(len(p.Trees)-checked), append(accepted, p.Trees[checked:]...)
	p.Warnings = append(p.Warnings, warnings.Lines()...)
	p.Outdates, err = standing.Outdates(ctx, db, db.Autocommit(), steps)
	return err
}

// openRerunsSQL finds the unfinished bulk reruns that have yet to reach one of the trees $1. It scans rerun_bulks and uses
// job_bulk_entries_pkey, without locks.
const openRerunsSQL = `SELECT id FROM {s}.rerun_bulks b WHERE finished_at IS NULL AND EXISTS (
	SELECT unnest(ids) FROM {s}.job_bulk_entries WHERE bulk_id = b.id INTERSECT SELECT unnest($1::bigint[])) ORDER BY id`

// warnOfOpenOperations is for an operator who repeats a command that was interrupted.
func (p *RerunPlan) warnOfOpenOperations(ctx context.Context, db *pgdb.DB) error {
	open, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.FreePlan}, pgx.RowTo[ID], openRerunsSQL, pgdb.Bigints(p.Trees))
	for _, id := range open {
		p.Warnings = append(p.Warnings, fmt.Sprintf("bulk operation %d has yet to rerun some of these trees; "+
			"none is rerun twice, but its pace, canary or pause does not hold back a new operation", id))
	}
	return err
}
