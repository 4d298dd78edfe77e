package schedule_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.MainWithFewPartitions(m) }

type note struct{ Text string }

func (note) Kind() string { return "note" }

const day = 24 * time.Hour

func ann() schedule.By { return schedule.By{Actor: "ann"} }

// fixture has one schedule, named "s", whose clock the test moves.
type fixture struct {
	*schedule.Scheduler
	t      *testing.T
	db     *testdb.DB
	client *engine.Client
	zero   time.Time // the midnight before the first tick of a daily schedule
}

// scenarios runs subtests one after another on one database, which it empties in between.
func scenarios(t *testing.T, tests map[string]func(*fixture)) {
	t.Helper()
	db := testdb.New(t)
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			f := &fixture{t: t, db: db}
			f.exec(storetest.DeleteSchedulesSQL + `DELETE FROM coppice.jobs; DELETE FROM coppice.dead_jobs;
				DELETE FROM coppice.results; DELETE FROM coppice.history; DELETE FROM coppice.audit; DELETE FROM coppice.queues`)
			f.client = f.newClient(engine.ClientConfig{})
			f.Scheduler = f.process("")
			test(f)
			testcheck.AssertInvariants(t, f.client.Store())
		})
	}
}

func (f *fixture) newClient(config engine.ClientConfig) *engine.Client {
	client, err := engine.NewClient(f.db.Pool, config)
	require.NoError(f.t, err)
	return client
}

// process returns the scheduler of another process.
func (f *fixture) process(owner string, declared ...schedule.Definition) *schedule.Scheduler {
	s, err := schedule.New(f.client, schedule.Config{Owner: owner, Schedules: declared})
	require.NoError(f.t, err)
	return s
}

func (f *fixture) exec(text string, args ...any) {
	f.t.Helper()
	_, err := f.db.Pool.Exec(f.t.Context(), text, args...)
	require.NoError(f.t, err)
}

func column[T any](f *fixture, text string, args ...any) []T {
	f.t.Helper()
	found, err := f.db.Pool.Query(f.t.Context(), text, args...)
	require.NoError(f.t, err)
	values, err := pgx.CollectRows(found, pgx.RowTo[T])
	require.NoError(f.t, err)
	return values
}

// daily fills in a definition that ticks at midnight. Its first tick is in two days or more, so that the real clock
// cannot bring one about.
func (f *fixture) daily(def schedule.Definition) schedule.Definition {
	if f.zero.IsZero() {
		f.zero = time.Now().UTC().Truncate(day).Add(2 * day)
	}
	def.Name, def.Cron, def.Start = "s", "@daily", f.zero.Add(time.Hour)
	if def.Job == nil && def.Document == nil {
		def.Job = tree.New(note{})
	}
	return def
}

func (f *fixture) create(def schedule.Definition) {
	f.t.Helper()
	_, err := f.Create(f.t.Context(), f.daily(def), ann())
	require.NoError(f.t, err)
}

// on returns the tick of a day, counted from 1.
func (f *fixture) on(n int) time.Time { return f.zero.Add(time.Duration(n) * day) }

// travel sets the clock of the schedules.
func (f *fixture) travel(to time.Time) {
	f.t.Helper()
	now := column[time.Time](f, `SELECT now() + clock_offset_us * interval '1 microsecond' FROM coppice.schedules WHERE name = 's'`)[0]
	require.NoError(f.t, rows.SkipTime(f.t.Context(), pgdb.Of(f.client.Store()), to.Sub(now)))
}

func (f *fixture) runDue(s *schedule.Scheduler) int {
	f.t.Helper()
	started, err := s.RunDue(f.t.Context())
	require.NoError(f.t, err)
	return started
}

// at runs what is due at a time, and returns how many runs started.
func (f *fixture) at(to time.Time) int {
	f.t.Helper()
	f.travel(to)
	return f.runDue(f.Scheduler)
}

func (f *fixture) get() schedule.Schedule {
	f.t.Helper()
	s, err := f.Get(f.t.Context(), "s")
	require.NoError(f.t, err)
	return s
}

// requireLag compares the lag of the schedule and of the summary, to the hour.
func (f *fixture) requireLag(want time.Duration) {
	f.t.Helper()
	summary, err := f.Summary(f.t.Context())
	require.NoError(f.t, err)
	require.Equal(f.t, []time.Duration{want, want}, []time.Duration{f.get().Lag.Round(time.Hour), summary.Lag.Round(time.Hour)})
}

// requireRuns compares the runs, oldest first, as "DAY STATE", "FIRST-LAST REASON" or "trigger STATE".
func (f *fixture) requireRuns(want ...string) {
	f.t.Helper()
	runs, err := f.Runs(f.t.Context(), "s", 0)
	require.NoError(f.t, err)
	var got []string
	for _, r := range runs {
		when, what := fmt.Sprint(int(r.ScheduledAt.Sub(f.zero)/day)), string(r.State)
		if r.Ticks > 1 {
			when += fmt.Sprint("-", int(r.Through.Sub(f.zero)/day))
		}
		if r.Cause == schedule.CauseTrigger {
			when = "trigger"
		}
		if r.Reason != "" {
			what = string(r.Reason)
		}
		got = append([]string{when + " " + what}, got...)
	}
	require.Equal(f.t, want, got)
}

// insertedDays returns the scheduled day of every root that is still stored, in the order of insertion.
func (f *fixture) insertedDays() []int {
	return column[int](f, `SELECT (meta ->> 'coppice.scheduled_at')::timestamptz::date - $1::timestamptz::date FROM (
		SELECT id, parent_id, meta FROM coppice.jobs UNION ALL SELECT id, parent_id, meta FROM coppice.history
		UNION ALL SELECT id, parent_id, meta FROM coppice.dead_jobs) j WHERE parent_id IS NULL ORDER BY id`, f.zero)
}

// endLast cancels the newest run.
func (f *fixture) endLast() {
	f.t.Helper()
	_, err := f.client.Cancel(f.t.Context(), f.get().Last.JobID, engine.ScopeTree, ann())
	require.NoError(f.t, err)
}

func (f *fixture) kill(id tree.ID) {
	f.t.Helper()
	_, err := f.client.DeadLetter(f.t.Context(), id, engine.ScopeBranch, ann())
	require.NoError(f.t, err)
}

// audited returns the actions on schedules, oldest first.
func (f *fixture) audited() []string {
	actions := column[string](f, `SELECT action FROM coppice.audit WHERE detail ->> 'schedule' = 's' ORDER BY id`)
	require.Subset(f.t, ops.AuditActions(), actions)
	return actions
}

// giveUp does what "coppice schedule give-up" does.
func (f *fixture) giveUp(name string, options rows.GiveUpOptions, by schedule.By) (rows.GiveUpResult, error) {
	return rows.GiveUp(f.t.Context(), pgdb.Of(f.client.Store()), name, options, by)
}

// applyWaiver does what "coppice schedule waive" does.
func (f *fixture) applyWaiver(options waits.WaiveOptions, by schedule.By) (waits.WaiveResult, error) {
	return storetest.Waive(f.t.Context(), pgdb.Of(f.client.Store()), options, by)
}
