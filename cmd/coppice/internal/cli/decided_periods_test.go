package cli

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestStatusSuggestsNoRetryOfAPeriodThatWasGivenUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	createDated(t, k, "sales")
	f.schedule("trigger sales --param day=2025-03-01").ok()
	k.KillWithError(k.Worker(), "sales", "no data")
	f.schedule("give-up sales --missing --why holiday --yes").ok()
	text := f.run("status").ok()
	require.Contains(t, text, "1 tree, given up")
	require.NotContains(t, text, "dlq retry")

	f.schedule("trigger sales --param day=2025-03-02 --overlap allow").ok()
	k.KillWithError(k.Worker(), "sales", "no data")
	require.Contains(t, f.run("status").ok(), "dlq retry --dry-run --all")
}

func TestADismissedPeriodIsGivenUpOrRunsWithoutItsStep(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	_, err := schedule.ForStore(k.Store, nil).Create(t.Context(), schedule.Definition{
		Name: "p", Cron: "@daily", Params: []schedule.Param{{Name: "day", Date: "-1d"}},
		Document: json.RawMessage(`{"kind": "pipeline:p", "on_missing": "cancel", "children": [
			{"kind": "task", "key": "load"}, {"kind": "task", "key": "mail", "queue": "mail"}]}`),
	}, storetest.Actor())
	require.NoError(t, err)
	f.schedule("trigger p --param day=2025-03-01").ok()
	f.run("dlq", "dismiss", k.KillWithError(k.Worker(), "mail", "refused").String(), "--why", "sent by hand", "--yes").ok()
	require.Contains(t, f.run("status").ok(), "1 has a dismissed job\n    coppice schedule give-up p --missing --dry-run\n")
	require.Contains(t, f.schedule("give-up p --missing --dry-run").ok(), "2025-03-01")

	k.Exec(`DELETE FROM coppice.history`)
	k.Exec(`DELETE FROM coppice.dismissed_jobs`)
	const rerun, leftOut = "backfill p --period 2025-03-01 --rerun --yes", "leaving out 1 for an operator's decision"
	require.Contains(t, f.schedule(rerun+" --skip load").fallsShort(t, "decided by an operator"), leftOut)
	require.NotContains(t, f.schedule(rerun+" --skip mail").ok(), "leaving out")
	f.schedule("run --once").ok()
	require.Equal(t, "load", k.QueryText(`SELECT string_agg(child_key, ',') FROM coppice.jobs`))
	require.Contains(t, f.schedule(rerun).fallsShort(t, "decided by an operator"), leftOut,
		"the dismissal outlasts the run that skipped the step")
}

func TestDoctorCountsAGroupOfProblemsOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	for i := range 6 {
		name := fmt.Sprint("p", i)
		createDated(t, k, name)
		storetest.SeedPeriods(t, pgdb.Of(k.Store), []period.Record{storetest.Day(name, "2025-03-02", period.Skipped)})
	}
	require.Contains(t, f.run("doctor").ok(), "needs attention: 1 problem\n")
}
