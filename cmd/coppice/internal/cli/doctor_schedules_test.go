package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestStatusAndDoctorNameSchedulesThatNothingRuns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	st, err := store.New(f.Pool, f.Schema)
	require.NoError(t, err)
	s := schedule.ForStore(st, nil)
	for _, name := range []string{"nightly", "paused", "broken", "declared"} {
		def := schedule.Definition{Name: name, Cron: "@daily", Document: json.RawMessage(`{"kind": "report"}`), Paused: name == "paused"}
		_, err = s.Create(t.Context(), def, schedule.By{Actor: "ann"})
		require.NoError(t, err)
	}
	require.Regexp(t, `paused schedules +paused +coppice schedule list`, f.run("status", "--exit-code").ok())

	_, err = f.Pool.Exec(t.Context(), `UPDATE coppice.schedules SET error = 'over quota' WHERE name = 'broken';
		UPDATE coppice.schedules SET owner = 'shop' WHERE name = 'declared'`)
	require.NoError(t, err)
	require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(st), 48*time.Hour))
	require.Regexp(t, `overdue schedules +declared, nightly; no scheduler is running them`, f.run("status").ok())
	status := readJSON[view.Status](f.run("status", "--json"))
	require.Equal(t, []any{true, []string{"broken"}}, []any{status.NeedsAttention, status.FailingSchedules})
	require.False(t, readJSON[view.Status](f.run("status", "--queue", "mail", "--json")).NeedsAttention)
	doctor := f.run("doctor").ok()
	for _, want := range []string{
		"2 overdue schedules, 1 failing schedule", `because nothing runs it; start "coppice schedule run"`,
		"because shop, which declares it, is not running it", "schedule broken is failing: over quota",
	} {
		require.Contains(t, doctor, want)
	}
}

func TestStatusSuggestsNoRetryOfAReplacedNight(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.schedule("create sales --cron @daily --paused --continue-on-failure --job",
		`{"kind": "sales", "children": [{"kind": "load"}], "on_failure": {"kind": "alert"}}`).ok()
	backfill := func() {
		f.schedule("backfill sales --from 2025-03-01 --to 2025-03-01 --rerun --yes").ok()
		f.schedule("run --once").ok()
	}
	backfill()
	f.run("job", "dead-letter", "2", "--yes").ok()
	require.Contains(t, f.run("status").ok(), "dlq retry")
	backfill()
	status := f.run("status").ok()
	require.NotRegexp(t, "retry|stalled", status)
	require.Regexp(t, `superseded +1 of them.* tree show 4\n`, status)
	f.run("dlq", "delete", "--tree", "1", "--yes").ok()
	f.run("status", "--exit-code").ok()
	require.Equal(t, 1, strings.Count(f.run("job", "list").ok(), "alert"))
	f.run("doctor").ok()
}
