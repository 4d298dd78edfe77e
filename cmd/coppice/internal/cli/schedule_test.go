package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// schedule runs a schedule command. Its words are split at spaces, and more are passed as they are.
func (f *fixture) schedule(words string, more ...string) result {
	f.t.Helper()
	return f.run(append(strings.Fields("schedule "+words), more...)...)
}

func (f *fixture) scheduleDetail(name string) view.ScheduleDetail {
	f.t.Helper()
	return readJSON[view.ScheduleDetail](f.schedule("show --json " + name))
}

func TestScheduleCommands(t *testing.T) { //nolint:tparallel // the subtests share a database
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for name, test := range map[string]func(*testing.T, *fixture){
		"create, update and delete": testScheduleEdits, "pause and trigger": testScheduleActions, "backfill": testScheduleBackfill,
		"declared in code": testDeclaredSchedule, "run": testScheduleRun, "backlog": testScheduleBacklog, "params": testScheduleParams,
		"defaults for a file": testScheduleDefaults,
	} {
		t.Run(name, func(t *testing.T) {
			f.t = t
			f.exec(storetest.DeleteSchedulesSQL + `DELETE FROM {s}.jobs`)
			test(t, f)
		})
	}
}

func testScheduleParams(t *testing.T, f *fixture) {
	t.Helper()
	f.schedule("create sales --kind k --zone Europe/Berlin --continue-on-failure --cron", "30 0 * * *").ok()
	f.exec(`UPDATE {s}.schedules SET params = '[{"name": "day", "date": "-1d"}, {"name": "region", "default": "eu"}]'`)
	require.True(t, f.scheduleDetail("sales").Schedule.ContinueOnFailure)
	require.Regexp(t, `7 ticks .*\(day=2025-02-28 to day=2025-03-06\)`,
		f.schedule("backfill sales --from 2025-03-01 --to 2025-03-07 --dry-run").ok())
	f.schedule("trigger sales --param regoin=us").fails(exitUsage, `did you mean "region"?`)
	run := readJSON[view.ScheduleTrigger](f.schedule("trigger sales --json --param region=us,ca")).Run
	require.Contains(t, f.run("job", "show", run.Job.String()).ok(), "us,ca")
}

func testScheduleDefaults(t *testing.T, f *fixture) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sales.yaml")
	require.NoError(t, os.WriteFile(path, []byte("name: sales\nparams: {day: {date: -1d}, region: eu}\nsteps: {load: {command: [load]}}\n"), 0o600))
	const create = "create us --cron @daily --zone Asia/Tokyo --start 2090-01-01 --param "
	f.schedule(create+"regoin=us --job", path).fails(exitUsage, `did you mean "region"?`)
	f.schedule(create+"day=2026-03-10 --job", path).fails(exitUsage, "-1d")
	f.schedule(create+"region=us --job", path).ok()
	f.schedule("update us --param day=-7d").ok()
	require.Regexp(t, `(?s)-7d from the tick.*region=us.*start +Sun 2090-01-01 00:00:00 \+09:00`, f.schedule("show us").ok())
}

func testScheduleEdits(t *testing.T, f *fixture) {
	t.Helper()
	create := "create digest --kind mail --queue out --start 2090-01-01 --zone europe/berlin --missed ALL --pace 30/min --jitter 5m"
	more := []string{"--cron", ` '30 7  * * *' `, "--args", `{"id":12345678901234567890,"to":"<a>"}`}
	require.Regexp(t, `next ticks +Sun 2090-01-01 07:30:00 \+01:00\n +Mon`, f.schedule(create+" --dry-run", more...).ok())
	require.Contains(t, f.schedule("list").err, "no schedules found")
	require.Equal(t, "schedule digest created; next tick: Sun 2090-01-01 07:30:00 +01:00\n", f.schedule(create, more...).ok())
	f.schedule(create+" --dry-run", more...).fails(exitFailed, "use coppice schedule update")
	require.Regexp(t, `digest +active +30 7 \* \* \* +Europe/Berlin +mail +- +2090-01-01 06:30:00 UTC`, f.schedule("list").ok())

	before := f.scheduleDetail("digest").Schedule
	require.Equal(t, []any{"all", 0.5, 300.0}, []any{before.Missed, before.Pace, before.JitterSeconds})
	require.Contains(t, f.schedule("update digest --zone Asia/Tokyo --dry-run").ok(), "+09:00")
	require.Contains(t, f.schedule("update digest --queue out --jitter 300s").ok(), "already had these settings")
	require.Equal(t, before, f.scheduleDetail("digest").Schedule)

	changed := readJSON[view.ScheduleChange](f.schedule("update digest --json --kind letter --jitter none --end 2090-01-02 --cron",
		"CRON_TZ=Asia/Tokyo 0 22 * * *"))
	require.True(t, changed.Changed)
	require.Zero(t, changed.Schedule.JitterSeconds)
	require.Len(t, changed.Schedule.Next, 2)
	require.Regexp(t, `(?s)Sun 2090-01-01 22:00:00 \+09:00.*Mon 2090-01-02 22:00:00 \+09:00`, f.schedule("show digest").ok())
	require.Contains(t, f.schedule("show digest").ok(), `{"kind":"letter","args":{"id":12345678901234567890,"to":"<a>"},"queue":"out"}`)

	f.schedule("update digest --end 2089-01-01").fails(exitUsage, "before the start")
	f.schedule("update digest --job", `{"kind": "k", "childs": []}`).fails(exitUsage, "childs: unknown field")
	f.schedule("create a/b --cron @daily --kind k").fails(exitUsage, "invalid name")
	f.schedule("show digets").fails(exitFailed, `did you mean "digest"?`)

	f.schedule("update digest --args", `["coppice.encrypted",1,"k1","AAAA"]`).ok()
	f.schedule("update digest --kind other").fails(exitUsage, "encrypted for its present kind")

	f.schedule("delete digest").fails(exitUsage, "pass --yes")
	require.Equal(t, "schedule digest deleted\n", f.schedule("delete digest --yes --why retired").ok())
	require.Contains(t, f.run("audit", "--action", "schedule delete").ok(), "retired")
	f.schedule("show digest").fails(exitFailed, "no such schedule")
}

func testScheduleActions(t *testing.T, f *fixture) {
	t.Helper()
	f.stdin = `{"kind": "report", "children": [{"kind": "part", "queue": "parts"}]}`
	f.schedule("create report --job @- --start 2090-01-01 --cron @daily").ok()
	require.Equal(t, "schedule report paused\n", f.schedule("pause report --actor ann --why migrating").ok())
	require.Regexp(t, `paused .* by ann\npause note +migrating`, f.schedule("show report").ok())

	first := readJSON[view.ScheduleTrigger](f.schedule("trigger report --json")).Run
	require.Contains(t, f.run("tree", "show", first.Job.String()).ok(), "part")
	f.schedule("trigger report").fails(exitFailed, "pass --overlap")
	require.Contains(t, f.schedule("show report").ok(), "an earlier run was in progress (job "+first.Job.String()+")")
	f.schedule("trigger report --overlap cancel").fails(exitUsage, "This cancels 1 run in progress.")
	require.Contains(t, f.schedule("trigger report --overlap allow").ok(), "started job")

	require.Contains(t, f.schedule("resume report").ok(), "resumed; next tick: Sun 2090-01-01")
	require.Contains(t, f.schedule("resume report").ok(), "was not paused")
}

func testScheduleBackfill(t *testing.T, f *fixture) {
	t.Helper()
	f.schedule("create daily --kind k --zone Europe/Berlin --overlap allow --end 2025-12-31 --cron", "30 0 * * *").ok()
	const march = "backfill daily --from 2025-03-01 --to 2025-03-31 --pace 1/h"
	require.Equal(t, "would run 31 ticks from Sat 2025-03-01 00:00:00 +01:00 to Mon 2025-03-31 23:59:59 +02:00; no changes made\n",
		f.schedule(march+" --dry-run --pace 1/min").ok())
	f.schedule(march+" --yes").fails(exitUsage, "invalid pace")
	f.schedule(march+" --yes --pace 0").fails(exitUsage, "more than 0")
	f.schedule(march+" --pace 4/h").fails(exitUsage, "This runs 31 ticks")
	require.Nil(t, f.scheduleDetail("daily").Schedule.Backfill)

	require.Equal(t, "backfill of 31 ticks started\n", f.schedule(march+" --pace 4/h --yes").ok())
	f.schedule(march+" --pace 1 --yes").fails(exitFailed, "a backfill is in progress")
	require.Equal(t, "1 run started\n", f.schedule("run --once").ok())
	require.Regexp(t, `(?s)running: 1 of 31 ticks.*Sat 2025-03-01 00:30:00 \+01:00 +backfill +running`, f.schedule("show daily").ok())
	require.Contains(t, f.schedule("backfill daily --cancel").ok(), "cancelled after 1 of 31 ticks")
	require.Contains(t, f.schedule(march+" --pace 1 --dry-run").ok(), "leaving out 1 that already ran")
	f.schedule("backfill daily --from", "in 1h").fails(exitUsage, "--from: it is in the future")
}

func testDeclaredSchedule(t *testing.T, f *fixture) {
	t.Helper()
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	program, err := schedule.New(client, schedule.Config{Owner: "shop", Schedules: []schedule.Definition{
		{Name: "sweep", Cron: "CRON_TZ=Asia/Tokyo @daily", Start: time.Date(2090, 1, 1, 0, 0, 0, 0, time.UTC), Job: tree.New(storetest.Task{})},
	}})
	require.NoError(t, err)
	_, err = program.RunDue(t.Context())
	require.NoError(t, err)

	require.Regexp(t, `zone +Asia/Tokyo\ndeclared by +shop`, f.schedule("show sweep").ok())
	f.schedule("update sweep --cron @hourly --dry-run").fails(exitFailed, "declared in the code of shop")
	f.schedule("delete sweep").fails(exitFailed, "declared in the code of shop")
	require.Contains(t, f.schedule("trigger sweep").ok(), "run requested: waiting for the program")
	f.exec(`UPDATE {s}.schedules SET due_at = now() - interval '1 hour'`)
	require.Contains(t, f.schedule("list").ok(), "active (overdue)")
	require.Contains(t, f.schedule("show sweep").err, "no scheduler is running it; start shop")
}

func testScheduleBacklog(t *testing.T, f *fixture) {
	t.Helper()
	f.schedule("create hourly --kind k --cron @hourly --missed all").ok()
	require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(f.store), 5*time.Hour))
	f.schedule("run --once").ok()
	require.Regexp(t, `(?s)active \(blocked\).*its run \d+ is unfinished.*lag +[34]h`, f.schedule("show hourly").ok())
	require.Contains(t, f.run("status").out, "schedule hourly starts nothing")
	require.Regexp(t, `schedule hourly is [34]h.* behind`, f.run("doctor").out)
}

func testScheduleRun(t *testing.T, f *fixture) {
	t.Helper()
	f.schedule("create weekly --kind k --cron @weekly --overlap allow").ok()
	require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(f.store), 3*7*24*time.Hour))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan result, 1)
	go func() { ended <- f.runUntil(ctx, "schedule", "run") }()
	require.Eventually(t, func() bool { return f.scheduleDetail("weekly").Schedule.RunsStarted > 0 }, storetest.Timeout, 10*time.Millisecond)
	interrupt()
	(<-ended).ok()
	require.Contains(t, f.schedule("show weekly").ok(), "2 ticks: no scheduler handled them in time; through Sun")

	require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(f.store), 7*24*time.Hour))
	pending := f.scheduleDetail("weekly").Schedule.Next[0]
	f.schedule("pause weekly").ok()
	require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(f.store), 7*24*time.Hour))
	require.Contains(t, f.schedule("resume weekly").err,
		"skipped during the pause: 2 ticks; to backfill, run coppice schedule backfill weekly --from "+pending.UTC().Format(time.RFC3339))

	require.NoError(t, schedules.SkipTime(t.Context(), pgdb.Of(f.store), 7*24*time.Hour))
	require.Empty(t, f.run("reaper", "run", "--no-schedules").err)
	require.Contains(t, f.run("reaper", "run").err, "1 scheduled run started")
}

func TestScheduleFlagsAreCheckedBeforeConnecting(t *testing.T) {
	t.Parallel()
	for words, want := range map[string]string{
		"create s --kind k":                  "--cron is required",
		"create s --cron @daily":             "--kind or --job is required",
		"create s --cron @reboot --kind k":   "--cron: invalid cron expression",
		"update s":                           "nothing to change",
		"update s --zone Berlin":             "--zone: unknown time zone",
		"update s --end=":                    "--end is empty",
		"update s --end 30d":                 `write it like "in 30d"`,
		"update s --jitter 5":                "--jitter: ambiguous duration",
		"update s --overlap forbid":          "expected one of skip, queue, cancel, allow",
		"update s --job tree.json":           "put @ before its name",
		`update s --args "(hidden)"`:         "placeholder",
		"trigger s --overlap maybe":          "--overlap: invalid policy",
		"backfill s":                         "--from is required",
		"backfill s --cancel --dry-run":      "--cancel cannot be used",
		"backfill s --from 2025-01-01 --to=": "--to is empty",
		"run --json":                         "requires --once",
	} {
		newConsole(t).run(strings.Fields("schedule "+words)...).fails(exitUsage, want)
	}
}
