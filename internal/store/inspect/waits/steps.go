package waits

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// Detail says how much [Reader.Runs] reads.
type Detail int

// The degrees of detail.
const (
	Cells   Detail = iota // steps that wait, are outdated or have waivers, with three such needs each
	Notable               // more of those needs, and also the steps that block other runs
	All                   // every step with needs, and also the needs that are met
)

// involvedSQL reports whether the runs $1 have needs or changed inputs, have unreleased steps, and are needed by a step while any waits.
// It uses the primary keys, need_steps_run, need_steps_waiting and need_edges_upstream.
const involvedSQL = `SELECT bool_or(r.has_needs OR (SELECT true FROM {s}.period_steps WHERE root_id = u.root AND outdated_at IS NOT NULL LIMIT 1)) IS TRUE,
	bool_or(r.state IN ('running', 'stalled') AND (SELECT true FROM {s}.need_steps WHERE root_id = u.root AND released_at IS NULL LIMIT 1)) IS TRUE,
	bool_or((r.state <> 'completed' OR r.partial) AND ` + AnyWaitsSQL + `
		AND (SELECT true FROM {s}.need_edges WHERE upstream = r.schedule AND starts_at >= r.starts_at ORDER BY starts_at LIMIT 1)) IS TRUE
	FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r`

// AnyWaitsSQL is true if a step waits for its needs. It reads one entry of need_steps_waiting.
const AnyWaitsSQL = `((SELECT true FROM {s}.need_steps WHERE waiting_since IS NOT NULL ORDER BY root_id LIMIT 1) IS TRUE)`

// foreignUpstream is true if the schedule that edge e needs has a job outside the queues $1.
const foreignUpstream = `((SELECT NOT queues <@ $1::text[] FROM {s}.schedules WHERE name = e.upstream AND $1::text[] IS NOT NULL) IS TRUE)`

// needsSQL lists up to $4 edges for each step of the runs $2, or only for the step $3. $5 includes those that are met. $6 and $7 are
// the outdated edges. The edges to other queues count as one, because their number tells of those schedules.
// The limit spares waived edges, so that a run shows all that it did without. It uses the primary keys and need_steps_run.
const needsSQL = `SELECT r.schedule, ` + runPeriod + `, s.name, s.job_id, s.root_id, ` + upstreamColumns + `,
	(ARRAY['outdated', 'waiting', 'waived', 'met'])[e.rank], e.hidden, e.total, e.waived_at, coalesce(e.waived_by, ''), coalesce(e.waived_why, '')
FROM unnest($2::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps s WHERE root_id = u.root AND $3::bigint IN (0, job_id + 0) AND coalesce(
	nullif(released_at IS NOT NULL, false), (SELECT true FROM {s}.jobs WHERE id = s.job_id), (SELECT true FROM {s}.dead_jobs WHERE id = s.job_id)) OFFSET 0) s
CROSS JOIN LATERAL (SELECT * FROM (SELECT *, count(*) OVER () AS total, row_number() OVER (ORDER BY rank, number) AS nth FROM (
	SELECT DISTINCT ON (CASE WHEN NOT hidden THEN number END) * FROM (
		SELECT e.*, ` + foreignUpstream + ` AS hidden, CASE WHEN (e.job_id, e.number) IN (SELECT * FROM unnest($6::bigint[], $7::integer[])) THEN 1
			WHEN e.waived_at IS NOT NULL THEN 3 WHEN s.released_at IS NOT NULL THEN 4 WHEN ` + needs.Met + ` THEN 4 ELSE 2 END AS rank
		FROM {s}.need_edges e WHERE job_id = s.job_id OFFSET 0) e
	WHERE rank < 4 OR $5::boolean ORDER BY CASE WHEN NOT hidden THEN number END, rank) e) e
	WHERE nth <= $4::integer OR (rank = 3 AND used_at IS NULL) OFFSET 0) e` + joinUpstream + `ORDER BY s.job_id + 0, e.rank, e.number`

// needRow is a row of needsSQL.
type needRow struct {
	step  tree.StepRef
	need  tree.NeededStep
	total int
}

func scanNeed(row pgx.CollectableRow) (r needRow, err error) {
	var hidden bool
	var at *time.Time
	var waived tree.Waived
	targets := []any{
		&r.step.Schedule, &r.step.Period, &r.step.Step, &r.step.Job, &r.step.Tree,
		&r.need.Schedule, &r.need.Period, &r.need.Step, &r.need.Job, &r.need.Tree, &r.need.State, &hidden, &r.total, &at, &waived.By, &waived.Reason,
	}
	err = row.Scan(targets...)
	if hidden {
		r.need.StepRef = hiddenRef()
	}
	if at != nil {
		waived.At = *at
		r.need.Waived = &waived
	}
	return r, err
}

// Runs describes the steps of runs, in the order of their jobs. The caller has checked that the runs are in its queues.
func (r Reader) Runs(ctx context.Context, roots []tree.ID, detail Detail) ([]tree.StepNeeds, error) {
	return r.steps(ctx, roots, 0, detail)
}

// NotableSteps returns up to 100 steps of a run that meet a condition, and that wait for needs, are outdated, have waivers or block other runs.
func (r Reader) NotableSteps(ctx context.Context, root tree.ID, wanted func(tree.StepNeeds) bool) ([]tree.StepNeeds, error) {
	const listed = 100
	steps, err := r.Runs(ctx, []tree.ID{root}, Notable)
	steps = slices.DeleteFunc(steps, func(step tree.StepNeeds) bool { return !wanted(step) })
	if len(steps) > listed { // those that only wait for a sibling add least
		steps = slices.DeleteFunc(steps, func(step tree.StepNeeds) bool { return step.Needs == nil && step.Blocks == nil })
	}
	return steps[:min(len(steps), listed)], err
}

// steps is [Reader.Runs] for one step or root, unless only is 0.
func (r Reader) steps(ctx context.Context, roots []tree.ID, only tree.ID, detail Detail) ([]tree.StepNeeds, error) {
	var hasNeeds, waits, needed bool
	var steps []tree.StepNeeds
	err := r.DB.Batch(ctx, pgdb.TxOptions{},
		pgdb.Step{SQL: r.DB.SQL(involvedSQL), Args: []any{pgdb.Bigints(roots)}, Rows: pgdb.ScanRow(&hasNeeds, &waits, &needed)})
	if err == nil && hasNeeds {
		steps, err = r.listNeeds(ctx, roots, only, detail)
	}
	if err != nil {
		return nil, fmt.Errorf("read the needs of steps: %w", r.DB.ExplainMissing(err))
	}
	needed = needed && detail != Cells
	if !waits && !needed {
		return steps, nil
	}
	g, err := r.readGraph(ctx, roots, needed)
	if err != nil {
		return nil, err
	}
	wanted := pgdb.SetOf(roots)
	for _, n := range g.nodes {
		if n.job == nil || !wanted[n.Tree] || (only != 0 && n.Job != only) || (only == 0 && n.Job == n.Tree && n.waitsFor != nil) {
			continue
		}
		found := tree.StepNeeds{StepRef: n.StepRef, Cause: n.firstCause()}
		if needed && (detail == All || n.waitsFor == nil) {
			found.Blocks = g.blocks(n)
		}
		i, listed := findStep(steps, n.Job)
		switch {
		case listed:
			steps[i].Cause = found.Cause
			steps[i].Blocks = found.Blocks
		case found.Cause != nil || found.Blocks != nil:
			steps = slices.Insert(steps, i, found)
		}
	}
	return steps, nil
}

func (r Reader) listNeeds(ctx context.Context, roots []tree.ID, only tree.ID, detail Detail) (steps []tree.StepNeeds, err error) {
	listed := int32(20)
	if detail == Cells {
		listed = 3
	}
	o, err := r.readOutdated(ctx)
	if err != nil {
		return nil, err
	}
	wanted := pgdb.SetOf(roots)
	stale := pgdb.Without(o.Steps, func(s *standing.OutdatedStep) bool {
		return !wanted[s.Tree] || cmp.Or(only, s.Job) != s.Job || s.IsLeftToItsRun()
	})
	var jobs []int64
	var numbers []int32
	for _, s := range stale {
		for _, in := range slices.Concat(s.Changed, s.Inherited) {
			if in.Edge != nil {
				jobs = append(jobs, int64(in.Edge.Job))
				numbers = append(numbers, in.Edge.Number)
			}
		}
	}
	rows, err := pgdb.QueryAll(ctx, r.DB, pgdb.TxOptions{}, scanNeed, needsSQL, r.Queues, pgdb.Bigints(roots), int64(only), listed, detail == All, jobs, numbers)
	for _, row := range rows {
		if len(steps) == 0 || steps[len(steps)-1].Job != row.step.Job {
			steps = append(steps, tree.StepNeeds{StepRef: row.step, MoreNeeds: row.total})
		}
		s := &steps[len(steps)-1]
		s.Needs = append(s.Needs, row.need)
		s.MoreNeeds--
	}
	for _, s := range stale {
		i, found := findStep(steps, s.Job)
		if !found && !slices.ContainsFunc(s.Causes(), func(in *standing.Input) bool { return in.Edge == nil }) {
			continue // its edges have gone since they were read
		}
		if !found {
			steps = slices.Insert(steps, i, tree.StepNeeds{StepRef: s.StepRef})
		}
		o.describe(&steps[i], s, int(listed))
	}
	return steps, err
}

func findStep(steps []tree.StepNeeds, job tree.ID) (int, bool) {
	return slices.BinarySearchFunc(steps, job, func(s tree.StepNeeds, id tree.ID) int { return cmp.Compare(s.Job, id) })
}

// describe marks a step as outdated, and lists the inputs in its own run that make it so.
func (o *outdated) describe(into *tree.StepNeeds, s *standing.OutdatedStep, listed int) {
	var all []tree.NeededStep
	for _, in := range s.Causes() {
		if in.Edge == nil {
			all = append(all, tree.NeededStep{StepRef: in.StepRef, State: "outdated"})
		}
	}
	all = append(all, into.Needs...)
	into.Needs = all[:min(len(all), listed)]
	into.MoreNeeds += len(all) - len(into.Needs)
	into.Outdated = true
	if source := s.Source; !o.hides(source.Schedule) {
		into.Repair, into.Remedy = s.Advice(standing.Run{Obstacles: o.runs[source.Tree].Obstacles, Once: o.once[source.Tree]})
	}
}

// InRun reports whether a job's metadata names a schedule. Other jobs have no part in needs, and cost no query.
func InRun(meta []byte) bool { return bytes.Contains(meta, []byte(`"`+reserved.Schedule+`"`)) }

// stepOfSQL climbs from job $1 to the child of the root $2, by jobs_pkey and dead_jobs_pkey.
const stepOfSQL = `WITH RECURSIVE path AS (
	SELECT $1::bigint AS id
	UNION ALL SELECT p.parent_id FROM path CROSS JOIN LATERAL (
		SELECT parent_id FROM {s}.jobs WHERE id = path.id UNION ALL SELECT parent_id FROM {s}.dead_jobs WHERE id = path.id LIMIT 1) p
	WHERE p.parent_id <> $2::bigint
) SELECT min(id) FROM path`

// Job describes the root or step that a job is, or lies below. It returns nil if that has no part in any need.
func (r Reader) Job(ctx context.Context, id, root tree.ID) (*tree.StepNeeds, error) {
	step, err := pgdb.QueryOne(ctx, r.DB, pgdb.TxOptions{}, pgx.RowTo[tree.ID], stepOfSQL, int64(id), int64(root))
	if err != nil {
		return nil, fmt.Errorf("find the step of job %d: %w", id, err)
	}
	steps, err := r.steps(ctx, []tree.ID{root}, step, All)
	if len(steps) == 0 {
		return nil, err
	}
	return &steps[0], nil
}

// Blocks counts the steps that wait for what choose selects from the steps and runs that are needed and have not completed. If dead
// is set, the choice is among dead letters. The result is nil if no step waits for them.
func (r Reader) Blocks(ctx context.Context, dead bool, choose func([]tree.StepRef) ([]tree.StepRef, error)) (*tree.Blocks, error) {
	g, err := r.readGraph(ctx, nil, true)
	if err != nil {
		return nil, err
	}
	nodes := slices.DeleteFunc(g.nodes, func(n *node) bool { return dead && (n.job == nil || n.job.State != tree.Dead) })
	if len(nodes) == 0 {
		return nil, nil
	}
	refOf := func(n *node) tree.StepRef {
		if dead {
			return n.causeRef()
		}
		return n.StepRef
	}
	refs, err := choose(pgdb.Column(nodes, refOf))
	chosen := pgdb.SetOf(refs)
	nodes = slices.DeleteFunc(nodes, func(n *node) bool { return !chosen[refOf(n)] })
	for _, n := range nodes {
		n.job = nil // a chosen step does not count as blocked by another
	}
	return g.blocks(nodes...), err
}

// BlockedBy is [Reader.Blocks] for the steps and runs that meet a condition.
func (r Reader) BlockedBy(ctx context.Context, wanted func(tree.StepRef) bool) (*tree.Blocks, error) {
	return r.Blocks(ctx, false, func(refs []tree.StepRef) ([]tree.StepRef, error) {
		return slices.DeleteFunc(refs, func(ref tree.StepRef) bool { return !wanted(ref) }), nil
	})
}
