package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// repairs has daily pipelines, of which s has the steps fetch, load and tidy. A step on a day is written as load1, and without a date as load0.
type repairs struct {
	*fixture
	jobs    *storetest.Fixture
	worker  tree.WorkerID
	done    []string
	failing string // the step that dies
	slow    string // the step that stays running
	running *claim.Claim
	results []string // the steps that have one, without their days
}

func repairScenarios(t *testing.T, tests map[string]func(*repairs)) {
	t.Helper()
	all := map[string]func(*fixture){}
	for name, test := range tests {
		all[name] = func(f *fixture) {
			f.exec(`DELETE FROM coppice.dismissed_jobs; DELETE FROM coppice.rerun_bulks; DELETE FROM coppice.schedule_waits`)
			r := &repairs{fixture: f, jobs: &storetest.Fixture{Store: f.client.Store(), T: f.t, DB: f.db}}
			r.worker = r.jobs.Worker()
			r.pipeline("s", "fetch", "load fetch", "tidy")
			test(r)
			require.Empty(f.t, column[string](f, `SELECT step FROM coppice.need_repeats`))
		}
	}
	scenarios(t, all)
}

// pipeline creates or changes a schedule. Each step is a name, followed by its siblings and by needs: previous, or SCHEDULE:[STEP[:FROM]].
func (r *repairs) pipeline(name string, steps ...string) {
	r.t.Helper()
	children := pgdb.Column(steps, func(step string) string {
		words := strings.Fields(step)
		var after, needed []string
		for _, word := range words[1:] {
			parts := strings.Split(word+":", ":")
			switch {
			case word == "previous":
				needed = append(needed, `{"previous": true}`)
			case len(parts) == 2:
				after = append(after, `"`+word+`"`)
			default:
				needed = append(needed, fmt.Sprintf(`{"schedule": %q, "step": %q, "from": %q}`, parts[0], parts[1], parts[2]))
			}
		}
		return fmt.Sprintf(`{"kind": "step", "key": %q, "after": [%s], "needs": [%s]}`, words[0], strings.Join(after, ","), strings.Join(needed, ","))
	})
	list := strings.NewReplacer(`, "step": ""`, "", `, "from": ""`, "", `, "needs": []`, "").Replace(strings.Join(children, ","))
	def := schedule.Definition{
		Name: name, Cron: "0 4 * * *", Start: march(1, 0), Missed: schedule.MissedSkip, ContinueOnFailure: true, Overlap: schedule.OverlapWait,
		Params: []schedule.Param{{Name: "day", Date: "0d"}}, Document: []byte(`{"kind": "pipeline:p", "children": [` + list + `]}`),
	}
	if _, err := r.Get(r.t.Context(), name); err != nil {
		r.succeeds(r.Create(r.t.Context(), def, ann()))
		return
	}
	r.succeeds(r.Update(r.t.Context(), name, func(old *schedule.Definition) error { *old = def; return nil }, ann()))
}

// work runs the scheduler and the jobs, the newest first, until neither has anything to do.
func (r *repairs) work() {
	request := storetest.ClaimRequest(r.worker, "default", 100)
	request.WorkKinds = []string{"step"}
	request.FinalizeKinds = []string{"pipeline:p"}
	for idle := 0; idle < 2; idle++ {
		r.exec(`UPDATE coppice.schedules SET due_at = now() WHERE watching`)
		r.runDue(r.Scheduler)
		claimed, err := storetest.Claim(r.t.Context(), r.jobs, request)
		require.NoError(r.t, err)
		for _, c := range slices.Backward(claimed.Jobs) {
			idle = -1
			r.settle(&c)
		}
	}
}

func (r *repairs) settle(c *claim.Claim) {
	name := r.jobs.QueryText(`SELECT coalesce(j.child_key, '') || coalesce(right(root.args ->> 'day', 1), '0')
		FROM coppice.jobs j JOIN coppice.jobs root ON root.id = j.root_id WHERE j.id = $1`, int64(c.ID))
	ending := storetest.Completed(c)
	if !slices.Contains(r.results, name[:len(name)-1]) {
		ending.Result = nil
	}
	switch {
	case name == r.slow:
		r.slow = ""
		r.running = c
		return
	case name == r.failing:
		ending = storetest.Dead(c)
	case c.ParentID != 0:
		r.done = append(r.done, name)
	}
	r.jobs.MustSettle(r.worker, ending)
}

func (r *repairs) nights(days ...int) {
	for _, day := range days {
		r.at(march(day, 4))
		r.work()
	}
	r.done = nil
}

func (r *repairs) tree(name string, day int) tree.ID {
	return column[tree.ID](r.fixture, `SELECT root_id FROM coppice.periods WHERE schedule = $1 AND extract(day FROM value::date) = $2`, name, day)[0]
}

func (r *repairs) fromLoad(skip ...string) store.DownstreamSpec {
	return store.DownstreamSpec{Tree: r.tree("s", 1), FromKey: "load", Skip: skip}
}

func ofDays(name string, first, last int) store.DownstreamSpec {
	return store.DownstreamSpec{Schedule: name, FirstTick: march(first, 0), LastTick: march(last, 12)}
}

// plan compares the planned steps, in any order.
func (r *repairs) plan(spec store.DownstreamSpec, want string) store.DownstreamPlan {
	r.t.Helper()
	plan, err := r.client.Store().PlanDownstream(r.t.Context(), spec)
	require.NoError(r.t, err)
	var got []string
	for _, run := range plan.Runs {
		for _, s := range run.Steps {
			got = append(got, s.Name+run.Period[9:])
		}
	}
	require.ElementsMatch(r.t, pgdb.SortedUnique(strings.Fields(strings.ReplaceAll(want, "<", " "))), got, "%v", plan.LeftOut)
	return plan
}

func (r *repairs) start(plan store.DownstreamPlan) dlqtype.BulkID {
	r.t.Helper()
	b, err := r.client.Store().StartDownstream(r.t.Context(), plan, ann())
	require.NoError(r.t, err)
	return b.ID
}

// advance runs one step of an operation, and then all that can run, so that anything which can start too early does.
func (r *repairs) advance(id dlqtype.BulkID) *bulk.StepResult {
	r.t.Helper()
	step, err := bulk.Step(r.t.Context(), pgdb.Of(r.client.Store()), id)
	require.NoError(r.t, err)
	require.Empty(r.t, step.Failures)
	r.work()
	return step
}

// finish advances an operation until it ends or waits.
func (r *repairs) finish(id dlqtype.BulkID) *bulk.StepResult {
	r.t.Helper()
	for {
		if step := r.advance(id); step.State.Ended() || step.Locked {
			return step
		}
	}
}

// requireDone compares the steps that have run since the last call. a<b also requires that order.
func (r *repairs) requireDone(want string) {
	r.t.Helper()
	require.ElementsMatch(r.t, pgdb.SortedUnique(strings.Fields(strings.ReplaceAll(want, "<", " "))), r.done)
	for chain := range strings.FieldsSeq(want) {
		require.IsIncreasing(r.t, pgdb.Column(strings.Split(chain, "<"), func(s string) int { return slices.Index(r.done, s) }), "%s in %v", chain, r.done)
	}
	r.done = nil
}

// repair plans and runs an operation, and compares both.
func (r *repairs) repair(spec store.DownstreamSpec, want string, outdated ...string) store.DownstreamPlan {
	r.t.Helper()
	plan := r.plan(spec, want)
	id := r.start(plan)
	last := r.finish(id)
	require.Len(r.t, last.Refusals, len(plan.LeftOut))
	r.requireDone(want)
	r.requireOutdated(outdated...)
	b, err := bulk.Get(r.t.Context(), pgdb.Of(r.client.Store()), id)
	require.NoError(r.t, err)
	require.Len(r.t, plan.Runs, int(b.Rerun.Outcomes.Completed))
	return plan
}

func (r *repairs) requireOutdated(want ...string) {
	r.t.Helper()
	require.ElementsMatch(r.t, want, column[string](r.fixture, `SELECT DISTINCT s.name || right(p.value, 1) FROM coppice.need_edges e
		JOIN coppice.need_steps s USING (job_id) JOIN coppice.periods p USING (root_id) WHERE `+needs.Outdated), "outdated")
}

// chain adds two pipelines behind s.
func (r *repairs) chain() {
	r.pipeline("report", "rates", "sum rates s:load", "mail sum")
	r.pipeline("export", "copy report:sum")
}

func (r *repairs) expire() {
	r.exec(`DELETE FROM coppice.history; DELETE FROM coppice.audit; DELETE FROM coppice.schedule_runs; DELETE FROM coppice.dismissed_jobs`)
}
