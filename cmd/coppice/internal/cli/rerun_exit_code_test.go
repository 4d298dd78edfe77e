//go:build unix

package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/store"
)

const loadAndMail = loadStep + "  mail: {after: load, command: [sh, -c, '[ ! -e down ] || exit 65; sh do mail']}\n"

func (d *pipelineDir) mailIsDown(down bool) {
	if d.write("down", ""); !down {
		require.NoError(d.t, os.Remove(d.path("down")))
	}
}

func (d *pipelineDir) backfill() view.ScheduleBackfill {
	return *readJSON[view.ScheduleDetail](d.runWords("schedule show p --json")).Schedule.Backfill
}

func TestABulkRerunFailsIfItLeavesATreeHalfDone(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, loadAndMail, nil, "2023-01-01..2025-01-01")
	const rerun = "tree rerun --where schedule=p --yes "
	d.mailIsDown(true)
	d.do(rerun + "--canary 1 --no-wait")
	d.runWords("bulk watch 1").fallsShort(t, "it stopped")
	d.mailIsDown(false)
	d.runWords(rerun + "--dry-run").ok()
	d.runWords(rerun+"--dry-run --fail-on-refused").fallsShort(t, "not_ended")

	d.runWords("job cancel --yes " + d.column("SELECT root_id FROM {s}.dead_jobs")).ok()
	d.ran("load")
	assert.Contains(t, d.runWords(rerun).fallsShort(t, `it refused 1 tree \(cut_short\)`), "2 of 2 trees rerun")
	d.serve()
	d.ran("load load mail mail")
	d.runWords(rerun+"--no-wait").fallsShort(t, "cut_short")
	assert.Equal(t, "it refused 1 tree (cut_short)", readJSON[view.Reruns](d.runWords(rerun+"--dry-run --json")).Shortfall)
	plan, err := d.store.PlanRerunBulk(t.Context(), store.RerunBulkSpec{Where: []string{"schedule=p"}})
	require.NoError(t, err)
	require.ErrorContains(t, plan.Err(), "cut_short")
	b, err := bulk.Get(t.Context(), pgdb.Of(d.store), 2)
	require.NoError(t, err)
	require.ErrorContains(t, b.Err(), "cut_short")

	d.do(rerun + "--again --allow decided")
	d.runWords(rerun).ok()
	d.runWords(rerun+"--fail-on-refused").fallsShort(t, "left out")
	d.runWords("tree rerun --where schedule=p --where version=none --yes --fail-on-refused").ok()
	plan, err = d.store.PlanRerunBulk(t.Context(), store.RerunBulkSpec{Where: []string{"schedule=p"}})
	require.NoError(t, err)
	require.NoError(t, plan.Err())
}

func TestWaitingForABulkRerunFailsUnlessItsTreesComplete(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, loadAndMail, nil, "2025-01-01")
	d.mailIsDown(true)
	d.runWords("tree rerun --where schedule=p --yes").ok()
	b, err := dlq.New(d.store).Wait(t.Context(), 1, func(b dlq.Bulk) {
		if b.Rerun.Outcomes.Live > 0 {
			d.serve()
		}
	})
	require.NoError(t, err)
	require.ErrorContains(t, b.Err(), "1 new tree did not complete")
	d.runWords("bulk watch 1").ok()
	d.runWords("bulk watch 1 --wait").fallsShort(t, "1 new tree did not complete")
	d.mailIsDown(false)
	d.do("dlq retry --all --yes")
	d.runWords("bulk watch 1 --wait").ok()
}

func TestARerunOfANamedTreeOrPeriodFailsIfItRepeatsNothing(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, strings.Replace(loadAndMail, "after: load", "after: load, optional: true", 1), nil, "2024-01-01")
	good := d.column("SELECT root_id FROM {s}.periods")
	d.mailIsDown(true)
	d.do("schedule backfill p --yes --period 2025-01-01")
	d.do("dlq dismiss --why unwanted --yes " + d.column("SELECT id FROM {s}.dead_jobs"))
	d.mailIsDown(false)
	d.ran("load")

	for _, flags := range []string{"", " --downstream"} {
		backfill := "schedule backfill p --rerun --yes" + flags + " --period "
		d.runWords(backfill+"2025-01-01").fallsShort(t, "decided by an operator")
		d.runWords(backfill+"2024-06-01..2025-01-01").fallsShort(t, "repeats none")
		d.runWords(backfill + "2025-01-01 --dry-run").ok()
		d.do(backfill + "2024-01-01..2025-01-01")
		d.runWords(backfill+"2024-01-01..2025-01-01 --fail-on-refused").fallsShort(t, "left out")
		d.serve()
		d.ran("load load mail mail")
		d.runWords("schedule backfill p --yes --period 2024-01-01,2025-01-01" + flags).ok()
	}
	d.runWords("tree rerun --downstream --yes "+good).fallsShort(t, "it repeats nothing of tree "+good)
	plan, err := d.store.PlanDownstream(t.Context(), store.DownstreamSpec{Schedule: "p", Periods: "2025-01-01", Rerun: true})
	require.NoError(t, err)
	require.ErrorContains(t, plan.Err(), "decided by an operator")
}

func TestABackfillIsDoneOnlyOnceItsRunsHaveCompleted(t *testing.T) {
	t.Parallel()
	d := newLinkedPipelines(t, loadAndMail, nil, "2023-01-01")
	requireState := func(state string, completed, live, failed int64) {
		t.Helper()
		b := d.backfill()
		require.Equal(t, []any{state, completed, live, failed}, []any{b.State, b.Completed, b.Live, b.Failed})
		require.Equal(t, failed > 0, b.Shortfall != "")
		require.NotNil(t, b.FinishedAt, "the schedule is free")
	}
	requireState("done", 1, 0, 0)

	d.runWords("schedule backfill p --yes --period 2024-01-01").ok()
	d.serveFile("--kind", "p:load")
	requireState("running", 0, 1, 0)
	d.mailIsDown(true)
	d.serve()
	requireState("failed", 0, 0, 1)
	assert.Contains(t, d.runWords("schedule show p").ok(), "0 completed, 1 failed")
	d.runWords("schedule backfill p --yes --period 2024-01-01").fallsShort(t, `it left out 1 period \(retryable\)`)
	d.mailIsDown(false)
	d.do("dlq retry --all --yes")
	requireState("done", 1, 0, 0)

	d.mailIsDown(true)
	d.do("schedule backfill p --yes --rerun --period 2024-01-01")
	requireState("failed", 0, 0, 1)
	d.runWords("schedule backfill p --yes --period 2024-01-01..2025-01-01").fallsShort(t, "retryable")
	d.mailIsDown(false)
	d.do("dlq retry --all --yes")
	requireState("done", 1, 0, 0)
	d.runWords("schedule backfill p --yes --missing --fail-on-refused").ok()
}
