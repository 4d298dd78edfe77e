package schedule_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// stallBeforePayouts lets report:check die on the first night. Two other runs wait for it.
func (r *repairs) stallBeforePayouts() (*dlq.Letters, tree.ID) {
	r.pipeline("report", "sum s:load", "check sum", "publish check")
	r.pipeline("payouts", "rates", "pay rates report:publish", "receipt pay")
	r.pipeline("books", "close payouts:")
	r.failing = "check1"
	r.nights(1)
	r.failing = ""
	return dlq.New(r.client.Store()), column[tree.ID](r.fixture, `SELECT id FROM coppice.dead_jobs`)[0]
}

func (r *repairs) repeatFirstLoad() {
	_, err := r.client.Store().RerunTree(r.t.Context(), r.tree("s", 1), store.RerunOptions{}, ann())
	require.NoError(r.t, err)
	r.nights(1)
}

func TestGoingOnWithARunPassesTheGate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	ctx := t.Context()
	strict := dlq.Options{Strict: true}
	all := dlq.Filter{All: true}
	released := []string{"pay", "receipt", "close"}
	names := func(steps []tree.StepRef) []string {
		return pgdb.Column(steps, func(s tree.StepRef) string { return s.Step })
	}
	onOutdated := func(r *repairs, findings []tree.Finding) (steps []string) {
		for _, f := range findings {
			require.Equal(r.t, tree.FindingOutdatedInput, f.Code, f.Text)
			steps = append(steps, names(f.Steps)...)
		}
		return steps
	}
	repairScenarios(t, map[string]func(*repairs){
		"an ordinary retry names what it releases, and has no finding": func(r *repairs) {
			letters, dead := r.stallBeforePayouts()
			plan, err := letters.Plan(ctx, strict, dead)
			require.NoError(r.t, err)
			require.ElementsMatch(r.t, released, names(plan.Releases()))
			got, err := letters.Retry(ctx, ann(), strict, dead)
			require.NoError(r.t, err)
			require.Equal(r.t, plan.Releases(), got.Releases())
			r.work()
			r.requireDone("check1<publish1<pay1<receipt1<close1")
		},
		"runs that take turns have none either": func(r *repairs) {
			letters, _ := r.stallBeforePayouts()
			r.failing = "check2"
			r.nights(2)
			b, err := letters.Start(ctx, ann(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: all, Options: strict})
			require.NoError(r.t, err)
			b, err = letters.Run(ctx, b.ID, nil)
			require.NoError(r.t, err)
			require.EqualValues(r.t, 2, b.Trees)
		},
		"a retry on outdated work": func(r *repairs) {
			letters, dead := r.stallBeforePayouts()
			r.repeatFirstLoad()
			stopped, err := letters.Retry(ctx, ann(), dlq.Options{}, dead)
			require.NoError(r.t, err)
			require.ErrorContains(r.t, stopped.Err(), "outdated_input")
			allowed := dlq.Options{Allow: tree.Allow{tree.FindingOutdatedInput}}
			plan, err := letters.Plan(ctx, allowed, dead)
			require.NoError(r.t, err)
			require.Subset(r.t, onOutdated(r, plan.Findings()), released)
			planned, err := deadletter.Preview(ctx, pgdb.Of(r.client.Store()), []tree.ID{dead}, deadletter.RestoreOptions{Allow: allowed.Allow})
			require.NoError(r.t, err)
			require.Contains(r.t, deadletter.Notes(planned)[0].Text, "1 run keeps the results of outdated steps (report:sum)")
			_, err = letters.Retry(ctx, ann(), strict, dead)
			require.ErrorIs(r.t, err, tree.ErrStrict)
			got, err := letters.Retry(ctx, ann(), allowed, dead)
			require.NoError(r.t, err)
			require.Equal(r.t, plan.Findings(), got.Findings())
		},
		"a completion on outdated work": func(r *repairs) {
			letters, _ := r.stallBeforePayouts()
			r.repeatFirstLoad()
			_, err := letters.Complete(ctx, ann(), dlq.Decision{Filter: all, Strict: true}, json.RawMessage("null"))
			require.ErrorIs(r.t, err, tree.ErrStrict)
			got, err := letters.Complete(ctx, ann(), dlq.Decision{Filter: all}, json.RawMessage("null"))
			require.NoError(r.t, err)
			require.Subset(r.t, onOutdated(r, got.Findings()), append([]string{"publish"}, released...))
			require.ElementsMatch(r.t, released, names(got.Releases()))
		},
		"a released step has another input that is outdated": func(r *repairs) {
			r.pipeline("report", "sum s:load")
			r.pipeline("bank", "rates")
			r.pipeline("payouts", "pay bank:rates report:sum")
			r.failing = "rates1"
			r.nights(1)
			r.repeatFirstLoad()
			plan, _, err := dlq.New(r.client.Store()).PlanMatching(ctx, dlq.Options{}, all)
			require.NoError(r.t, err)
			require.Contains(r.t, onOutdated(r, plan.Findings()), "pay")
		},
		"a strict bulk retry stops at a later finding": func(r *repairs) {
			letters, _ := r.stallBeforePayouts()
			b, err := letters.Start(ctx, ann(), dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: all, Options: strict})
			require.NoError(r.t, err)
			r.repeatFirstLoad()
			b, err = letters.Run(ctx, b.ID, nil)
			require.ErrorIs(r.t, err, tree.ErrStrict)
			require.Equal(r.t, dlq.BulkStopped, b.State)
			require.Contains(r.t, b.Why, "outdated_input")
			r.work()
			r.requireDone("")
		},
	})
}

func TestTheRetryOfARunOfOneJobPassesTheGate(t *testing.T) { //nolint:tparallel // the scenarios share one database
	t.Parallel()
	scenarios(t, map[string]func(*fixture){"paused": func(f *fixture) {
		runs := f.deadRuns(schedule.Definition{}, 1)
		f.succeeds(f.Pause(t.Context(), f.get().Name, ann()))
		got, err := dlq.New(f.client.Store()).Retry(t.Context(), ann(), dlq.Options{}, runs...)
		require.NoError(f.t, err)
		require.Len(f.t, got.Findings(), 1)
		require.Equal(f.t, tree.FindingPaused, got.Findings()[0].Code)
	}})
}
