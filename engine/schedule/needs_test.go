package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// feeds has a schedule s with the steps load and mail, which the steps of a schedule down may need.
type feeds struct {
	*fixture
	jobs   *storetest.Fixture
	worker tree.WorkerID
}

const (
	ofLoad    = `"needs": [{"schedule": "s", "step": "load"}]`
	sumOfLoad = `{"kind": "sum", "key": "sum", ` + ofLoad + `}`
)

func feedScenarios(t *testing.T, tests map[string]func(*feeds)) {
	t.Helper()
	all := map[string]func(*fixture){}
	for name, test := range tests {
		all[name] = func(base *fixture) {
			f := &feeds{fixture: base, jobs: &storetest.Fixture{Store: base.client.Store(), T: base.t, DB: base.db}}
			f.worker = f.jobs.Worker()
			f.pipeline("s", `{"kind": "load", "key": "load"}, {"kind": "mail", "key": "mail", "after": ["load"]}`)
			test(f)
		}
	}
	scenarios(t, all)
}

func feedDocument(name, steps string) []byte {
	return fmt.Appendf(nil, `{"kind": "pipeline:%s", "children": [%s]}`, name, steps)
}

func (f *feeds) pipeline(name, steps string) {
	f.t.Helper()
	def := atFour()
	def.Name = name
	def.Overlap = schedule.OverlapAllow
	def.Document = feedDocument(name, steps)
	f.succeeds(f.Create(f.t.Context(), def, ann()))
}

// firstNight defines down, and starts the runs of March 1.
func (f *feeds) firstNight(steps string) {
	f.t.Helper()
	f.pipeline("down", steps)
	f.at(march(1, 4))
}

func (f *feeds) claim(kind string) *claim.Claim {
	f.t.Helper()
	request := storetest.ClaimRequest(f.worker, "default", 1)
	request.WorkKinds = []string{kind}
	request.FinalizeKinds = []string{kind}
	claimed, err := storetest.Claim(f.t.Context(), f.jobs, request)
	require.NoError(f.t, err)
	require.Len(f.t, claimed.Jobs, 1, "no %s is ready", kind)
	return &claimed.Jobs[0]
}

// complete runs one job of each kind, and the scheduler around each.
func (f *feeds) complete(kinds string) {
	f.t.Helper()
	for kind := range strings.FieldsSeq(kinds) {
		f.runDue(f.Scheduler)
		f.jobs.MustSettle(f.worker, storetest.Completed(f.claim(kind)))
	}
	f.runDue(f.Scheduler)
}

// requireUnblocked compares the kinds of the jobs of down that do not wait, before and after the scheduler has run.
func (f *feeds) requireUnblocked(kinds ...string) {
	f.t.Helper()
	for range 2 {
		require.ElementsMatch(f.t, kinds,
			column[string](f.fixture, `SELECT kind FROM coppice.jobs WHERE state <> 'waiting' AND meta ->> 'coppice.schedule' = 'down'`))
		testcheck.AssertInvariants(f.t, f.client.Store())
		f.runDue(f.Scheduler)
	}
}

// newest returns the latest job of a kind.
func (f *feeds) newest(kind string) tree.ID {
	return slices.Max(column[tree.ID](f.fixture, `SELECT id FROM coppice.jobs WHERE kind = $1
		UNION SELECT id FROM coppice.dead_jobs WHERE kind = $1 UNION SELECT id FROM coppice.history WHERE kind = $1`, kind))
}

func (f *feeds) rerun(name string, o store.RerunOptions) {
	f.t.Helper()
	f.succeeds(f.client.Store().RerunTree(f.t.Context(), f.newest("pipeline:"+name), o, ann()))
}

func (f *feeds) requireOutdated(steps ...string) {
	f.t.Helper()
	require.ElementsMatch(f.t, steps, column[string](f.fixture, `SELECT s.name FROM coppice.need_edges e JOIN coppice.need_steps s USING (job_id)
		JOIN coppice.periods USING (root_id) WHERE `+needs.Outdated))
}

func (f *feeds) waive(w needs.Waiver) []string {
	f.t.Helper()
	w.Job = f.newest("sum")
	edges, err := needs.Waive(f.t.Context(), pgdb.Of(f.client.Store()), w, store.By{Actor: "ann", Reason: "a holiday"})
	require.NoError(f.t, err)
	f.runDue(f.Scheduler)
	return pgdb.Column(edges, needs.Edge.String)
}

// passTimeouts lets two hours pass for the steps that wait.
func (f *feeds) passTimeouts() {
	f.exec(`UPDATE coppice.need_steps SET waiting_since = waiting_since - interval '2h', timeout_at = timeout_at - interval '2h'`)
	f.runDue(f.Scheduler)
}

func TestAStepWaitsForItsNeeds(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"a step and a whole run, without history": func(f *feeds) {
			f.firstNight(sumOfLoad + `, {"kind": "all", "needs": [{"schedule": "s"}]}`)
			f.exec(`UPDATE coppice.jobs SET keep_ms = 0`)
			f.requireUnblocked()
			require.Empty(f.t, column[int](f.fixture, `SELECT 1 FROM coppice.need_checks`), "waiting takes no work")
			f.complete("load mail")
			f.requireUnblocked("sum")
			f.complete("pipeline:s")
			f.requireUnblocked("sum", "all")
		},
		"dependencies and needs in either order": func(f *feeds) {
			f.firstNight(`{"kind": "a", "key": "a"}, {"kind": "b", "key": "b"}, {"kind": "sum", "after": ["a"], ` + ofLoad + `},
				{"kind": "parent", "after": ["b"], "children": [{"kind": "part"}], ` + ofLoad + `}`)
			f.complete("a")
			f.requireUnblocked("b")
			f.complete("load")
			f.requireUnblocked("b", "sum")
			f.complete("b")
			f.requireUnblocked("sum", "part")
		},
		"one retry releases a chain of previous periods": func(f *feeds) {
			f.firstNight(`{"kind": "sum", "needs": [{"previous": true}, {"schedule": "s", "step": "load"}]}`)
			dead := f.newest("load")
			f.kill(dead)
			f.at(march(2, 4))
			f.complete("load")
			f.requireUnblocked()
			f.retry(dlq.Options{}, dead)
			f.complete("load")
			f.requireUnblocked("sum")
			f.complete("sum sum")
		},
		"a timeout counts from the dependencies, and again after a retry": func(f *feeds) {
			f.firstNight(`{"kind": "a", "key": "a"}, {"kind": "sum", "after": ["a"], "needs": [{"schedule": "s", "step": "load", "timeout": "1h"}]}`)
			const deaths = `SELECT reason || ': ' || error FROM coppice.dead_jobs`
			f.passTimeouts()
			f.complete("a")
			for range 2 {
				require.Empty(f.t, column[string](f.fixture, deaths))
				f.passTimeouts()
				require.Equal(f.t, []string{"need_timeout: a need was not met in time: `s:load for 2099-03-01`"}, column[string](f.fixture, deaths))
				f.retry(dlq.Options{}, f.newest("sum"))
				f.requireUnblocked()
			}
			f.complete("load sum")
		},
		"a waiver lasts, and a late completion outdates the step": func(f *feeds) {
			f.firstNight(sumOfLoad)
			require.Equal(f.t, []string{"s:load for 2099-03-01"}, f.waive(needs.Waiver{DryRun: true}))
			require.Empty(f.t, f.waive(needs.Waiver{Match: func(needs.Edge) bool { return false }}))
			f.requireUnblocked()
			f.waive(needs.Waiver{})
			require.Equal(f.t, []string{"a holiday"}, column[string](f.fixture, `SELECT reason FROM coppice.audit WHERE action = 'waive_need'`))
			f.kill(f.newest("sum"))
			f.retry(dlq.Options{}, f.newest("sum"))
			f.complete("sum")
			f.requireOutdated()
			f.complete("load")
			f.requireOutdated("sum")
		},
		"a rerun blocks the steps that have not begun, and outdates the others": func(f *feeds) {
			f.firstNight(sumOfLoad + `, {"kind": "done", ` + ofLoad + `}, {"kind": "fails", ` + ofLoad + `}, {"kind": "dies", ` + ofLoad + `},
				{"kind": "parent", "children": [{"kind": "part", "group": "g"}], ` + ofLoad + `}`)
			f.complete("load mail pipeline:s done")
			running := f.claim("fails")
			f.jobs.MustSettle(f.worker, storetest.Dead(f.claim("dies")))
			f.rerun("s", store.RerunOptions{})
			f.requireUnblocked("fails")
			f.requireOutdated("done", "fails", "dies")
			f.jobs.MustSettle(f.worker, storetest.Failed(running))
			f.requireUnblocked()
			f.retry(dlq.Options{}, f.newest("dies"))
			f.requireUnblocked()
			f.complete("load sum fails dies part parent")
			f.requireOutdated("done")
		},
	})
}
