package schedule_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// strictRerun plans a strict rerun, and returns the texts of its findings.
func (r *repairs) strictRerun(root tree.ID) string {
	_, err := r.client.Store().RerunTree(r.t.Context(), root, store.RerunOptions{Strict: true, DryRun: true}, ann())
	return r.textOfFindings(err)
}

func (r *repairs) textOfFindings(err error) string {
	r.t.Helper()
	if err == nil {
		return ""
	}
	var failure *tree.StrictError
	require.ErrorAs(r.t, err, &failure)
	return strings.Join(pgdb.Column(failure.Findings, func(f tree.Finding) string { return string(f.Code) + ": " + f.Text }), "\n")
}

func (r *repairs) cancelCurrentRun(name string) tree.ID {
	root := r.tree(name, 1)
	r.succeeds(r.client.Cancel(r.t.Context(), root, engine.ScopeTree, ann()))
	return root
}

func TestFindingsAfterACancellation(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx := t.Context()
	repairScenarios(t, map[string]func(*repairs){
		"a rerun that had not started is no decision, and supersedes nothing": func(r *repairs) {
			r.nights(1)
			good := r.tree("s", 1)
			r.succeeds(r.client.Store().RerunTree(ctx, good, store.RerunOptions{FromKey: "load"}, ann()))
			r.cancelCurrentRun("s")
			plan, err := r.client.Store().RerunTree(ctx, good, store.RerunOptions{Strict: true, DryRun: true}, ann())
			require.NoError(r.t, err)
			require.Empty(r.t, plan.Warnings)
		},
		"nor is a trigger of a completed day": func(r *repairs) {
			r.nights(1)
			r.succeeds(r.TriggerWith(ctx, "s", schedule.TriggerOptions{}, ann()))
			r.cancelCurrentRun("s")
			require.Empty(r.t, r.strictRerun(r.tree("s", 1)))
		},
		"a rerun that had started is one": func(r *repairs) {
			r.nights(1)
			r.failing = "fetch1"
			r.repeatFirstLoad()
			require.Contains(r.t, r.strictRerun(r.cancelCurrentRun("s")), "decided: ")
		},
		"and so is the day's first run": func(r *repairs) {
			r.at(march(1, 4))
			require.Contains(r.t, r.strictRerun(r.cancelCurrentRun("s")), "decided: ")
		},
		"a step waits for work whose repair was cancelled": func(r *repairs) {
			r.chain()
			r.nights(1)
			r.repeatFirstLoad()
			require.Contains(r.t, r.strictRerun(r.tree("export", 1)), "would run on outdated work")
			id := r.start(r.plan(r.fromLoad(), "load1 sum1 mail1 copy1"))
			r.succeeds(bulk.Cancel(ctx, pgdb.Of(r.client.Store()), id, ann()))
			r.work()
			require.Regexp(r.t, `^outdated_input: export:copy .* would wait, .*$`, r.strictRerun(r.tree("export", 1)))
			r.succeeds(r.client.Store().RerunTree(ctx, r.tree("export", 1), store.RerunOptions{}, ann()))
			r.work()
			r.requireDone("")
		},
	})
}

func TestAStrictRerunSeesRequestsFurtherUpstream(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const aboutToOutdate = `^outdated_input: export:copy for 2099-03-02 .* about to outdate: report:sum for 2099-03-02$`
	// Each request is for the second day, and waits behind a repeat of the first.
	repeatFirstDay := func(r *repairs) {
		r.pipeline("export", "copy report:sum")
		r.repeatSlowly(ofLoad)
	}
	repairScenarios(t, map[string]func(*repairs){
		"a backfill, until the step between is asked for too": func(r *repairs) {
			repeatFirstDay(r)
			require.Regexp(r.t, aboutToOutdate, r.strictRerun(r.tree("export", 2)))
			require.Empty(r.t, r.strictRerun(r.tree("report", 2)), "it would wait")
			r.repeatMarch("report", 2, 2, "")
			require.Empty(r.t, r.strictRerun(r.tree("export", 2)))
		},
		"a queued trigger": func(r *repairs) {
			repeatFirstDay(r)
			r.succeeds(r.CancelBackfill(r.t.Context(), "s", ann()))
			require.Empty(r.t, r.strictRerun(r.tree("export", 2)))
			r.triggerMarch("s", 2, "")
			require.Regexp(r.t, aboutToOutdate, r.strictRerun(r.tree("export", 2)))
		},
		"a bulk rerun, for the steps that it repeats": func(r *repairs) {
			r.chain()
			r.nights(1, 2)
			id := r.startRerunOfS("tidy")
			require.Empty(r.t, r.strictRerun(r.tree("export", 2)))
			r.succeeds(bulk.Cancel(r.t.Context(), pgdb.Of(r.client.Store()), id, ann()))
			r.startRerunOfS("fetch")
			require.Regexp(r.t, aboutToOutdate, r.strictRerun(r.tree("export", 2)))
		},
	})
}

func TestANeedWhoseRecordHasExpiredIsAFinding(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	repairScenarios(t, map[string]func(*repairs){
		"until its period is asked for": func(r *repairs) {
			r.chain()
			r.nights(1, 2)
			r.expirePeriods(`schedule = 's' AND value = '2099-03-01'`)
			require.Regexp(r.t, `^absent_input: report:sum .* has expired: s:load for 2099-03-01$`, r.strictRerun(r.tree("report", 1)))
			require.Empty(r.t, r.strictRerun(r.tree("report", 2)))
			r.repeatMarch("s", 1, 1, "")
			require.Empty(r.t, r.strictRerun(r.tree("report", 1)))
		},
		"also if the periods are plain ticks": func(r *repairs) {
			r.chain()
			for _, name := range []string{"s", "report", "export"} {
				r.succeeds(r.Update(r.t.Context(), name, func(def *schedule.Definition) error { def.Params = nil; return nil }, ann()))
			}
			r.nights(1, 2)
			reports := column[tree.ID](r.fixture, `SELECT root_id FROM coppice.periods WHERE schedule = 'report' ORDER BY starts_at`)
			require.Empty(r.t, r.strictRerun(reports[0]))
			r.expirePeriods(`schedule = 's' AND starts_at < '2099-03-02 00:00Z'`)
			require.Regexp(r.t, `^absent_input: report:sum .* has expired: s:load for 2099-03-01T04`, r.strictRerun(reports[0]))
			require.Empty(r.t, r.strictRerun(reports[1]))
		},
		"but the first period on record has no previous one": func(r *repairs) {
			r.pipeline("a", "total previous")
			r.nights(1, 2, 3)
			r.expirePeriods(`schedule = 'a' AND value = '2099-03-02'`)
			require.Contains(r.t, r.strictRerun(r.tree("a", 3)), "has expired: a:total for 2099-03-02")
			r.expirePeriods(`schedule = 'a' AND value = '2099-03-01'`)
			require.Empty(r.t, r.strictRerun(r.tree("a", 3)))
		},
	})
}

// expirePeriods ages the periods that meet a condition beyond the retention, and purges.
func (r *repairs) expirePeriods(condition string) {
	r.t.Helper()
	r.exec(`UPDATE coppice.periods SET changed_at = now() - interval '31 days' WHERE ` + condition)
	_, _, err := standing.Purge(r.t.Context(), pgdb.Of(r.client.Store()), 30*day)
	require.NoError(r.t, err)
}

func TestFindingsOfAnEncryptedSchedule(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx := t.Context()
	repairScenarios(t, map[string]func(*repairs){"are the same with and without the keys": func(r *repairs) {
		keyless := r.client.Store()
		r.useKeys("a")
		define := func(more string) {
			r.redefineWith(func(def *schedule.Definition) {
				def.Params = []schedule.Param{{Name: "day", Date: "0d"}, {Name: "account", Default: new("secret default")}}
				def.Document = []byte(`{"kind": "pipeline:p", "children": [{"kind": "step", "key": "pay", "args": {"to": "secret arg"}}` + more + `]}`)
			})
		}
		define("")
		r.at(march(1, 4))
		request := storetest.ClaimRequest(r.worker, "default", 1)
		request.WorkKinds = []string{"step"}
		claimed, err := storetest.Claim(ctx, r.jobs, request)
		require.NoError(r.t, err)
		require.Len(r.t, claimed.Jobs, 1)
		dead := &claimed.Jobs[0]
		r.jobs.MustSettle(r.worker, storetest.Dead(dead))
		require.Empty(r.t, column[string](r.fixture, `SELECT name FROM coppice.schedules s WHERE s::text LIKE '%secret %'`))
		retryFinds := func(pattern string) {
			for _, st := range []*store.Store{keyless, r.client.Store()} {
				_, err := dlq.New(st).Plan(ctx, dlq.Options{Strict: true}, dead.ID)
				require.Regexp(r.t, pattern, r.textOfFindings(err))
				require.NotContains(r.t, r.textOfFindings(err), "secret")
			}
		}
		retryFinds(`^$`)
		_, err = r.TriggerWith(ctx, "s", schedule.TriggerOptions{Strict: true}, ann())
		require.Regexp(r.t, `^pending: .* is stalled$`, r.textOfFindings(err))

		define(`, {"kind": "step", "key": "mail"}`)
		retryFinds(`^changed_definition: .* it lacks mail$`)
		other := schedule.TriggerOptions{Overlap: schedule.OverlapAllow, Params: map[string]string{"account": "secret value"}}
		r.succeeds(r.TriggerWith(ctx, "s", other, ann()))
		retryFinds(`pending: .* may do the same work`)
		_, err = dlq.New(keyless).Retry(ctx, ann(), dlq.Options{Strict: true}, dead.ID)
		require.ErrorIs(r.t, err, tree.ErrStrict)
		r.jobs.RequireState(tree.Dead, dead.ID)
	}})
}
