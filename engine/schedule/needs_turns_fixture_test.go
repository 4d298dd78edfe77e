package schedule_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// neighbors has schedules that need each other. They tick at 04:00 from March 1 on, and one is named "s".
type neighbors struct {
	*fixture
	jobs   *storetest.Fixture
	worker tree.WorkerID
	done   []string // the steps that have completed, as "STEP DAY"
}

func neighborScenarios(t *testing.T, tests map[string]func(*neighbors)) {
	t.Helper()
	all := map[string]func(*fixture){}
	for name, test := range tests {
		all[name] = func(f *fixture) {
			f.exec(`DELETE FROM coppice.waiting_runs; DELETE FROM coppice.schedule_waits; DELETE FROM coppice.bulks`)
			n := &neighbors{fixture: f, jobs: &storetest.Fixture{Store: f.client.Store(), T: f.t, DB: f.db}}
			n.zero = march(0, 0)
			n.worker = n.jobs.Worker()
			test(n)
		}
	}
	scenarios(t, all)
}

// stepNamed returns the document of a step with further fields.
func stepNamed(key string, fields ...string) string {
	return `{` + strings.Join(append(fields, `"kind": "step", "key": "`+key+`"`), ", ") + `}`
}

func needing(name, step string) string {
	return `"needs": [{"schedule": "` + name + `", "step": "` + step + `"}]`
}

func (n *neighbors) add(name string, def schedule.Definition, steps ...string) {
	n.t.Helper()
	def.Name = name
	def.Start = march(1, 0)
	def.Pace = 1000
	if def.Cron == "" {
		def.Cron = "0 4 * * *"
		def.Params = []schedule.Param{{Name: "day", Date: "0d"}}
	}
	if def.Document == nil {
		def.Document = []byte(`{"kind": "night", "deadline": "6h", "children": [` + strings.Join(steps, ", ") + `]}`)
	}
	n.succeeds(n.Create(n.t.Context(), def, ann()))
}

// addReport adds "s", whose step "sum" needs the step "load" of "up".
func (n *neighbors) addReport(def schedule.Definition) {
	n.add("up", schedule.Definition{Overlap: schedule.OverlapAllow, ContinueOnFailure: true}, stepNamed("load"))
	n.add("s", def, stepNamed("sum", needing("up", "load")))
}

// runScheduler runs the schedules until they start nothing more, and requires that no runs overlap.
func (n *neighbors) runScheduler() {
	n.t.Helper()
	for quiet := 0; quiet < 2; quiet++ {
		if n.runDue(n.Scheduler) > 0 {
			quiet = -1
		}
	}
	require.Empty(n.t, column[string](n.fixture, `SELECT s.name FROM coppice.jobs j JOIN coppice.schedules s ON s.name = j.meta ->> 'coppice.schedule'
		WHERE j.state <> 'waiting' AND NOT j.held AND s.on_overlap <> 'allow' GROUP BY 1 HAVING count(DISTINCT j.root_id) > 1`), "runs overlap")
}

func (n *neighbors) tickAt(at time.Time) {
	n.travel(at)
	n.runScheduler()
}

// runOne runs the next job, which dies if it is one of those named, as "STEP" or "STEP DAY". It reports whether there was a job.
func (n *neighbors) runOne(failing ...string) bool {
	request := storetest.ClaimRequest(n.worker, "default", 1)
	request.WorkKinds = []string{"step"}
	request.FinalizeKinds = []string{"night"}
	claimed, err := storetest.Claim(n.t.Context(), n.jobs, request)
	require.NoError(n.t, err)
	if len(claimed.Jobs) == 0 {
		return false
	}
	c := &claimed.Jobs[0]
	name := n.jobs.QueryText(`SELECT concat(j.child_key, ' ', ltrim(substr(r.args ->> 'day', 9, 5), '0'))
		FROM coppice.jobs j JOIN coppice.jobs r ON r.id = j.root_id WHERE j.id = $1`, int64(c.ID))
	key, _, _ := strings.Cut(name, " ")
	if slices.Contains(failing, key) || slices.Contains(failing, name) {
		n.jobs.MustSettle(n.worker, storetest.Dead(c))
		return true
	}
	if key != "" {
		n.done = append(n.done, name)
	}
	n.jobs.MustSettle(n.worker, storetest.Completed(c))
	return true
}

func (n *neighbors) runAll(failing ...string) {
	for n.runScheduler(); n.runOne(failing...); {
		n.runScheduler()
	}
}

func (n *neighbors) runNights(first, last int, failing ...string) {
	for day := first; day <= last; day++ {
		n.travel(march(day, 4))
		n.runAll(failing...)
	}
}

// completeDead has an operator retry all dead letters of "up", and runs them without a scheduler.
func (n *neighbors) completeDead() {
	n.retryAll()
	for n.runOne() {
		n.reap()
	}
}

func (n *neighbors) retryAll() {
	n.jobs.MustRestore(deadletter.RestoreOptions{}, column[tree.ID](n.fixture, `SELECT id FROM coppice.dead_jobs`)...)
}

// requireDays compares the days for which a step has completed, in that order.
func (n *neighbors) requireDays(step, want string) {
	n.t.Helper()
	var days []string
	for _, name := range n.done {
		if day, ok := strings.CutPrefix(name, step+" "); ok {
			days = append(days, day)
		}
	}
	require.Equal(n.t, want, strings.Join(days, " "))
}

func (n *neighbors) requireNoPolling() {
	n.t.Helper()
	require.Empty(n.t, column[string](n.fixture, `SELECT name FROM coppice.schedules WHERE watching OR due_at < now() + interval '10 minutes'
		UNION ALL SELECT schedule FROM coppice.schedule_waits UNION ALL SELECT 'a check' FROM coppice.need_checks`))
}

func (n *neighbors) requireFinished() {
	n.t.Helper()
	require.Empty(n.t, column[int64](n.fixture, `SELECT id FROM coppice.jobs UNION ALL SELECT root_id FROM coppice.waiting_runs`))
}

func (n *neighbors) rootOf(name string, day int) tree.ID {
	return column[tree.ID](n.fixture, `SELECT root_id FROM coppice.periods WHERE schedule = $1 AND starts_at = $2`, name, march(day, 0))[0]
}

// age makes all live jobs older, and runs a reaper.
func (n *neighbors) age(d time.Duration) {
	n.exec(`UPDATE coppice.jobs SET created_at = created_at - $1::interval, deadline_at = deadline_at - $1::interval`, d)
	n.reap()
}
