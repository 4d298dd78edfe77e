package gate

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// reader reads the facts of all intents together. None of its statements takes a lock.
type reader struct {
	db      *pgdb.DB
	tx      pgdb.Tx
	cases   []*runCase
	runs    map[tree.ID]*run
	stopped []tree.ID // the runs in which a job may have been decided about or interrupted
}

// readCases returns a case for each intent that concerns a schedule. It completes the schedules and periods of the intents.
func readCases(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, intents []Intent) ([]*runCase, error) {
	r := &reader{db: db, tx: tx, runs: map[tree.ID]*run{}}
	if err := r.locate(ctx, intents); err != nil || len(r.cases) == 0 {
		return nil, err
	}
	for _, read := range []func(context.Context) error{
		r.readSchedules, r.readRecords, r.readRequests, r.readRuns, r.readIdleRuns, r.readSteps, r.readStops,
	} {
		if err := read(ctx); err != nil {
			return nil, err
		}
	}
	for _, c := range r.cases {
		c.completeSteps()
	}
	if err := r.readOnce(ctx); err != nil {
		return nil, err
	}
	for _, read := range []func(context.Context) error{r.readWithoutResult, r.readExpiredNeeds, r.readGainedNeeds, r.readInnerInputs} {
		if err := read(ctx); err != nil {
			return nil, err
		}
	}
	return r.cases, r.readOutdated(ctx)
}

func (r *reader) query(ctx context.Context, text string, args, targets []any, each func()) error {
	return pgdb.QueryTx(ctx, r.tx, r.db.SQL(text), args, pgdb.ScanEach(targets, each))
}

// orZero returns an expression for a time that is Go's zero if it is NULL.
func orZero(at string) string { return `coalesce(` + at + `, '0001-01-01 00:00Z')` }

// locateSQL uses period_runs_pkey.
var locateSQL = sync.OnceValue(func() string {
	return `SELECT u.i - 1, r.schedule, coalesce(r.kind, ''), ` + orZero("r.starts_at") + `, coalesce(r.position, 0),
		coalesce(r.value, r.named_value, ''), r.tick
	FROM unnest($1::bigint[]) WITH ORDINALITY AS u(root, i) CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r`
})

func (r *reader) locate(ctx context.Context, intents []Intent) (err error) {
	if slices.ContainsFunc(intents, func(in Intent) bool { return in.Schedule == "" }) {
		var i int
		var name string
		var p period.Period
		roots := pgdb.Column(intents, func(in Intent) int64 { return int64(in.Tree) })
		err = r.query(ctx, locateSQL(), []any{roots}, []any{&i, &name, &p.Kind, &p.Start, &p.Position, &p.Value, &p.Tick}, func() {
			if intents[i].Schedule == "" {
				p.Start = p.Start.UTC()
				intents[i].Schedule = name
				intents[i].Period = p
			}
		})
	}
	for i, in := range intents {
		if in.Schedule != "" {
			r.cases = append(r.cases, &runCase{Intent: in, index: i})
		}
	}
	return err
}

// schedulesSQL uses schedules_pkey.
const schedulesSQL = `SELECT name, paused_at IS NOT NULL, coalesce(paused_by, ''), updated_at > created_at, job::text,
		kind, cron, zone, coalesce(params::text, '[]'), now() + clock_offset_us * interval '1 microsecond', on_overlap = 'allow', continue_on_failure
	FROM {s}.schedules WHERE name = ANY ($1::text[])`

func (r *reader) readSchedules(ctx context.Context) error {
	byName := map[string]schedule{}
	var name, document, expression, zone, declared string
	var s schedule
	names := pgdb.SortedUnique(pgdb.Column(r.cases, func(c *runCase) string { return c.Schedule }))
	targets := []any{&name, &s.paused, &s.pausedBy, &s.changed, &document, &s.kind, &expression, &zone, &declared, &s.now, &s.overlaps, &s.continues}
	err := r.query(ctx, schedulesSQL, []any{names}, targets, func() {
		full := s.withDefinition(document)
		if parsed, err := cron.Parse(expression, zone); err == nil && json.Unmarshal([]byte(declared), &full.params) == nil {
			full.cron = parsed
		}
		byName[name] = full
	})
	for _, c := range r.cases {
		c.schedule = byName[c.Schedule]
	}
	return err
}

func (s schedule) withDefinition(document string) schedule {
	_, plan, err := treedoc.PlanJob([]byte(document))
	if err != nil { // a newer release wrote it, which must not prevent a retry
		s.changed = false
		return s
	}
	s.steps = StepsOf(plan, 0)
	s.needs = map[string][]tree.Need{}
	s.once = map[string]bool{"": plan.Specs[0].Once}
	s.optional = map[string]bool{}
	s.signals = map[string]bool{}
	s.onceRows = map[string]string{}
	s.conditions = map[string][]string{}
	for i := range plan.Specs {
		if spec := &plan.Specs[i]; spec.Parent == 0 {
			s.needs[cmp.Or(spec.ChildKey, spec.Kind)] = spec.Needs()
			var conditions []string
			_ = json.Unmarshal([]byte(spec.Meta[reserved.If]), &conditions) // most steps have none
			s.conditions[spec.ChildKey] = conditions
			s.optional[spec.ChildKey] = spec.Meta[reserved.Optional] != ""
			s.onceRows[spec.ChildKey] = spec.Meta[reserved.OnceRows]
			s.inner = append(s.inner, innerStepsOf(spec)...)
			s.signals[spec.ChildKey] = spec.Kind == tree.SignalKind
			s.once[spec.ChildKey] = s.once[spec.ChildKey] || (spec.Once && spec.ChildKey != "")
		}
	}
	return s
}

// StepsOf returns the steps of the root with an index in a plan, all of which run.
func StepsOf(plan *tree.Plan, root int) (steps []Step) {
	for i := root + 1; i < len(plan.Specs) && plan.Specs[i].Root == root; i++ {
		if s := &plan.Specs[i]; s.Parent == root {
			steps = append(steps, Step{Name: cmp.Or(s.ChildKey, s.Kind), Inputs: s.After()})
		}
	}
	return steps
}

// eachCase is the FROM item for the arguments that caseArgs returns.
const eachCase = `unnest($1::text[], $2::text[], $3::timestamptz[], $4::integer[], $5::text[], $6::bigint[])
	WITH ORDINALITY AS u(schedule, kind, starts_at, position, value, root, i)`

func (r *reader) caseArgs() []any {
	return []any{
		pgdb.Column(r.cases, func(c *runCase) string { return c.Schedule }),
		pgdb.Column(r.cases, func(c *runCase) string { return string(c.Period.Kind) }),
		pgdb.Column(r.cases, func(c *runCase) time.Time { return c.Period.Start }),
		pgdb.Column(r.cases, func(c *runCase) int32 { return int32(c.Period.Position) }),
		pgdb.Column(r.cases, func(c *runCase) string { return c.Period.Value }),
		pgdb.Column(r.cases, func(c *runCase) int64 { return int64(c.Tree) }),
	}
}

// ofCase returns a query for the rows of periods or period_runs that have the period of the case u. If that has only a value, it reads
// the schedule's part of the index.
func ofCase(table string) string {
	return `SELECT * FROM {s}.` + table + ` t WHERE (t.schedule, t.starts_at, t.position, t.kind) = (u.schedule, u.starts_at, u.position, u.kind)
		UNION ALL SELECT * FROM {s}.` + table + ` WHERE u.kind = '' AND schedule = u.schedule AND value = u.value`
}

// recordsSQL uses periods_pkey.
var recordsSQL = sync.OnceValue(func() string {
	return `SELECT u.i - 1, p.state, coalesce(p.root_id, 0), ` + orZero("p.given_up_at") + `, coalesce(p.given_up_by, ''),
		coalesce(p.given_up_why, '')
	FROM ` + eachCase + ` CROSS JOIN LATERAL (` + ofCase("periods") + ` ORDER BY given_up_at, position DESC LIMIT 1) p`
})

func (r *reader) readRecords(ctx context.Context) error {
	var i int
	var p period.Record
	return r.query(ctx, recordsSQL(), r.caseArgs(), []any{&i, &p.State, &p.Root, &p.GivenUpAt, &p.GivenUpBy, &p.GivenUpWhy}, func() {
		r.cases[i].record = p
	})
}

// readRequests reads the work that has been asked for (rule 3). It precedes readRuns, so that one of the two sees a request that starts
// meanwhile. Requests do not count at a [Turn].
func (r *reader) readRequests(ctx context.Context) error {
	return r.readPending(ctx, func(c *runCase) bool { return c.Turn == nil })
}

// readIdleRuns reads the part of the pending work that counts at a [Turn]: which unfinished runs only wait for needs. Most periods have none.
func (r *reader) readIdleRuns(ctx context.Context) error {
	return r.readPending(ctx, func(c *runCase) bool {
		return c.Turn != nil && slices.ContainsFunc(c.runs, func(r *run) bool { return r.state == period.Running })
	})
}

func (r *reader) readPending(ctx context.Context, wanted func(*runCase) bool) error {
	cases := pgdb.Without(r.cases, func(c *runCase) bool { return c.Period.Kind == "" || !wanted(c) })
	pending, err := standing.ReadPending(ctx, r.db, r.tx, pgdb.Column(cases, func(c *runCase) string { return c.Schedule }),
		pgdb.Column(cases, func(c *runCase) period.Period { return c.Period }))
	for i, work := range pending {
		cases[i].requests = work
	}
	return err
}

// runsSQL lists the runs of each case's period, its selected tree with that tree's reruns, and the trees $8 for the cases $7. It uses
// period_runs_period, reruns_original, history_id and the primary keys.
var runsSQL = sync.OnceValue(func() string {
	return `SELECT found.i, r.root_id, coalesce((SELECT original_id FROM {s}.reruns WHERE root_id = r.root_id), r.root_id),
		` + period.MaybeSame + `, r.kind IS NOT NULL AND ` + period.MaybeSame + `,
		` + period.IsRegular + `, r.cause = '` + standing.Inserted + `' AND r.rerun_of IS NULL,
		r.state, r.started_at, ` + orZero("r.ended_at") + `, r.state <> 'completed' OR r.partial OR r.operator_completed,
		(SELECT true FROM {s}.history WHERE id = r.root_id UNION ALL SELECT true FROM {s}.jobs WHERE id = r.root_id
			UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = r.root_id UNION ALL SELECT true FROM {s}.dismissed_jobs WHERE id = r.root_id
			LIMIT 1) IS NULL
	FROM (SELECT u.i - 1, t.root_id FROM ` + eachCase + ` CROSS JOIN LATERAL (
			SELECT root_id FROM (` + ofCase("period_runs") + `) t UNION SELECT u.root
			UNION SELECT root_id FROM {s}.reruns WHERE u.kind = '' AND original_id = (SELECT original_id FROM {s}.reruns WHERE root_id = u.root)) t
		UNION SELECT * FROM unnest($7::bigint[], $8::bigint[])) AS found(i, root)
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = found.root OFFSET 0) r
	ORDER BY 1, 2`
})

// maybeSame returns the runs that only may be the work of the cases' periods, each with the index of its case.
func (r *reader) maybeSame(ctx context.Context) (indexes, roots []int64, err error) {
	byValue := map[standing.Value][]int64{}
	for i, c := range r.cases {
		if c.Period.Kind != period.ByTick {
			value := standing.Value{Schedule: c.Schedule, Value: c.Period.Value}
			byValue[value] = append(byValue[value], int64(i))
		}
	}
	runs, err := standing.ReadMaybeSame(ctx, r.db, r.tx, slices.Collect(maps.Keys(byValue)))
	for _, run := range runs {
		for _, i := range byValue[standing.Value{Schedule: run.Schedule, Value: run.Value}] {
			indexes = append(indexes, i)
			roots = append(roots, int64(run.Root))
		}
	}
	return indexes, roots, err
}

func (r *reader) readRuns(ctx context.Context) error {
	indexes, roots, err := r.maybeSame(ctx)
	if err != nil {
		return err
	}
	var i int
	var row run
	var stopped bool
	targets := []any{
		&i, &row.root, &row.original, &row.maybeSame, &row.upload, &row.regular, &row.inserted, &row.state, &row.startedAt, &row.endedAt,
		&stopped, &row.expired,
	}
	return r.query(ctx, runsSQL(), append(r.caseArgs(), indexes, roots), targets, func() {
		if r.runs[row.root] == nil {
			r.runs[row.root] = new(row)
			if stopped {
				r.stopped = append(r.stopped, row.root)
			}
		}
		r.cases[i].runs = append(r.cases[i].runs, r.runs[row.root])
	})
}

func (r *reader) readSteps(ctx context.Context) error {
	steps, err := period.Steps(ctx, r.db, r.tx, slices.Sorted(maps.Keys(r.runs)))
	for _, s := range steps {
		r.runs[s.Root].add(recordedStep{s, s.Inputs()})
	}
	for _, run := range r.runs {
		if len(run.steps) == 0 {
			run.add(recordedStep{Step: period.Step{Job: run.root, State: run.state, StartedAt: run.startedAt, EndedAt: run.endedAt}})
		}
	}
	return err
}

var interruptedSQL = sync.OnceValue(func() string {
	return `SELECT i.root, i.id, i.kind, ` + standing.StepOfJob("i.root", "i.id") + `, coalesce(i.started_at, now())
	FROM (` + endstate.InterruptedJobs() + `) i ORDER BY i.id`
})

// readStops reads the decisions and the interrupted jobs.
func (r *reader) readStops(ctx context.Context) error {
	decisions, err := standing.ReadDecisions(ctx, r.db, r.tx, r.stopped...)
	if err != nil || len(r.stopped) == 0 {
		return err
	}
	for _, d := range decisions {
		r.runs[d.Tree].decisions = append(r.runs[d.Tree].decisions, d)
	}
	var root tree.ID
	var i interruption
	return r.query(ctx, interruptedSQL(), []any{pgdb.Bigints(r.stopped)}, []any{&root, &i.job, &i.kind, &i.step, &i.at}, func() {
		r.runs[root].interrupted = append(r.runs[root].interrupted, i)
	})
}
