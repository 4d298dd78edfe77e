package browser_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// scheduleScreens adds schedules with runs and skipped ticks, and returns their pages and dialogs.
func (s *site) scheduleScreens(t *testing.T) []screen {
	t.Helper()
	ctx, by := t.Context(), schedule.By{Actor: "on-call", Reason: "the warehouse is being migrated"}
	scheduler, err := schedule.New(s.Client, schedule.Config{Owner: "example.com/shop", Schedules: []schedule.Definition{
		{Name: "stock-sync", Cron: "*/15 * * * *", Job: tree.New(anyJob{"stock.sync", "{}"}, tree.Queue("stock"))},
	}})
	require.NoError(t, err)
	_, err = scheduler.Create(ctx, schedule.Definition{
		Name: "nightly-export", Cron: "30 2 * * *", Zone: "Europe/Berlin", Jitter: 5 * time.Minute,
		Document: json.RawMessage(`{"kind": "export", "queue": "exports", "args": {"format": "csv"}}`),
	}, by)
	require.NoError(t, err)
	for range 2 {
		require.NoError(t, schedules.SkipTime(ctx, pgdb.Of(s.Client.Store()), 72*time.Hour))
		_, err = scheduler.RunDue(ctx)
		require.NoError(t, err)
	}
	_, err = scheduler.Pause(ctx, "stock-sync", by)
	require.NoError(t, err)
	_, err = scheduler.Backfill(ctx, "stock-sync", schedule.BackfillOptions{From: time.Now().Add(-2 * time.Hour), To: time.Now()}, by)
	require.NoError(t, err)
	const export = "/schedules/nightly-export"
	return []screen{
		{name: "schedules", view: "/schedules", text: "Europe/Berlin"},
		{name: "schedule", view: export, text: "no scheduler handled them in time"},
		{name: "declared", view: "/schedules/stock-sync", text: by.Reason},
		{name: "edit-schedule", view: export, text: "Oldest missed tick", clicks: []string{"Edit", "Start, end"}},
		{name: "trigger", view: export, text: "still in progress", clicks: []string{"Trigger"}},
		{name: "backfill", view: export, text: "Both ends", clicks: []string{"Backfill"}},
	}
}

func TestOperatingASchedule(t *testing.T) {
	s := newSite(t, incident.Small())
	scheduler := schedule.ForStore(s.Client.Store(), nil)
	stored := func() schedule.Schedule {
		stored, err := scheduler.Get(t.Context(), "digest@eu")
		require.NoError(t, err)
		return stored
	}
	b := openTab(t, s.url)
	b.load("/schedules")
	b.click("New schedule")
	b.fill("Name", "digest@eu")
	b.fill("Time zone", "asia/tokyo")
	b.fill("Cron expression", "*/90 * * * *")
	b.seeIn("dialog", `write "@every 90m"`)
	b.fill("Cron expression", "30 7 * * *")
	b.seeIn("dialog .preview", "07:30:00 +09:00")
	b.click("Start, end")
	b.fill("End", "2025-12-31")
	b.click("Create")
	b.seeError("Job", `"kind" is empty`)
	const job = `{"kind":"digest","queue":"digests","args":{"list":12345678901234567890}}`
	b.fill("Job", job)
	b.assertAccessible("new schedule")
	b.click("Create")
	b.seeExactly("h1", "digest@eu")
	b.see("None: it is ended")
	assert.Equal(t, job, string(stored().Document)) //nolint:testifylint // the bytes must be the same

	b.click("Backfill")
	b.fill("From", "2025-02-01")
	b.fill("To", "2025-02-28")
	b.seeIn("dialog", "Each run waits")
	b.assertAccessible("backfill")
	b.click("Run 28 ticks")
	b.see("28 not started")
	_, err := scheduler.RunDue(t.Context())
	require.NoError(t, err)
	b.see("27 not started") // without a reload
	b.click("Cancel")
	b.click("Cancel the backfill")
	b.seeIn(".card-header", "Cancelled")

	b.click("Trigger")
	b.seeIn("dialog", "1 earlier run is still in progress")
	b.click("Trigger")
	b.seeIn(".toasts", "The run is skipped")
	b.click("Skipped")
	b.seeIn("tbody", "An earlier run was in progress")

	b.click("Edit")
	_, err = scheduler.Update(t.Context(), "digest@eu", func(def *schedule.Definition) error {
		def.Jitter = time.Minute
		return nil
	}, schedule.By{Actor: "someone else"})
	require.NoError(t, err)
	b.click("Start, end")
	b.fill("End", "")
	b.click("Save")
	b.seeIn(".page-header", "Active")
	assert.Equal(t, time.Minute, stored().Jitter, "a concurrent change of another setting survives")

	b.click("Edit")
	_, err = scheduler.Update(t.Context(), "digest@eu", func(def *schedule.Definition) error {
		def.Description = "theirs"
		return nil
	}, schedule.By{Actor: "someone else"})
	require.NoError(t, err)
	b.fill("Description", "mine")
	b.click("Save")
	b.seeIn("dialog", "Someone has changed this schedule since you opened it (description)")
	b.review("schedule-conflict")
	b.click("Close")
	assert.Equal(t, "theirs", stored().Description)

	b.click("Pause")
	b.fill("Note", "wrong list")
	b.click("Pause")
	b.see("by on-call: wrong list")
	b.click("Resume")
	b.click("Resume")
	b.seeIn(".page-header", "Active")

	root := stored().Last.JobID
	b.click("Runs")
	b.click(fmt.Sprint("#", root))
	b.until(js(`location.hash === %s`, fmt.Sprint("#/trees/", root)))
	b.visit(fmt.Sprint("/jobs/", root))
	b.click("digest@eu")
	b.seeExactly("h1", "digest@eu")

	for role, controls := range map[api.Role][]string{api.RoleViewer: nil, api.RoleOperator: {"Trigger", "Backfill", "Pause"}} {
		s.signIn("on-call", role)
		b.load("/schedules/digest@eu")
		b.seeExactly(".page-header button", controls...)
	}
	s.signIn("on-call", api.RoleAdmin)
	b.load("/schedules/digest@eu")
	b.click("Delete")
	b.seeIn("dialog", "its 1 run")
	b.click("Delete")
	b.see("No schedules")
}
