package schedule_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// beginPayout leaves the step sum running, and returns the transfer that waits for it.
func (r *repairs) beginPayout() tree.ID {
	r.pipeline("payout", "sum s:load", "transfer sum")
	r.slow = "sum1"
	r.nights(1)
	return column[tree.ID](r.fixture, `SELECT id FROM coppice.jobs WHERE child_key = 'transfer'`)[0]
}

func (r *repairs) endRunningStep() {
	r.settle(r.running)
	r.work()
}

func TestRepairKeepsTheOldTreeFromPaying(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	liftHold := func(scope engine.Scope, want string, skip ...string) func(*repairs) {
		return func(r *repairs) {
			transfer := r.beginPayout()
			r.succeeds(r.client.Hold(r.t.Context(), transfer, scope, ann()))
			r.endRunningStep()
			r.requireDone("sum1")
			id := r.start(r.plan(r.fromLoad(skip...), want))
			require.Contains(r.t, r.finish(id).Why, "is held")
			r.succeeds(r.client.Release(r.t.Context(), transfer, scope, ann()))
			r.work() // a worker is quicker than the repair
			require.Equal(r.t, dlq.BulkDone, r.finish(id).State)
			r.requireDone(want)
			require.Empty(r.t, column[tree.ID](r.fixture, `SELECT id FROM coppice.jobs`))
		}
	}
	repairScenarios(t, map[string]func(*repairs){
		"a held step that it skips":   liftHold(engine.ScopeJob, "load1<sum1", "payout:transfer"),
		"a held tree":                 liftHold(engine.ScopeTree, "load1<sum1", "payout:transfer"),
		"a held step that it repeats": liftHold(engine.ScopeJob, "load1<sum1<transfer1"),
		"a run in which it skips all": liftHold(engine.ScopeJob, "load1", "payout:sum", "payout:transfer"),
		"a step to skip that becomes ready, until the repair is cancelled": func(r *repairs) {
			r.beginPayout()
			id := r.start(r.plan(r.fromLoad("payout:transfer"), "load1 sum1"))
			r.endRunningStep()
			r.requireDone("sum1")
			r.succeeds(bulk.Cancel(r.t.Context(), pgdb.Of(r.client.Store()), id, ann()))
			r.work()
			r.requireDone("transfer1")
		},
		"an operator's hold outlasts the repair": func(r *repairs) {
			transfer := r.beginPayout()
			id := r.start(r.plan(r.fromLoad("payout:transfer"), "load1 sum1"))
			r.succeeds(r.client.Hold(r.t.Context(), transfer, engine.ScopeJob, ann()))
			r.succeeds(bulk.Cancel(r.t.Context(), pgdb.Of(r.client.Store()), id, ann()))
			r.endRunningStep()
			r.requireDone("sum1")
		},
	})
}

func TestRepairDoesWhatItsPlanSays(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"a payment by hand is not repeated, nor is its receipt": func(r *repairs) {
			r.pipeline("s", "pay", "load")
			r.pipeline("a", "receipt s:pay", "sum s:load")
			r.failing = "pay1"
			r.nights(1)
			r.failing = ""
			all := dlq.Decision{Filter: dlq.Filter{All: true}}
			r.succeeds(dlq.New(r.client.Store()).Complete(r.t.Context(), storetest.Actor(), all, json.RawMessage(`1`)))
			r.work()
			r.requireDone("receipt1")
			r.repair(store.DownstreamSpec{Tree: r.tree("s", 1)}, "load1<sum1")
			r.repair(store.DownstreamSpec{Tree: r.tree("s", 1), FromKey: "pay", RepeatOnceOnly: true}, "pay1<receipt1")
		},
		"a digest refuses as many steps, if they are others": func(r *repairs) {
			r.nights(1)
			spec := ofDays("s", 1, 1)
			spec.Rerun = true
			confirmed := r.plan(spec, "fetch1 load1 tidy1")
			spec.PlanDigest = confirmed.Digest
			bound := r.plan(spec, "fetch1 load1 tidy1")
			r.pipeline("s", "fetch", "load fetch", "pay")
			_, err := r.client.Store().PlanDownstream(r.t.Context(), spec)
			require.ErrorIs(r.t, err, store.ErrPlanChanged)
			_, err = r.client.Store().StartDownstream(r.t.Context(), bound, ann())
			require.ErrorIs(r.t, err, store.ErrPlanChanged)
			require.Contains(r.t, r.finish(r.start(confirmed)).Refusals[0].Detail, "the plan did not show")
			r.requireDone("")
		},
		"a cancelled rerun is repeated only if it did nothing": func(r *repairs) {
			r.pipeline("s", "pay", "mail pay")
			r.nights(1)
			first := r.tree("s", 1)
			spec := store.RerunBulkSpec{Where: []string{"schedule=s"}, RerunOptions: store.RerunOptions{Allow: tree.Allow{tree.FindingDecided}}}
			rerunAll := func() *dlq.Bulk {
				b, err := r.client.Store().StartRerunBulk(r.t.Context(), spec, ann())
				require.NoError(r.t, err)
				r.finish(b.ID)
				return b
			}
			for _, r.failing = range []string{"pay1", "mail1"} {
				rerunAll()
				r.succeeds(r.client.Cancel(r.t.Context(), r.tree("s", 1), engine.ScopeTree, ann()))
			}
			r.requireDone("pay1")
			r.failing = ""
			require.EqualValues(r.t, 1, rerunAll().RefusedBy[dlq.RefusedCutShort])
			r.requireDone("")
			r.plan(store.DownstreamSpec{Tree: first}, "")
			spec.Again = true
			rerunAll()
			r.requireDone("pay1<mail1")
		},
		"after a rerun that was cancelled before it started": func(r *repairs) {
			r.chain()
			r.nights(1)
			spec := r.fromLoad()
			mistake, err := r.client.Store().RerunTree(r.t.Context(), spec.Tree, store.RerunOptions{FromKey: "load"}, ann())
			require.NoError(r.t, err)
			r.succeeds(r.client.Cancel(r.t.Context(), mistake.Tree, engine.ScopeTree, ann()))
			r.plan(store.DownstreamSpec{Tree: mistake.Tree, FromKey: "load"}, wholeChain)
			r.plan(store.DownstreamSpec{Where: []string{"schedule=s"}, FromKey: "load"}, wholeChain)
			r.repair(spec, wholeChain)
		},
	})
}

// requireFindings compares the codes of a rerun of the first report, on each path. With any, a strict one must fail.
func (r *repairs) requireFindings(skip []string, want ...tree.FindingCode) {
	r.t.Helper()
	st := r.client.Store()
	root := r.tree("report", 1)
	for name, plan := range map[string]func(strict bool) (interface{ Findings() []tree.Finding }, error){
		"rerun": func(strict bool) (interface{ Findings() []tree.Finding }, error) {
			return st.RerunTree(r.t.Context(), root, store.RerunOptions{Skip: skip, Strict: strict, DryRun: !strict || want == nil}, ann())
		},
		"bulk": func(strict bool) (interface{ Findings() []tree.Finding }, error) {
			return st.PlanRerunBulk(r.t.Context(), store.RerunBulkSpec{
				Where: []string{"schedule=report"}, RerunOptions: store.RerunOptions{Skip: skip, Strict: strict},
			})
		},
		"downstream": func(strict bool) (interface{ Findings() []tree.Finding }, error) {
			return st.PlanDownstream(r.t.Context(), store.DownstreamSpec{Tree: root, Skip: skip, Strict: strict})
		},
	} {
		got, err := plan(false)
		require.NoError(r.t, err, name)
		require.ElementsMatch(r.t, want, codesOfPlan(got.Findings()), "%s: %v", name, got.Findings())
		_, err = plan(true)
		require.Equal(r.t, want != nil, errors.Is(err, tree.ErrStrict), "%s: %v", name, err)
	}
	require.Equal(r.t, root, r.tree("report", 1))
}

func codesOfPlan(findings []tree.Finding) []tree.FindingCode {
	return pgdb.Column(findings, func(f tree.Finding) tree.FindingCode { return f.Code })
}

func TestRerunsOfAllSortsHaveTheSameFindings(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"none for ordinary ones, and one for a skipped input": func(r *repairs) {
			r.chain()
			r.nights(1)
			r.requireFindings(nil)
			r.requireFindings([]string{"mail"})
			r.requireFindings([]string{"rates"}, tree.FindingAbsentInput)
			spec := ofDays("s", 1, 1)
			spec.Rerun = true
			spec.Strict = true
			r.repair(spec, wholeChain+" fetch1 tidy1")
			spec.Skip = []string{"fetch"}
			_, err := r.client.Store().PlanDownstream(r.t.Context(), spec)
			require.ErrorContains(r.t, err, "without the result of fetch")
		},
		"the report has gained a step": func(r *repairs) {
			r.chain()
			r.nights(1)
			strict := r.fromLoad()
			strict.Strict = true
			confirmed := r.plan(strict, wholeChain)
			r.pipeline("report", "rates", "sum rates s:load", "chart", "mail sum chart", "extra")
			r.requireFindings(nil, tree.FindingChangedDefinition)
			_, err := r.client.Store().StartDownstream(r.t.Context(), confirmed, ann())
			require.ErrorContains(r.t, err, "the plan has changed")
			r.expire()
			found := r.plan(r.fromLoad(), wholeChain+" chart1").Findings()
			require.Len(r.t, found, 1)
			require.Contains(r.t, found[0].Text, "lacks extra")
		},
		"an outdated input, unless it is repeated too": func(r *repairs) {
			r.pipeline("a", "sum s:load")
			r.pipeline("report", "mail a:sum")
			r.nights(1)
			spec := r.fromLoad()
			r.succeeds(r.client.Store().RerunTree(r.t.Context(), spec.Tree, store.RerunOptions{}, ann()))
			r.work()
			r.requireFindings(nil, tree.FindingOutdatedInput)
			require.Empty(r.t, r.plan(spec, "sum1 mail1").Findings())
		},
		"a selected step that is dismissed or has not started is left out": func(r *repairs) {
			r.chain()
			r.failing = "load1"
			r.nights(1)
			r.succeeds(dlq.New(r.client.Store()).Dismiss(r.t.Context(), storetest.Actor(), dlq.Decision{Filter: dlq.Filter{All: true}}))
			for warning, spec := range map[string]store.DownstreamSpec{"dismissed": r.fromLoad(), "not started": {Tree: r.tree("export", 1)}} {
				require.Contains(r.t, r.plan(spec, "").Warnings[0], warning)
				spec.Strict = true
				_, err := r.client.Store().PlanDownstream(r.t.Context(), spec)
				require.ErrorIs(r.t, err, tree.ErrStrict)
			}
		},
		"a cancelled run is a decision, or is left out": func(r *repairs) {
			r.chain()
			r.failing = "mail1"
			r.nights(1)
			r.succeeds(r.client.Cancel(r.t.Context(), r.tree("report", 1), engine.ScopeTree, ann()))
			r.requireFindings(nil, tree.FindingDecided)
			spec := r.fromLoad()
			spec.Strict = true
			_, err := r.client.Store().PlanDownstream(r.t.Context(), spec)
			require.ErrorContains(r.t, err, "left out: 1 tree")
		},
	})
}

func TestAStepSkippedInTheRerunOfAnOldTreeIsJudgedByTheWorkThatStands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){"which a repair has brought up to date": func(r *repairs) {
		r.pipeline("report", "rates", "sum s:load")
		r.nights(1)
		old := r.tree("report", 1)
		r.repair(r.fromLoad(), "load1<sum1")
		r.succeeds(r.client.Store().RerunTree(r.t.Context(), old, store.RerunOptions{Skip: []string{"sum"}}, ann()))
		r.work()
		r.requireDone("rates1")
		r.requireOutdated()

		r.succeeds(r.client.Store().RerunTree(r.t.Context(), r.tree("s", 1), store.RerunOptions{FromKey: "load"}, ann()))
		r.work()
		r.requireOutdated("sum1")
	}})
}

func TestARepairTakesTheResultThatStands(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	// The second tree fetches again, and the third loads from a copy of the first tree's fetch. A row is added to the fetch that stands.
	loadOldFetch := func(r *repairs) (latest int64) {
		r.results = []string{"fetch"}
		r.pipeline("report", "sum s:fetch")
		r.nights(1)
		first := r.tree("s", 1)
		r.repair(store.DownstreamSpec{Tree: first, FromKey: "fetch"}, "fetch1<load1 sum1")
		latest = column[int64](r.fixture, `UPDATE coppice.history SET result = '"new"', completed = 1
			WHERE root_id = $1 AND child_key = 'fetch' RETURNING id`, int64(r.tree("s", 1)))[0]
		r.exec(`INSERT INTO coppice.history SELECT c.* FROM coppice.history h, jsonb_populate_record(h, jsonb_build_object(
			'id', nextval('coppice.job_ids'), 'parent_id', h.id, 'child_key', 'row', 'completed', 0)) c WHERE h.id = $1`, latest)
		r.succeeds(r.client.Store().RerunTree(r.t.Context(), first, store.RerunOptions{FromKey: "load", Allow: tree.Allow{tree.FindingOutdatedInput}}, ann()))
		r.work()
		r.done = nil
		return latest
	}
	requireRepair := func(r *repairs, steps string, copied ...string) {
		require.Empty(r.t, r.repair(ofDays("s", 1, 1), steps).Findings())
		require.ElementsMatch(r.t, copied,
			column[string](r.fixture, `SELECT child_key FROM coppice.history WHERE root_id = $1 AND result::text = '"new"'`, int64(r.tree("s", 1))))
		require.Zero(r.t, r.jobs.QueryInt(`SELECT count(*) FROM coppice.period_steps WHERE ran_in IS NULL`), "each copy knows its origin")
		r.plan(ofDays("s", 1, 1), "")
	}
	supplyFetch := func(r *repairs, job int64) {
		r.exec(`WITH job AS (UPDATE coppice.history SET actor = 'ann' WHERE id = $1 RETURNING root_id),
			step AS (UPDATE coppice.period_steps SET by_operator = true WHERE job_id = $1)
			UPDATE coppice.period_runs SET operator_completed = true WHERE root_id = (TABLE job)`, job)
	}
	requireFetchByOperator := func(r *repairs) {
		require.Equal(r.t, []string{"fetch"},
			column[string](r.fixture, `SELECT name FROM coppice.period_steps WHERE root_id = $1 AND by_operator`, int64(r.tree("s", 1))))
	}
	repairScenarios(t, map[string]func(*repairs){
		"into a copied tree": func(r *repairs) {
			loadOldFetch(r)
			requireRepair(r, "load1", "fetch", "row")
		},
		"into a rebuilt tree": func(r *repairs) {
			loadOldFetch(r)
			r.exec(`DELETE FROM coppice.history WHERE root_id = $1`, int64(r.tree("s", 1)))
			requireRepair(r, "load1", "fetch")
		},
		"also that of an operator, which stays marked as such": func(r *repairs) {
			supplyFetch(r, loadOldFetch(r))
			requireRepair(r, "load1", "fetch", "row")
			requireFetchByOperator(r)
		},
		"also that of an operator, into a rebuilt tree": func(r *repairs) {
			supplyFetch(r, loadOldFetch(r))
			r.exec(`DELETE FROM coppice.history WHERE root_id = $1`, int64(r.tree("s", 1)))
			requireRepair(r, "load1", "fetch")
			requireFetchByOperator(r)
		},
		"unless it has expired": func(r *repairs) {
			r.exec(`DELETE FROM coppice.history WHERE $1 IN (id, parent_id)`, loadOldFetch(r))
			requireRepair(r, "fetch1<load1 sum1")
		},
	})
}
