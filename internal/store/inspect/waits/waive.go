package waits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// WaiveOptions selects needs that are not met. It requires Schedule or Job.
type WaiveOptions struct {
	// Schedule is the one that is needed. It need not exist.
	Schedule string
	// Step selects only the needs that name this step of Schedule.
	Step string
	// Periods is a list of Schedule's periods, as in a backfill. "none" selects the needs for which it has no period.
	Periods string
	// Job selects only the needs of this step.
	Job tree.ID
	// Outdated selects instead the inputs that have changed. It accepts their steps as they are, with all that inherits from them.
	Outdated bool
	// MaxNeeds refuses to waive more than a dry run has counted. Zero means no limit.
	MaxNeeds int
	// DryRun only counts, and needs no reason.
	DryRun bool
	// Strict changes nothing, and fails with [tree.ErrStrict], if there is a finding.
	Strict bool
}

// WaiveResult says which needs are waived.
type WaiveResult struct {
	// Needs counts them, once for each step and needed period.
	Needs int
	// Steps counts the steps that have them, and those that are accepted along with these.
	Steps tree.Blocks
	// Waived names the first 20 of the steps and runs that they needed.
	Waived []tree.StepRef
	// Dead lists the steps that are dead letters, as after a timeout. They start only after a retry.
	Dead []tree.ID
	// Findings say what the released steps would do to earlier work, or use of it, that the caller may not expect.
	Findings []tree.Finding
	// Affected names the first 20 of the steps.
	Affected []tree.StepRef
}

// Waiver is the plan of a waiver.
type Waiver struct {
	db      *pgdb.DB
	options WaiveOptions
	steps   [][]waivable // by step

	outdated *outdated // if it accepts such steps
	findings []tree.Finding
}

// waivable is a row of waivableSQL.
type waivable struct {
	tree.StepRef
	Upstream, UpstreamStep, UpstreamPeriod string
	Start                                  *time.Time
	Hidden, Dead                           bool

	input *standing.Input // of an outdated step
}

func (w waivable) needed() tree.StepRef {
	return tree.StepRef{Schedule: w.Upstream, Step: w.UpstreamStep, Period: w.UpstreamPeriod}
}

// waivableSQL lists the unmet edges of the steps in the queues $1. They belong to job $2 if that is not
// 0 (need_edges_pkey), and name the schedule $3 (need_edges_upstream) and the step $4 if those are not empty.
const waivableSQL = `SELECT r.schedule, ` + runPeriod + `, s.name, s.job_id, s.root_id, e.upstream, e.step, coalesce(e.value, ''), e.starts_at,
	` + foreignUpstream + `, j.dead IS TRUE
FROM (SELECT job_id, number FROM {s}.need_edges WHERE job_id = $2::bigint AND $3::text IN ('', upstream || '')
	UNION ALL SELECT job_id, number FROM {s}.need_edges WHERE upstream = $3::text AND $2::bigint = 0 OFFSET 0) k
CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps WHERE job_id = k.job_id AND released_at IS NULL OFFSET 0) s
CROSS JOIN LATERAL (SELECT * FROM {s}.need_edges e WHERE job_id = s.job_id AND number = k.number AND $4::text IN ('', step)
	AND ` + needs.Unmet + ` OFFSET 0) e
CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = s.root_id OFFSET 0) r
LEFT JOIN LATERAL (SELECT queue, false AS dead FROM {s}.jobs WHERE id = s.job_id
	UNION ALL SELECT queue, true FROM {s}.dead_jobs WHERE id = s.job_id LIMIT 1) j ON true
WHERE j.queue IS NOT NULL
	AND ($1::text[] IS NULL OR (SELECT array_remove(queues || j.queue, NULL) <@ $1::text[] FROM {s}.schedules WHERE name = r.schedule))
ORDER BY s.job_id + 0, e.number`

// isStepSQL reports whether job $2 is a step with needs, of a schedule in the queues $1, and whether it still lacks its edges. It
// uses the primary keys.
const isStepSQL = `SELECT (SELECT $1::text[] IS NULL OR queues <@ $1::text[] FROM {s}.schedules WHERE name = (
	SELECT schedule FROM {s}.period_runs WHERE root_id = (SELECT root_id FROM {s}.need_steps WHERE job_id = $2::bigint))) IS TRUE,
	(SELECT NOT resolved FROM {s}.need_steps WHERE job_id = (SELECT id FROM {s}.jobs WHERE id = $2::bigint)) IS TRUE`

func (o WaiveOptions) check(by storetype.By) error {
	switch {
	case o.Schedule == "" && o.Job == 0:
		return errors.New("name the schedule that is needed, or the job of the step that needs it")
	case o.Schedule == "" && o.Step+o.Periods != "":
		return errors.New("a step or a period requires the name of the schedule that is needed")
	case o.MaxNeeds < 0:
		return errors.New("the maximum number of needs is negative")
	case o.DryRun:
	case strings.TrimSpace(by.Reason) == "":
		return errors.New("waiving needs a reason")
	case by.Check() != nil:
		return by.Check()
	}
	return errors.Join(jobsql.CheckSearchTerm("schedule", o.Schedule), jobsql.CheckSearchTerm("step", o.Step))
}

// PlanWaiver finds the selected needs of the steps in the reader's queues. The caller has checked that it may name the schedule.
// Errors: [schedule.ErrInvalid], [schedule.ErrNotFound], [schedule.ErrConflict], [tree.ErrStrict].
func (r Reader) PlanWaiver(ctx context.Context, o WaiveOptions, by storetype.By) (*Waiver, error) {
	if err := o.check(by); err != nil {
		return nil, schedule.Classify(err, schedule.ErrInvalid)
	}
	w := &Waiver{db: r.DB, options: o}
	rows, err := w.read(ctx, r)
	if err == nil && len(rows) == 0 {
		err = r.checkExists(ctx, o)
	}
	if err == nil && o.Periods != "" {
		rows, err = r.keepPeriods(ctx, rows, o)
	}
	if err != nil {
		return nil, fmt.Errorf("waive needs: %w", r.DB.ExplainMissing(err))
	}
	for i, row := range rows {
		if i == 0 || rows[i-1].Job != row.Job {
			w.steps = append(w.steps, nil)
		}
		w.steps[len(w.steps)-1] = append(w.steps[len(w.steps)-1], row)
	}
	if n := w.Result().Needs; o.MaxNeeds > 0 && n > o.MaxNeeds {
		return nil, schedule.Classify(fmt.Errorf("%d needs match by now, but the plan had %d; make a new plan", n, o.MaxNeeds), schedule.ErrConflict)
	}
	if err := w.assess(ctx); err != nil {
		return nil, err
	}
	return w, gate.Strict(o.Strict, w.findings, "")
}

// assess passes the steps that the waiver releases through the gate. An acceptance runs nothing, and a dead step waits for its retry.
func (w *Waiver) assess(ctx context.Context) error {
	var jobs []gate.Job
	for _, edges := range w.steps {
		if step := edges[0]; !w.options.Outdated && !step.Dead {
			jobs = append(jobs, gate.Job{ID: step.Job, Tree: step.Tree})
		}
	}
	outlook, err := gate.Resume(ctx, w.db, w.db.Autocommit(), gate.Waive, jobs...)
	w.findings = gate.Merge(outlook.Findings)
	return err
}

// read lists the selected needs, in any period. Without a job, an acceptance selects only origins: a step that inherits through the
// named schedule from further upstream is another problem.
func (w *Waiver) read(ctx context.Context, r Reader) (rows []waivable, err error) {
	o := w.options
	if !o.Outdated {
		return pgdb.QueryAll(ctx, r.DB, pgdb.TxOptions{}, pgx.RowToStructByPos[waivable], waivableSQL, r.Queues, int64(o.Job), o.Schedule, o.Step)
	}
	if w.outdated, err = r.readOutdated(ctx); err != nil {
		return nil, err
	}
	for _, s := range w.outdated.Steps {
		if w.outdated.hides(s.Schedule) || cmp.Or(o.Job, s.Job) != s.Job {
			continue
		}
		inputs := s.Changed
		if o.Job != 0 {
			inputs = slices.Concat(s.Changed, s.Inherited)
		}
		for _, in := range inputs {
			if o.selects(in) {
				rows = append(rows, acceptable(in, w.outdated.hides(in.Schedule)))
			}
		}
	}
	return w.addPossiblyOutdated(ctx, r, rows)
}

// addPossiblyOutdated adds the selected needs that only may have run again, and keeps the rows in the order of their steps.
func (w *Waiver) addPossiblyOutdated(ctx context.Context, r Reader, rows []waivable) ([]waivable, error) {
	var found []standing.PossiblyOutdated
	err := r.DB.Batch(ctx, pgdb.TxOptions{}, standing.ReadPossiblyOutdated(r.DB, r.Queues, &found))
	for _, s := range found {
		if in := s.Input(); cmp.Or(w.options.Job, s.Job) == s.Job && w.options.selects(in) {
			rows = append(rows, acceptable(in, s.Hidden))
		}
	}
	slices.SortStableFunc(rows, func(a, b waivable) int { return cmp.Compare(a.Job, b.Job) })
	return rows, err
}

func (o WaiveOptions) selects(in *standing.Input) bool {
	return cmp.Or(o.Schedule, in.Schedule) == in.Schedule && cmp.Or(o.Step, in.Step) == in.Step
}

func acceptable(in *standing.Input, hidden bool) waivable {
	return waivable{
		StepRef: in.User.StepRef, Upstream: in.Schedule, UpstreamStep: in.Step, UpstreamPeriod: in.Period, Start: in.Start, Hidden: hidden, input: in,
	}
}

func inputsOf(rows []waivable) []*standing.Input {
	return pgdb.Column(rows, func(row waivable) *standing.Input { return row.input })
}

// affected lists the steps whose needs are waived, and those that are accepted along with them.
func (w *Waiver) affected() []tree.StepRef {
	steps := pgdb.Column(w.steps, func(edges []waivable) tree.StepRef { return edges[0].StepRef })
	if !w.options.Outdated {
		return steps
	}
	listed := pgdb.SetOf(steps)
	for _, s := range w.outdated.Accepting(inputsOf(slices.Concat(w.steps...))) {
		if !listed[s.StepRef] && !w.outdated.hides(s.Schedule) {
			steps = append(steps, s.StepRef)
		}
	}
	return steps
}

// checkExists explains an empty selection that is likely a mistake.
func (r Reader) checkExists(ctx context.Context, o WaiveOptions) error {
	if o.Job == 0 {
		_, err := schedule.Get(ctx, r.DB, o.Schedule)
		return err
	}
	job, err := pgdb.QueryOne(ctx, r.DB, pgdb.TxOptions{}, pgx.RowToStructByPos[struct{ IsStep, Unresolved bool }], isStepSQL, r.Queues, int64(o.Job))
	switch {
	case err != nil:
	case !job.IsStep:
		err = schedule.Classify(fmt.Errorf("job %d is not a step with needs", o.Job), schedule.ErrInvalid)
	case job.Unresolved:
		err = schedule.Classify(fmt.Errorf("no scheduler has found the periods that job %d needs yet; start one, and try again", o.Job), schedule.ErrConflict)
	}
	return err
}

// keepPeriods applies the list of periods. A value as it is stored always matches, since its schedule may have changed or be gone.
func (r Reader) keepPeriods(ctx context.Context, rows []waivable, o WaiveOptions) ([]waivable, error) {
	stored := pgdb.SetOf(pgdb.Column(rows, func(row waivable) string { return row.UpstreamPeriod }))
	listed := pgdb.SetOf(schedule.SplitList(o.Periods))
	typed := slices.DeleteFunc(schedule.SplitList(o.Periods), func(item string) bool { return item == standing.NoPeriod || (item != "" && stored[item]) })
	contains := func(time.Time) bool { return false }
	if len(typed) > 0 {
		var err error
		if contains, err = schedule.ParsePeriods(ctx, r.DB, o.Schedule, typed); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(rows, func(row waivable) bool {
		if row.Start == nil {
			return !listed[standing.NoPeriod]
		}
		return !listed[row.UpstreamPeriod] && !contains(*row.Start)
	}), nil
}

// Trees returns the runs that the waiver changes.
func (w *Waiver) Trees() []tree.ID {
	return slices.Compact(pgdb.Column(w.steps, func(edges []waivable) tree.ID { return edges[0].Tree }))
}

// Result counts the plan. A step's needs of other queues count as one.
func (w *Waiver) Result() WaiveResult {
	const listed = 20
	affected := w.affected()
	out := WaiveResult{Steps: count(affected, false), Findings: w.findings, Affected: affected[:min(len(affected), listed)]}
	for _, edges := range w.steps {
		seen := map[tree.StepRef]bool{}
		for _, e := range edges {
			ref := e.needed()
			if e.Hidden {
				ref = hiddenRef()
			}
			seen[ref] = true
			if len(out.Waived) < listed && !slices.Contains(out.Waived, ref) {
				out.Waived = append(out.Waived, ref)
			}
		}
		out.Needs += len(seen)
		if edges[0].Dead {
			out.Dead = append(out.Dead, edges[0].Job)
		}
	}
	return out
}

// Apply waives the planned needs and no others, in one transaction for each step. In a dry run, it returns the plan.
func (w *Waiver) Apply(ctx context.Context, by storetype.By) (WaiveResult, error) {
	if w.options.DryRun {
		return w.Result(), nil
	}
	done := Waiver{options: w.options, outdated: w.outdated, findings: w.findings}
	for _, edges := range w.steps {
		switch waived, err := w.applyTo(ctx, edges, by); {
		case errors.Is(err, needs.ErrNotWaiting): // it has started, ended or been replaced since the plan
		case err != nil:
			return done.Result(), fmt.Errorf("%w; this was after %s, so repeat it for the others", err, human.Plural(len(done.steps), "step"))
		case len(waived) > 0:
			done.steps = append(done.steps, waived)
		}
	}
	if w.options.Outdated {
		return done.Result(), needs.ReviewUnrepaired(ctx, w.db)
	}
	return done.Result(), nil
}

// applyTo waives the planned needs of one step, and returns those that it changed.
func (w *Waiver) applyTo(ctx context.Context, edges []waivable, by storetype.By) ([]waivable, error) {
	if w.options.Outdated {
		return edges, needs.Accept(ctx, w.db, inputsOf(edges), by)
	}
	refOf := func(e needs.Edge) tree.StepRef {
		return tree.StepRef{Schedule: e.Upstream, Step: e.Step, Period: e.Value}
	}
	planned := pgdb.SetOf(pgdb.Column(edges, waivable.needed))
	changed, err := needs.Waive(ctx, w.db, needs.Waiver{Job: edges[0].Job, Match: func(e needs.Edge) bool { return planned[refOf(e)] }}, by)
	waived := pgdb.SetOf(pgdb.Column(changed, refOf))
	return pgdb.Without(edges, func(e waivable) bool { return !waived[e.needed()] }), err
}
