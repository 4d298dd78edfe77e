package gate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// A retry, a completion by hand, a signal and a waiver name jobs, and let an existing run go on. They start more than they name: the retry
// of one row finishes orders:load, which releases payouts:pay in another run. So their intents cover every step that waits for those jobs.

// Job is a job that an action restores, releases or ends.
type Job struct{ ID, Parent, Tree tree.ID }

// MaxReleases bounds the steps that an [Outlook] names.
const MaxReleases = 1_000

// Outlook is what follows if some runs go on.
type Outlook struct {
	Findings []tree.Finding // not merged yet
	Releases []tree.StepRef // the steps of other runs that wait for the jobs, directly or not
	Outdated []tree.StepRef // the completed steps of the jobs' own runs that are outdated

	Stopped map[tree.ID]tree.FindingCode // the trees that a retry must leave out, each with the code of its first stop. Plus drops it
}

// Plus returns the outlook of two parts of an action.
func (o Outlook) Plus(more Outlook) Outlook {
	releases := slices.Concat(o.Releases, more.Releases)
	slices.SortFunc(releases, func(a, b tree.StepRef) int { return cmp.Compare(a.Job, b.Job) })
	releases = slices.Compact(releases)
	return Outlook{
		Findings: slices.Concat(o.Findings, more.Findings), Releases: releases[:min(len(releases), MaxReleases)], Outdated: slices.Concat(o.Outdated, more.Outdated),
	}
}

// Add adds a finding that concerns some of the selected trees.
func (o *Outlook) Add(f tree.Finding, trees ...tree.ID) {
	o.Findings = append(o.Findings, f)
	if !f.Stops {
		return
	}
	if o.Stopped == nil {
		o.Stopped = map[tree.ID]tree.FindingCode{}
	}
	for _, root := range trees {
		o.Stopped[root] = cmp.Or(o.Stopped[root], f.Code)
	}
}

// Admit returns a [*tree.StrictError] if the action must not go ahead.
func (o Outlook) Admit(strict bool) error { return Strict(strict, Merge(o.Findings), "") }

// Resume is [Assess] for a path that names jobs, and that nothing stops. Without jobs, it runs no statement.
func Resume(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, path Path, jobs ...Job) (Outlook, error) {
	return resume(ctx, db, tx, path, Request{}, jobs)
}

// Restore is [Resume] for a retry.
func Restore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, asked Request, jobs ...Job) (Outlook, error) {
	return resume(ctx, db, tx, Retry, asked, jobs)
}

func resume(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, path Path, asked Request, jobs []Job) (Outlook, error) {
	if len(jobs) == 0 {
		return Outlook{}, nil
	}
	r := &reader{db: db, tx: tx}
	var w waits
	var cases []*runCase
	named, err := r.stepsOfJobs(ctx, jobs)
	if err == nil && len(named) > 0 {
		w, err = r.readWaits(ctx, pgdb.SortedUnique(pgdb.Column(named, func(s stepKey) tree.ID { return s.tree })))
	}
	if err == nil {
		cases, err = readCases(ctx, db, tx, w.intents(path, asked, jobs, named))
	}
	outlook := w.outlook(cases, pgdb.SetOf(pgdb.Column(jobs, func(j Job) tree.ID { return j.Tree })))
	if err == nil && path == Complete {
		err = r.addOutdated(ctx, &outlook, named)
	}
	if err != nil {
		return Outlook{}, fmt.Errorf("read the earlier runs: %w", db.ExplainMissing(err))
	}
	return outlook, nil
}

// stepsOfJobsSQL names the steps in which the jobs $2 of the trees $1 lie. It uses the primary keys, without locks.
var stepsOfJobsSQL = sync.OnceValue(func() string {
	return `SELECT DISTINCT u.root, ` + standing.StepOfJob("u.root", "u.job") + ` FROM unnest($1::bigint[], $2::bigint[]) AS u(root, job)
	WHERE (SELECT true FROM {s}.period_runs WHERE root_id = u.root) ORDER BY 1, 2`
})

func (r *reader) stepsOfJobs(ctx context.Context, jobs []Job) (steps []stepKey, err error) {
	trees := map[tree.ID]tree.ID{} // by job. A parent stands for its rows, which may be thousands
	for _, j := range jobs {
		if j.Parent == 0 || j.Parent == j.Tree {
			trees[j.ID] = j.Tree
		} else {
			trees[j.Parent] = j.Tree
		}
	}
	ids := slices.Sorted(maps.Keys(trees))
	roots := pgdb.Column(ids, func(id tree.ID) int64 { return int64(trees[id]) })
	var s stepKey
	err = r.query(ctx, stepsOfJobsSQL(), []any{roots, pgdb.Bigints(ids)}, []any{&s.tree, &s.name}, func() {
		if last := len(steps) - 1; last >= 0 && steps[last] == (stepKey{tree: s.tree}) {
			steps = steps[:last] // a root that returns with its steps only waits for them
		}
		steps = append(steps, s)
	})
	return steps, err
}

// intents returns an intent for each run in which a step is named or waits for one that is.
func (w waits) intents(path Path, asked Request, jobs []Job, named []stepKey) []Intent {
	action := Settle
	runs := map[tree.ID]bool{}
	if path != Complete && path != Signal {
		action = Run
		runs = pgdb.SetOf(pgdb.Column(jobs, func(j Job) tree.ID { return j.ID }))
	}
	steps := map[tree.ID][]Step{}
	for _, s := range named {
		steps[s.tree] = append(steps[s.tree], Step{Name: s.name, Action: action})
	}
	for _, s := range w.behind(named, pgdb.SetOf(named)) {
		steps[s.tree] = append(steps[s.tree], Step{Name: s.name, Action: Run})
	}
	selected := pgdb.SetOf(pgdb.Column(named, func(s stepKey) tree.ID { return s.tree }))
	return pgdb.Column(slices.Sorted(maps.Keys(steps)), func(root tree.ID) Intent {
		in := Intent{Path: path, Asked: asked, Tree: root, Steps: steps[root], Repeats: func(job tree.ID) bool { return runs[job] }}
		if path == Retry && !selected[root] {
			in.Path = release
		}
		return in
	})
}

// outlook judges the selected runs in full. The others were assessed when they were asked for, so only their inputs are in question.
func (w waits) outlook(cases []*runCase, selected map[tree.ID]bool) Outlook {
	var o Outlook
	byTree := map[tree.ID]*runCase{}
	for _, c := range cases {
		byTree[c.Tree] = c
		if selected[c.Tree] {
			for _, f := range c.findings() {
				o.Add(f, c.Tree)
			}
			o.Outdated = append(o.Outdated, c.keptOutdated()...)
		} else {
			o.Findings = append(append(o.Findings, c.outdatedInputs()...), c.unmetNeeds()...)
			o.Releases = append(o.Releases, pgdb.Column(c.running(), func(s Step) tree.StepRef { return c.ownStep(s.Name) })...)
		}
	}
	reported := map[stepKey]bool{} // a step with an outdated input of its own is not named again for inheriting one
	for _, f := range pgdb.Without(o.Findings, func(f tree.Finding) bool { return f.Code != tree.FindingOutdatedInput }) {
		for _, s := range f.Steps {
			reported[stepKey{s.Tree, s.Step}] = true
		}
	}
	for _, c := range cases {
		o.Findings = append(o.Findings, w.inheritedInputs(c, byTree, reported)...)
	}
	o.Releases = Outlook{}.Plus(o).Releases
	return o
}

// inheritedInputs carries outdated inputs forward (rule 2). If sum is outdated and approve follows it, the signal runs nothing on sum
// directly, but it releases pay, which is just as wrong. The same goes for the steps of other runs.
func (w waits) inheritedInputs(c *runCase, byTree map[tree.ID]*runCase, reported map[stepKey]bool) (found []tree.Finding) {
	asRunning := *c
	asRunning.actions = maps.Clone(c.actions)
	for name, action := range c.actions {
		if action == Settle {
			asRunning.actions[name] = Run
		}
	}
	for _, f := range asRunning.outdatedInputs() {
		var sources []stepKey
		for _, s := range f.Steps {
			if s.Tree == c.Tree {
				sources = append(sources, stepKey{s.Tree, s.Step})
			}
		}
		settles := slices.ContainsFunc(sources, func(s stepKey) bool { return c.actions[s.name] == Settle })
		var heirs []tree.StepRef
		for _, s := range w.behind(sources, reported) {
			if heir := byTree[s.tree]; heir != nil && (settles || heir != c) { // otherwise the run has its finding already
				heirs = append(heirs, heir.ownStep(s.name))
			}
		}
		if len(heirs) > 0 {
			f.Text = fmt.Sprintf("this releases %s on outdated work, because an input of %s is outdated",
				list(pgdb.Column(heirs, tree.StepRef.String)), c.name(pgdb.Column(sources, func(s stepKey) string { return s.name })...))
			f.Steps = append(heirs, f.Steps...)
			f.Stops, f.Allowed = false, false // the action does not run those itself
			found = append(found, f)
		}
	}
	return found
}

// keptOutdated returns the outdated steps of a run that stay as they are, whether or not the action builds on them.
func (c *runCase) keptOutdated() (steps []tree.StepRef) {
	if c.Period.Kind != "" && c.record.Root != c.Tree { // the outdated steps are those of its successor
		return nil
	}
	for _, s := range c.selected().steps {
		if c.isOutdated(s.Name) && s.State == period.Completed {
			steps = append(steps, c.ownStep(s.Name))
		}
	}
	return steps
}

func (c *runCase) ownStep(name string) tree.StepRef {
	return tree.StepRef{Schedule: c.Schedule, Period: c.Period.Value, Step: name, Job: c.selected().step(name).Job, Tree: c.Tree}
}
