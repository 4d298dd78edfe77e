package api_test

import (
	"maps"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/changes"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

// newSchedule returns a request for a schedule that has no ticks before 2090, unless more says otherwise.
func newSchedule(name string, job, more object) object {
	request := object{"name": name, "cron": "0 9 * * *", "zone": "Asia/Tokyo", "start": "2090-01-01", "job": job}
	maps.Copy(request, more)
	return request
}

func (f *fixture) schedule(name string) view.ScheduleDetail {
	f.t.Helper()
	return decode[view.ScheduleDetail](f.get("/schedules/" + name))
}

func (f *fixture) scheduleNames(query string) (names []string, next string) {
	f.t.Helper()
	page := decode[struct {
		Schedules []view.Schedule
		Next      string
	}](f.get("/schedules" + query))
	return view.List(page.Schedules, func(s view.Schedule) string { return s.Name }), page.Next
}

func TestSchedules(t *testing.T) { //nolint:tparallel // the subtests share a database
	t.Parallel()
	f := newFixture(t)
	for name, test := range map[string]func(*testing.T, *fixture){
		"ticks": testTicks, "edits": testScheduleEdits, "actions": testScheduleActions, "backfill": testBackfill, "rights": testScheduleRights,
		"params": testScheduleParams,
	} {
		t.Run(name, func(t *testing.T) {
			f := f.in(t)
			f.Exec(storetest.DeleteSchedulesSQL + `DELETE FROM coppice.jobs; DELETE FROM coppice.audit`)
			test(t, f)
		})
	}
}

func testTicks(t *testing.T, f *fixture) {
	t.Helper()
	ask := func(cron, more string) *answer { return f.get("/cron/ticks?cron=" + url.QueryEscape(cron) + more) }
	require.JSONEq(t, `{"ticks": ["2027-03-28T03:00:00+02:00"]}`, ask("30 2 * * *", "&zone=Europe/Berlin&after=2027-03-28&count=1").body)
	ticks := decode[view.Ticks](ask("*/7 * * * *", ""))
	require.Len(t, ticks.Ticks, 10)
	require.Len(t, ticks.Notes, 1)
	require.Contains(t, ask("*/90 * * * *", "").requireProblem(422, "invalid-request"), "@every 90m")
	require.Contains(t, ask("@daily", "&zone=Local").requireProblem(422, "invalid-request"), "query.zone")
}

func testScheduleEdits(t *testing.T, f *fixture) {
	t.Helper()
	const document = `{"kind":"k","args":{"id":12345678901234567890},"children":[{"kind":"c","queue":"mail"}]}`
	create := func(more string) *answer {
		return f.post("/schedules", `{"name": "a:b@c", "cron": "@daily", "start": "2090-01-01", "jitter": 90, "job": `+document+more+`}`)
	}
	planned := decode[view.ScheduleChange](create(`, "dry_run": true`))
	require.Equal(t, []string{"default", "mail"}, planned.Schedule.Queues)
	f.get("/schedules/a:b@c").requireProblem(404, "not-found")
	created := decode[view.ScheduleChange](create("")).Schedule
	require.Contains(t, string(created.Job), document) // with all its digits
	require.Equal(t, planned.Schedule.Next, created.Next)
	create(`, "dry_run": true`).requireProblem(409, "schedule-exists")

	update := func(body object) *answer { return f.post("/schedules/a:b@c", body) }
	require.True(t, decode[view.ScheduleChange](update(object{"cron": "@hourly", "dry_run": true})).Changed)
	require.False(t, decode[view.ScheduleChange](update(object{"jitter": "90s", "zone": "utc"})).Changed)
	decode[object](f.post("/schedules/a:b@c/delete", object{"dry_run": true}))
	require.Equal(t, created, f.schedule("a:b@c").Schedule)
	require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.audit`))

	s := decode[view.ScheduleChange](update(object{"zone": "Asia/Tokyo", "jitter": "none", "pause_on_failure": true})).Schedule
	require.Equal(t, []any{"2090-01-02T00:00:00+09:00", 0.0, true, document},
		[]any{s.Next[0].Format(time.RFC3339), s.JitterSeconds, s.PauseOnFailure, string(s.Job)})
	require.Contains(t, update(object{"cron": "0 0 30 2 *"}).requireProblem(422, "invalid-request"), "body.cron")
	require.Contains(t, update(object{"end": "2089-01-01"}).requireProblem(422, "invalid-request"), "before the start")
	require.Contains(t, update(object{"job": object{"kind": "k", "timeout": "soon"}}).requireProblem(422, "invalid-job"), "body.job.timeout")

	decode[object](f.post("/schedules/a:b@c/delete", nil))
	update(object{"cron": "@daily"}).requireProblem(404, "not-found")
}

func testScheduleActions(t *testing.T, f *fixture) {
	t.Helper()
	decode[object](f.post("/schedules", newSchedule("s", object{"kind": "k"}, nil)))
	f = f.as(api.RoleOperator)
	require.True(t, decode[view.ScheduleChange](f.post("/schedules/s/pause", object{"dry_run": true})).Changed)
	require.Equal(t, "active", f.schedule("s").Schedule.State)
	s := decode[view.ScheduleChange](f.post("/schedules/s/pause", object{"reason": "migrating"})).Schedule
	require.Equal(t, []string{"paused", "ann", "migrating"}, []string{s.State, s.PausedBy, s.PauseNote})

	first := decode[view.ScheduleTrigger](f.post("/schedules/s/trigger", nil)).Run
	plan := decode[view.ScheduleTrigger](f.post("/schedules/s/trigger", object{"overlap": "cancel", "dry_run": true}))
	require.Equal(t, view.ScheduleTrigger{DryRun: true, Overlap: "cancel", InProgress: 1, Findings: plan.Findings}, plan)
	require.Len(t, plan.Findings, 1)
	require.EqualValues(t, "paused", plan.Findings[0].Code)
	second := decode[view.ScheduleTrigger](f.post("/schedules/s/trigger", nil)).Run
	require.Equal(t, []any{"skipped", "overlap", first.Job}, []any{second.State, second.Reason, second.BlockedBy})
	require.Equal(t, []view.ScheduleRun{*second, *first}, f.schedule("s").Runs)
	require.Len(t, f.schedule("s?runs=1").Runs, 1)

	require.Equal(t, "paused", decode[view.ScheduleChange](f.post("/schedules/s/resume", object{"dry_run": true})).Schedule.State)
	require.Equal(t, "active", decode[view.ScheduleChange](f.post("/schedules/s/resume", nil)).Schedule.State)
}

func testScheduleParams(t *testing.T, f *fixture) {
	t.Helper()
	request := newSchedule("s", object{"kind": "k"}, object{"params": []object{{"name": "region"}}, "continue_on_failure": true})
	require.Contains(t, f.post("/schedules", request).requireProblem(422, "invalid-request"), "@manual")
	request["cron"] = "@manual"
	decode[object](f.post("/schedules", request))
	s := decode[view.ScheduleChange](f.post("/schedules/s", object{"zone": "UTC"})).Schedule
	require.Equal(t, []any{true, []view.ScheduleParam{{Name: "region"}}}, []any{s.ContinueOnFailure, s.Params})
	require.Contains(t, f.post("/schedules/s/trigger", object{"dry_run": true}).requireProblem(422, "invalid-request"), "body.params")
	require.Contains(t, f.post("/schedules/s/backfill", object{"from": "3d"}).requireProblem(422, "invalid-request"), "no ticks")
	decode[object](f.post("/schedules/s/trigger", object{"params": object{"region": "us"}}))
	require.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE args ->> 'region' = 'us'`))
	require.Empty(t, decode[view.ScheduleChange](f.post("/schedules/s", object{"params": []object{}})).Schedule.Params)

	// This trigger stands in for the worker of a pipeline file, which skips the run after it was requested.
	f.Exec(`UPDATE coppice.schedules SET owner = 'coppice work';
		CREATE FUNCTION skip_run() RETURNS trigger LANGUAGE plpgsql AS
			$$BEGIN NEW.state := 'skipped'; NEW.reason := 'overlap'; NEW.on_overlap := NULL; RETURN NEW; END$$;
		CREATE TRIGGER skip_run BEFORE INSERT ON coppice.schedule_runs FOR EACH ROW EXECUTE FUNCTION skip_run()`)
	defer f.Exec(`DROP FUNCTION skip_run CASCADE`)
	require.Equal(t, "skipped", decode[view.ScheduleTrigger](f.post("/schedules/s/trigger", nil)).Run.State)
}

func testBackfill(t *testing.T, f *fixture) {
	t.Helper()
	decode[object](f.post("/schedules", newSchedule("s", object{"kind": "k"}, object{"start": "none", "end": "2025-12-31"})))
	request := object{"from": "2025-02-01", "to": "2025-02-28", "dry_run": true}
	plan := decode[view.ScheduleBackfill](f.post("/schedules/s/backfill", request))
	require.Equal(t, []any{"planned", int64(28)}, []any{plan.State, plan.Ticks})
	f.post("/schedules/s/backfill/cancel", object{"dry_run": true}).requireProblem(409, "wrong-schedule-state")
	decode[object](f.post("/schedules/s/backfill", object{"from": plan.From, "to": plan.To}))
	f.post("/schedules/s/backfill", request).requireProblem(409, "wrong-schedule-state")

	version := func() string {
		versions, err := changes.Versions(t.Context(), pgdb.Of(f.Store))
		require.NoError(t, err)
		return versions[slices.Index(changes.Topics(), "schedules")]
	}
	before := version()
	_, err := schedule.ForStore(f.Store, nil).RunDue(t.Context())
	require.NoError(t, err)
	require.NotEqual(t, before, version(), "a run is a change")

	require.Equal(t, "running", decode[view.ScheduleBackfill](f.post("/schedules/s/backfill/cancel", object{"dry_run": true})).State)
	cancelled := decode[view.ScheduleBackfill](f.post("/schedules/s/backfill/cancel", nil))
	require.Equal(t, []any{"cancelled", int64(1)}, []any{cancelled.State, cancelled.Done})
}

func testScheduleRights(t *testing.T, f *fixture) {
	t.Helper()
	mail := object{"kind": "k", "queue": "mail"}
	both := object{"kind": "k", "queue": "mail", "children": []object{{"kind": "k", "queue": "payroll", "args": secret}}}
	limited := f.as(api.RoleAdmin, "mail")
	f.as(api.RoleOperator).post("/schedules", newSchedule("own", mail, nil)).requireProblem(403, "forbidden")
	limited.post("/schedules", newSchedule("both", both, nil)).requireProblem(403, "outside-queues")
	decode[object](limited.post("/schedules", newSchedule("own", mail, nil)))
	decode[object](f.post("/schedules", newSchedule("both", both, nil)))

	names, next := f.scheduleNames("?limit=1")
	rest, _ := f.scheduleNames("?cursor=" + next)
	require.Equal(t, [][]string{{"both"}, {"own"}}, [][]string{names, rest})
	names, _ = limited.scheduleNames("")
	require.Equal(t, []string{"own"}, names)
	require.NotContains(t, limited.get("/schedules/both").requireProblem(403, "outside-queues"), "payroll")
	limited.post("/schedules/both", object{"job": mail}).requireProblem(403, "outside-queues")
	limited.post("/schedules/own", object{"job": both}).requireProblem(403, "outside-queues")
	replacing := object{"kind": "k", "queue": "mail", "dedup_key": "k", "on_duplicate": "replace"}
	limited.post("/schedules/own", object{"job": replacing}).requireProblem(403, "outside-queues")

	decode[object](f.post("/queues/payroll/hide", nil))
	for _, dryRun := range []bool{true, false} {
		s := decode[view.ScheduleChange](f.post("/schedules/both", object{"cron": "@hourly", "dry_run": dryRun})).Schedule
		require.JSONEq(t, `"(hidden)"`, string(s.Job))
	}
	f.post("/schedules/both", object{"job": "(hidden)"}).requireProblem(422, "invalid-request")
	decode[object](f.post("/queues/payroll/unhide", nil))
	require.Contains(t, f.get("/schedules/both").body, secret, "a change keeps the hidden job")
}
