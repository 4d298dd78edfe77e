package api_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// calendar returns a line for each span of each schedule.
func (f *fixture) calendar(query string) map[string][]string {
	f.t.Helper()
	lines := map[string][]string{}
	for _, s := range decode[view.Calendar](f.get("/calendar?" + query)).Schedules {
		lines[s.Name] = view.List(s.Spans, func(span view.CalendarSpan) string {
			return fmt.Sprintf("%s %d-%d %d %s", span.Day, span.From, span.To, span.Periods, span.Mark)
		})
	}
	return lines
}

func (f *fixture) runSchedulerOnce() {
	f.t.Helper()
	_, err := schedule.ForStore(f.Store, nil).RunDue(f.t.Context())
	require.NoError(f.t, err)
}

// completedHours returns consecutive periods of the schedule "hourly".
func completedHours(first time.Time, n int) (records []period.Record) {
	for i := range n {
		start := first.Add(time.Duration(i) * time.Hour).UTC()
		key := period.Key{Kind: period.ByTime, Start: start}
		records = append(records, period.Record{
			Schedule: "hourly", State: period.Completed, Period: period.Period{Key: key, Value: start.Format(time.RFC3339), Tick: start.Add(time.Hour)},
		})
	}
	return records
}

func TestCalendarPlacesPeriodsByTheClockOfTheirSchedule(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	assert.Contains(t, f.get("/calendar").body, `"schedules":[]`)
	decode[object](f.post("/schedules", newSchedule("daily", object{"kind": "task"}, object{"params": []object{{"name": "day", "date": "-1d"}}})))
	decode[object](f.post("/schedules", newSchedule("hourly", object{"kind": "task"}, object{
		"cron": "0 * * * *", "zone": "Europe/Berlin", "params": []object{{"name": "hour", "time": "-1h"}},
	})))
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	spring := completedHours(time.Date(2025, 3, 29, 0, 0, 0, 0, berlin), 24+23+1)
	spring[5].State = period.Skipped
	spring[5].Reason = "missed"
	spring[5].Missing = true
	missed := storetest.Day("daily", "2025-03-29", period.Skipped)
	missed.Missing = true
	partial := storetest.Day("daily", "2025-03-30", period.Completed)
	partial.Partial = true
	db := pgdb.Of(f.Store)
	storetest.SeedPeriods(t, db, append(spring, missed, partial, storetest.Day("daily", "2025-03-28", period.Completed)))
	storetest.SeedPeriods(t, db, completedHours(time.Date(2025, 10, 26, 0, 0, 0, 0, berlin), 25))

	assert.Equal(t, map[string][]string{
		"daily": {"2025-03-29 0-1440 1 missing", "2025-03-30 0-1440 1 incomplete"},
		"hourly": {
			"2025-03-29 0-300 5 completed", "2025-03-29 300-360 1 missing", "2025-03-29 360-1440 18 completed",
			"2025-03-30 0-120 2 completed", "2025-03-30 180-1440 21 completed", // the clock skips an hour
		},
	}, f.calendar("last=2025-03-30&days=2"))
	assert.Equal(t, map[string][]string{"hourly": {"2025-10-26 0-1440 25 completed"}}, f.calendar("last=2025-10-26&days=1&schedule=hourly"))

	decode[object](f.post("/schedules/daily/give-up", object{"missing": true, "reason": "the shop was closed"}))
	assert.Equal(t, []string{"2025-03-28 0-1440 1 completed", "2025-03-29 0-1440 1 given_up"}, f.calendar("last=2025-03-29")["daily"])
	whole := decode[view.Calendar](f.get("/calendar?last=2025-03-14"))
	assert.Equal(t, []string{"2025-03-01", "2025-03-14"}, []string{whole.First, whole.Last})
	assert.Equal(t, []string{"date", "time"}, view.List(whole.Schedules, func(s view.CalendarSchedule) string { return s.Kind }))

	assert.Empty(t, f.calendar("schedule=unknown"))
	assert.Empty(t, f.calendar("schedule=no%20name"))
	assert.Len(t, f.calendar("last=9999-12-31&days=400"), 2)
	for _, query := range []string{"last=2025-02-30", "last=yesterday", "last=0001-01-01", "days=0", "days=401", "days=x", "week=1"} {
		assert.Equal(t, 422, f.get("/calendar?"+query).status, query)
	}
}

func TestCalendarMarksEveryDayOfAWeeklyPeriod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var records []period.Record
	for name, cron := range map[string]string{"weekly": "0 0 * * 1", "weekdays": "0 0 * * 1-5"} {
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task"}, object{"cron": cron, "params": []object{{"name": "day", "date": "0d"}}})))
	}
	for _, r := range [][2]string{{"weekly", "2025-03-03"}, {"weekly", "2025-03-10"}, {"weekdays", "2025-03-07"}} {
		record := storetest.Day(r[0], r[1], period.Completed)
		record.Tick = record.Start
		records = append(records, record)
	}
	storetest.SeedPeriods(t, pgdb.Of(f.Store), records)

	days := map[string][]string{}
	for _, s := range decode[view.Calendar](f.get("/calendar?last=2025-03-11&days=5")).Schedules {
		days[s.Name] = view.List(s.Spans, func(span view.CalendarSpan) string { return span.Day + " " + span.First + " " + span.Began })
	}
	assert.Equal(t, map[string][]string{
		"weekdays": {"2025-03-07 2025-03-07 "},
		"weekly": {
			"2025-03-07 2025-03-03 2025-03-03", "2025-03-08 2025-03-03 2025-03-03", "2025-03-09 2025-03-03 2025-03-03",
			"2025-03-10 2025-03-10 ", "2025-03-11 2025-03-10 2025-03-10",
		},
	}, days)
}

func TestCalendarGivesATriggeredPeriodNoMoreThanItsOwnTime(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var records []period.Record
	for name, cron := range map[string]string{"daily": "0 0 * * *", "weekly": "0 0 * * 1", "monthly": "0 0 1 * *"} {
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task"}, object{"cron": cron, "params": []object{{"name": "day", "date": "0d"}}})))
		record := storetest.Day(name, "2025-03-03", period.Completed) // a Monday
		record.Cause, record.Tick = "trigger", record.Start.AddDate(0, 0, 15).Add(time.Hour)
		records = append(records, record)
	}
	storetest.SeedPeriods(t, pgdb.Of(f.Store), records)
	days := f.calendar("last=2025-03-31&days=31")
	assert.Equal(t, []int{1, 7, 1}, []int{len(days["daily"]), len(days["weekly"]), len(days["monthly"])})
}

// dailyInHalfADay returns a schedule whose tick does not pass during a test.
func dailyInHalfADay(name string) object {
	cron := fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24)
	return object{"name": name, "cron": cron, "zone": "UTC", "params": []object{{"name": "day", "date": "-1d"}}, "job": object{"kind": "task"}}
}

func TestCalendarMarksARunAsLateOnceTheNextTickIsDue(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	decode[object](f.post("/schedules", dailyInHalfADay("payouts")))
	readSpans := func() []view.CalendarSpan {
		return decode[view.Calendar](f.get("/calendar")).Schedules[0].Spans
	}
	require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(f.Store), 24*time.Hour))
	f.runSchedulerOnce()
	spans := readSpans()
	require.Len(t, spans, 1)
	assert.Equal(t, "running", spans[0].Mark)

	require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(f.Store), 24*time.Hour))
	spans = readSpans()
	require.Equal(t, []string{"late", "missing"}, view.List(spans, func(s view.CalendarSpan) string { return s.Mark }), "no scheduler saw the second tick")
	assert.InDelta(t, 36, spans[0].UnfinishedSeconds/3600, 1.5)

	root := f.KillWithError(f.Worker(), "default", "refused")
	failed := readSpans()[0]
	assert.Equal(t, []any{"failed", root}, []any{failed.Mark, failed.Job})
}

func TestLinkedPipelinesShowTheirNeedsAndTheirRepair(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	roots := map[string]tree.ID{}
	upstream := ""
	for _, name := range []string{"source", "middle", "report"} {
		step := stepOf(name, "step")
		if upstream != "" {
			step["needs"] = []object{{"schedule": upstream, "step": "step"}}
		}
		settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task", "queue": name, "children": []object{step}}, settings)))
		roots[name] = decode[view.ScheduleTrigger](f.post("/schedules/"+name+"/trigger", object{"params": object{"day": "2025-03-05"}})).Run.Job
		upstream = name
	}
	w := f.Worker()
	dead := f.KillWithError(w, "source", "failed")
	f.runSchedulerOnce()
	marks := func(client *fixture) map[string]string {
		found := map[string]string{}
		for _, s := range decode[view.Calendar](client.get("/calendar?last=2025-03-05")).Schedules {
			found[s.Name] = s.Spans[0].Mark
		}
		return found
	}
	ends := f.as(api.RoleViewer, "source", "report")
	assert.Equal(t, map[string]string{"source": "failed", "middle": "waiting", "report": "waiting"}, marks(f))
	assert.Equal(t, map[string]string{"source": "failed", "report": "waiting"}, marks(ends))
	assert.Empty(t, ends.calendar("schedule=middle"))

	problems := decode[view.Calendar](f.get("/calendar?problems=true&schedule=report")).Problems
	require.Len(t, problems, 1)
	assert.Equal(t, []any{"source", []string{"2025-03-05"}}, []any{problems[0].Origin, problems[0].Days})
	assert.Equal(t, []view.ScheduleDay{{Schedule: "middle", Day: "2025-03-05"}, {Schedule: "report", Day: "2025-03-05"}}, problems[0].Affects)
	assert.Contains(t, f.get("/status").body, problems[0].Text)
	assert.NotContains(t, ends.get("/calendar?problems=true").body, "middle")

	type links struct{ Needs map[string][]string }
	assert.Equal(t, map[string][]string{"middle": {"source"}, "report": {"middle"}}, decode[links](f.get("/needs")).Needs)
	assert.Equal(t, map[string][]string{"report": {"middle"}}, decode[links](f.as(api.RoleViewer, "middle", "report").get("/needs")).Needs)
	assert.Equal(t, map[string][]string{}, decode[links](ends.get("/needs")).Needs)

	type runNeeds struct{ Steps []tree.StepNeeds }
	needsOf := func(name, run string) string { return fmt.Sprint("/schedules/", name, "/needs?tree=", roots[run]) }
	waiting := decode[runNeeds](f.get(needsOf("report", "report"))).Steps
	require.Len(t, waiting, 1)
	assert.Equal(t, []tree.Remedy{{Action: tree.RemedyRetry, Jobs: []tree.ID{dead}}}, waiting[0].Cause.Remedies)
	hidden := decode[runNeeds](ends.get(needsOf("report", "report"))).Steps[0].Cause
	assert.Equal(t, "hidden", hidden.Because)
	assert.Empty(t, hidden.Remedies)
	assert.NotContains(t, ends.get(needsOf("report", "report")).body, "middle")
	assert.Equal(t, []tree.StepNeeds{}, decode[runNeeds](ends.get(needsOf("report", "middle"))).Steps, "it is the run of another schedule")
	assert.Empty(t, decode[runNeeds](f.get("/schedules/report/needs")).Steps)
	ends.get(needsOf("middle", "middle")).requireProblem(403, "outside-queues")
	f.get(needsOf("unknown", "report")).requireProblem(404, "not-found")
	assert.Equal(t, 422, f.get("/schedules/report/needs?tree=-1").status)

	// The report goes on without its need, and is outdated once that has run.
	decode[object](f.post("/needs/waive", object{"job": roots["report"] + 1, "reason": "it is urgent"}))
	f.runSchedulerOnce()
	f.FinishAll(w, "report")
	assert.Equal(t, "waived", marks(f)["report"])
	f.MustRestore(deadletter.RestoreOptions{}, dead)
	for _, name := range []string{"source", "middle"} {
		f.FinishAll(w, name)
		f.runSchedulerOnce()
	}
	assert.Equal(t, map[string]string{"source": "completed", "middle": "completed", "report": "outdated"}, marks(f))
	assert.Equal(t, tree.RemedyBackfill, decode[runNeeds](f.get(needsOf("report", "report"))).Steps[0].Remedy.Action)

	type progress struct{ Schedules []bulk.ScheduleProgress }
	repair := decode[view.Downstream](f.post("/trees/rerun/downstream", object{"tree": roots["middle"], "from": "step"})).Bulk
	require.NotNil(t, repair)
	path := fmt.Sprint("/bulks/", repair.ID, "/schedules")
	for _, s := range decode[progress](f.get(path)).Schedules {
		assert.EqualValues(t, 1, s.Counts["planned"]+s.Counts["running"]+s.Counts["waiting"], "%s is counted once, however far the operation has come", s.Schedule)
	}
	f.RunBulk(repair.ID)
	f.runSchedulerOnce()
	f.FinishAll(w, "middle")
	describe := func(s bulk.ScheduleProgress) string { return s.Schedule + " " + s.Runs[0].Period + " " + s.State }
	assert.Equal(t, []string{"middle 2025-03-05 completed", "report 2025-03-05 waiting"}, view.List(decode[progress](f.get(path)).Schedules, describe))
	assert.Equal(t, view.Progress{State: "waiting", Parts: []view.ProgressPart{{Name: "completed", Count: 1}, {Name: "waiting", Count: 1}}},
		decode[view.Bulk](f.get(fmt.Sprint("/bulks/", repair.ID))).Progress)
	own, err := bulk.ProgressBySchedule(t.Context(), pgdb.Of(f.Store), repair.ID, []string{"report"})
	require.NoError(t, err)
	assert.Equal(t, []string{"report 2025-03-05 waiting"}, view.List(own, describe))
	ends.get(path).requireProblem(403, "outside-queues")
	f.get("/bulks/999/schedules").requireProblem(404, "not-found")
	assert.Equal(t, 422, f.get("/bulks/0/schedules").status)
}

func TestGridHasTheNumbersOfResultsThatTheReaderMaySee(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const q = "sales"
	results := []string{`{"rows": 1200, "ratio": 0.5, "file": "a.csv", "nested": {"n": 1}}`, `7`, `"done"`, `{"huge": 1e999, "rows": 3}`}
	f.insertRun(runOf(q, "1", stepOf(q, "a"), stepOf(q, "b", "a"), stepOf(q, "c", "b"), stepOf(q, "d", "c"), stepOf(q, "live", "d")))
	w := f.Worker()
	for _, result := range results {
		done := storetest.Completed(&f.MustClaim(w, q, 1)[0])
		done.Result = []byte(result)
		f.MustSettle(w, done)
	}
	numbers := func() []map[string]float64 {
		return view.List(f.grid("/pipelines/sales/grid").Runs[0].Cells, func(c view.GridCell) map[string]float64 { return c.Numbers })
	}
	assert.Equal(t, []map[string]float64{{"rows": 1200, "ratio": 0.5}, {"": 7}, nil, nil, nil}, numbers())
	decode[object](f.post("/queues/sales/hide", object{}))
	assert.Equal(t, make([]map[string]float64, 5), numbers())
}

func TestTicksThatAPauseSkippedAreNamedByTheirPeriods(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	decode[object](f.post("/schedules", dailyInHalfADay("sales")))
	decode[object](f.post("/schedules/sales/pause", object{}))
	require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(f.Store), 3*24*time.Hour))
	decode[object](f.post("/schedules/sales/resume", object{}))
	f.runSchedulerOnce()
	skipped := f.grid("/schedules/sales/grid?only=skipped").Runs
	require.NotEmpty(t, skipped)
	for _, row := range skipped {
		assert.Regexp(t, `^\d{4}-\d\d-\d\d(\.\.\d{4}-\d\d-\d\d)?$`, row.Period+row.Periods)
	}
}
