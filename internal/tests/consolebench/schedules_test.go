package consolebench_test

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// recordsSQL gives each schedule 400 past days with five steps, whose trees have left the history. Of every hundred days, one was
// missed and one cancelled, so every schedule has missing periods.
const recordsSQL = `
	INSERT INTO coppice.periods (schedule, kind, starts_at, position, value, tick, changed_at, expected, state, reason, root_id)
	SELECT name, 'date', day, 0, (day AT TIME ZONE 'UTC')::date, day + '28 hours', day + '29 hours', true, state,
		CASE state WHEN 'skipped' THEN 'missed' END, CASE WHEN state <> 'skipped' THEN 10 * row_number() OVER (ORDER BY day, name) END
	FROM coppice.schedules, generate_series(2, 401) AS age, date_trunc('day', now() - age * interval '24 hours', 'UTC') AS day,
		coalesce((ARRAY['skipped', 'cancelled'])[(age + right(name, 4)::int) % 100], 'completed') AS state;
	INSERT INTO coppice.period_runs (root_id, schedule, kind, starts_at, position, value, tick, cause, state, started_at, ended_at, due_at)
	SELECT root_id, schedule, kind, starts_at, position, value, tick, 'tick', state, tick, tick + '5 minutes', NULL
	FROM coppice.periods WHERE root_id IS NOT NULL;
	INSERT INTO coppice.period_steps (root_id, job_id, name, state, started_at, ended_at)
	SELECT root_id, root_id + n, name, state, tick + (n - 1) * interval '1 minute', tick + n * interval '1 minute'
	FROM coppice.period_runs, unnest('{extract,clean,load,report,mail}'::text[]) WITH ORDINALITY AS step(name, n);
	SELECT setval('coppice.job_ids', max(job_id)) FROM coppice.period_steps`

type emptyArgs struct{ kind string }

func (a emptyArgs) Kind() string { return a.kind }

func step(key string, option tree.Option) *tree.Node {
	return tree.New(emptyArgs{"task"}, tree.Key(key), option)
}

// loadSchedules creates nightly pipelines with their records. Each has a queue, and a run whose first step is far slower than usual.
// Each but the first needs an earlier one.
func loadSchedules(t *testing.T, k *storetest.Fixture, n int) {
	t.Helper()
	scheduler := schedule.ForStore(k.Store, nil)
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("nightly-%04d", i)
		report := step("report", tree.After("load"))
		if i > 0 {
			report = report.With(tree.Needs(tree.Need{Schedule: names[i/4], Step: "load"}))
		}
		_, err := scheduler.Create(t.Context(), schedule.Definition{
			Name: names[i], Cron: "0 4 * * *", Zone: []string{"UTC", "Europe/Berlin", "Asia/Tokyo"}[i%3],
			Params: []schedule.Param{{Name: "day", Date: "-1d"}},
			Job: tree.New(emptyArgs{"pipeline:" + names[i]}, tree.Queue(names[i])).Add(step("extract", tree.Queue(names[i])),
				step("clean", tree.After("extract")), step("load", tree.After("clean")), report, step("mail", tree.After("report"))),
		}, storetest.Actor())
		require.NoError(t, err)
	}
	k.Exec(recordsSQL)
	k.Exec(`ANALYZE`)
	worker := k.Worker()
	for _, name := range names {
		_, err := scheduler.TriggerWith(t.Context(), name, schedule.TriggerOptions{}, storetest.Actor())
		require.NoError(t, err)
		require.Len(t, k.MustClaim(worker, name, 1), 1)
	}
	k.Exec(`UPDATE coppice.jobs SET created_at = created_at - interval '2 hours', started_at = started_at - interval '2 hours'`)
	k.Exec(`VACUUM ANALYZE`)
}

// The schedules have a database of their own, so that they do not change the other measurements.
func TestSchedulesAtScale(t *testing.T) {
	testspeed.Long(t)
	db := testdb.New(t)
	b := &bench{url: db.URL}
	n := 12
	if size := os.Getenv("COPPICE_CONSOLE_SCHEDULES"); size != "" {
		n = number(t, size)
		b.measuring = true
	}
	b.store = b.connect(t)
	loadSchedules(t, &storetest.Fixture{Store: b.store, T: t, DB: db}, n)
	b.serve(t)
	const one = "/schedules/nightly-0000"
	b.timePages(t, []page{
		{"Status", 0, once("/status")},
		{"Pipelines", 0, []read{{"/calendar?days=14", 0}, {"/needs", 0}}},
		{"Schedules", 0, []read{{"/schedules?limit=50", 0}, {"/calendar", 0}}},
		{"Schedules, 1,000 at once", 0, once("/schedules?limit=1000")},
		{"Schedules, with missing periods", 0, once("/schedules?limit=50&missing=true")},
		{"Schedules, search", 0, once("/schedules?limit=50&search=0011")},
		{"Schedule", 0, []read{
			{one + "?runs=1", 0},
			{one + "/grid?limit=100", 0},
			{one + "/periods?missing=true&limit=50", 0},
			{"/calendar?days=35&schedule=nightly-0000", 0},
		}},
		{"Backfill plan, missing periods", 0, once(one + `/backfill {"missing": true, "dry_run": true}`)},
	})

	_, body, err := b.send(b.request(t, "/status"))
	require.NoError(t, err)
	var status view.Status
	require.NoError(t, json.Unmarshal(body, &status))
	require.GreaterOrEqual(t, status.MissingPeriods, int64(8*n), "a tick may have become overdue too")
	require.Contains(t, string(body), `"slow_step"`)
	testcheck.AssertInvariants(t, b.store)
}
