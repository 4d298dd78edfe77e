package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// createDated creates a nightly schedule with a date param, whose step is in the queue of the same name.
func createDated(t *testing.T, k *storetest.Fixture, name string) {
	t.Helper()
	job := fmt.Sprintf(`{"kind": "task", "queue": %q, "children": [{"kind": "task", "key": "load", "queue": %[1]q}]}`, name)
	_, err := schedule.ForStore(k.Store, nil).Create(t.Context(), schedule.Definition{
		Name: name, Cron: "0 13 * * *", Zone: "+09:00", Params: []schedule.Param{{Name: "day", Date: "-1d"}}, Document: json.RawMessage(job),
	}, storetest.Actor())
	require.NoError(t, err)
}

func TestMissingPeriodsShowUntilTheyAreMadeUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	createDated(t, k, "sales")
	createDated(t, k, "stock")
	require.Contains(t, f.run("status", "--strict").ok(), "nothing needs attention")
	storetest.SeedPeriods(t, pgdb.Of(k.Store), []period.Record{
		storetest.Day("sales", "2025-03-01", period.Completed), storetest.Day("sales", "2025-03-02", period.Skipped),
		storetest.Day("sales", "2025-03-03", period.Cancelled),
	})
	require.Contains(t, f.run("status").ok(),
		"schedule sales has 2 missing periods: 2025-03-02 and 2025-03-03\n    coppice schedule backfill sales --missing\n")
	require.Equal(t, 1, f.run("status", "--exit-code").code)
	f.run("status", "--strict", "--queue", "stock").ok()
	require.Regexp(t, `UTC +\+MM +0 +2\n$`, f.schedule("list --missing").ok())
	require.Regexp(t, `MISSING\nstock .* none +0 +0\n$`, f.schedule("list --search", "TASK ock").ok())

	f.schedule("give-up sales --period 2025-03-03 --why holiday --actor ann --yes").ok()
	require.Regexp(t, `\n2025-03-03 .* given up .*\n  by ann on .*\+09:00: holiday\n`+
		`2025-03-02 +Mon 2025-03-03 13:00:00 \+09:00 +tick +skipped \(missing\)`, f.schedule("show sales").ok())

	next := func() []string { return readJSON[view.Status](f.run("status", "--json")).Problems[0].Command }
	f.run(append(next(), "--yes")...).ok()
	f.schedule("run --once").ok()
	require.Contains(t, f.run("status").ok(), "1 is being made up")
	dead := k.KillWithError(k.Worker(), "sales", "no data")
	require.Regexp(t, `\+Fg +1 +1\n`, f.schedule("list").ok())
	require.Equal(t, []string{"dlq", "retry", "--dry-run", "--tree", (dead - 1).String()},
		readJSON[view.Status](f.run("status", "--json")).Problems[1].Command)
	f.run("dlq", "complete", dead.String(), "--result", "1", "--why", "loaded by hand", "--yes").ok()
	k.FinishAll(k.Worker(), "sales")
	require.Contains(t, f.schedule("show sales").ok(), "completed by operator")
	f.run("status", "--strict").ok()
}

func TestStatusSaysOnceWhatManySchedulesShare(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	for i := range 12 {
		createDated(t, k, fmt.Sprintf("p%02d", i))
	}
	for range 2 {
		require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(k.Store), 48*time.Hour))
		f.schedule("run --once").ok()
	}
	require.Contains(t, f.run("status").ok(), "12 schedules start nothing")
	require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(k.Store), 48*time.Hour))
	text := f.run("status").ok()
	for _, once := range []string{"no scheduler", "12 queues have 12 jobs due and no worker", "missing periods"} {
		require.Equal(t, 1, strings.Count(text, once), text)
	}
	require.LessOrEqual(t, strings.Count(text, "\n"), 10, text)

	status := readJSON[view.Status](f.run("status", "--json"))
	require.Len(t, status.Problems, 30)
	require.Equal(t, []any{"p00", true, true, false},
		[]any{status.Problems[0].Queue, status.Problems[0].Grouped, status.MoreProblems, status.MoreUngrouped})
	require.GreaterOrEqual(t, status.MissingPeriods, int64(48), "overdue ticks count")
	require.Regexp(t, "12 schedules have (48|60) missing periods", text, "the last tick may be less than a minute old")
	for _, g := range status.ProblemGroups {
		require.Equal(t, 12, g.Count)
		require.Contains(t, f.run(g.Command...).ok(), "p11")
	}
}

func TestJobShowNamesItsRowAndStatusTellsCausesApart(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	f := fixtureOn(t, k.DB)
	f.stdin = `{"kind": "pipeline:sales", "children": [{"kind": "task", "key": "fetch", "children": [
		{"kind": "task", "key": "1", "args": "north"}, {"kind": "task", "key": "2", "args": "south"}, {"kind": "other", "key": "3"}]}]}`
	f.run("tree", "insert", "-").ok()
	require.Regexp(t, `row +2 of step fetch: "south"\n`, f.run("job", "show", "4").ok())
	require.Nil(t, readJSON[view.Job](f.run("job", "show", "5", "--json")).Row)

	for _, cause := range []string{"the disk is full", "nobody may read this table today"} {
		k.KillWithError(k.Worker(), "default", "exit status 1: failed\n\n"+cause+"\nfailed")
	}
	for _, command := range []string{"status", "dlq causes --expand"} {
		require.Regexp(t, `differs in: .*the disk is full`, f.run(strings.Fields(command)...).ok())
	}
}
