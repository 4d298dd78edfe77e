package schedule_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// backfills has a schedule that loads and then mails its day at 04:00 from March 1 on, and drops the ticks that it misses.
type backfills struct {
	*fixture
	jobs   *storetest.Fixture
	worker tree.WorkerID
	done   []string // the steps that have completed, as "KIND DAY"
}

func backfillScenarios(t *testing.T, tests map[string]func(*backfills)) {
	t.Helper()
	all := map[string]func(*fixture){}
	for name, test := range tests {
		all[name] = func(f *fixture) {
			f.exec(`DELETE FROM coppice.dismissed_jobs`)
			f.define(schedule.Definition{
				Name: "s", Cron: "0 4 * * *", Start: march(1, 0), Missed: schedule.MissedSkip, Pace: 1000, ContinueOnFailure: true,
				Params: []schedule.Param{{Name: "day", Date: "0d"}}, Document: loadAndThen("mail", "1h"),
			})
			b := &backfills{fixture: f, jobs: &storetest.Fixture{Store: f.client.Store(), T: f.t, DB: f.db}}
			b.worker = b.jobs.Worker()
			test(b)
		}
	}
	scenarios(t, all)
}

func loadAndThen(step, deadline string) []byte {
	return []byte(`{"kind": "night", "deadline": "` + deadline + `", "children": [
		{"kind": "load", "key": "load"}, {"kind": "` + step + `", "key": "` + step + `", "after": ["load"]}]}`)
}

// settleNext runs the next job, which dies if it has one of the kinds. It reports whether there was a job.
func (b *backfills) settleNext(failing ...string) bool {
	request := storetest.ClaimRequest(b.worker, "default", 1)
	request.WorkKinds = []string{"load", "mail", "send"}
	request.FinalizeKinds = []string{"night"}
	claimed, err := storetest.Claim(b.t.Context(), b.jobs, request)
	require.NoError(b.t, err)
	if len(claimed.Jobs) == 0 {
		return false
	}
	c := &claimed.Jobs[0]
	if slices.Contains(failing, c.Kind) {
		b.jobs.MustSettle(b.worker, storetest.Dead(c))
		return true
	}
	if c.Kind != "night" {
		b.done = append(b.done, c.Kind+" "+b.jobs.QueryText(`SELECT substr(args ->> 'day', 9) FROM coppice.jobs WHERE id = $1`, int64(c.RootID)))
	}
	b.jobs.MustSettle(b.worker, storetest.Completed(c))
	return true
}

// runAll runs the scheduler and the jobs until neither has work.
func (b *backfills) runAll(failing ...string) {
	for busy := true; busy; {
		busy = b.settleNext(failing...)
		if !busy {
			b.exec(`UPDATE coppice.schedules SET clock_offset_us = clock_offset_us + 1000000, due_at = now()`)
			busy = b.runDue(b.Scheduler) > 0
		}
	}
}

// runNight runs the tick of a day, and returns its root.
func (b *backfills) runNight(day int, failing ...string) tree.ID {
	b.t.Helper()
	require.Equal(b.t, 1, b.at(march(day, 4)))
	b.runAll(failing...)
	return b.get().Last.JobID
}

// loseNight has a deadline cancel the run of a day after its first step.
func (b *backfills) loseNight(day int) {
	b.at(march(day, 4))
	b.settleNext()
	b.passDeadlines()
}

func (b *backfills) begin(o schedule.BackfillOptions) schedule.Backfill {
	b.t.Helper()
	plan, err := b.Backfill(b.t.Context(), "s", o, ann())
	require.NoError(b.t, err)
	return plan
}

// requireWork compares the steps that run from now on.
func (b *backfills) requireWork(want ...string) {
	b.t.Helper()
	b.done = nil
	b.runAll()
	require.Equal(b.t, want, b.done)
}

// requireMissingDays compares the missing periods, oldest first, without their year and month.
func (b *backfills) requireMissingDays(want ...string) {
	b.t.Helper()
	page, _, err := b.Periods(b.t.Context(), "s", schedule.PeriodOptions{Missing: true})
	require.NoError(b.t, err)
	var days []string
	for _, p := range slices.Backward(page) {
		days = append(days, p.Value[8:])
	}
	require.Equal(b.t, want, days)
}

func (b *backfills) redefine(edit func(*schedule.Definition)) {
	b.t.Helper()
	_, err := b.Update(b.t.Context(), "s", func(def *schedule.Definition) error { edit(def); return nil }, ann())
	require.NoError(b.t, err)
}

func (b *backfills) giveUpDays(periods string) rows.GiveUpResult {
	b.t.Helper()
	result, err := b.giveUp("s", rows.GiveUpOptions{Periods: periods}, storetest.Actor())
	require.NoError(b.t, err)
	return result
}

func (b *backfills) retryDeadLetters() {
	b.jobs.MustRestore(deadletter.RestoreOptions{}, column[tree.ID](b.fixture, `SELECT id FROM coppice.dead_jobs`)...)
}

func (b *backfills) dismissRun(root tree.ID) {
	b.t.Helper()
	_, err := dlq.New(b.client.Store()).Dismiss(b.t.Context(), storetest.Actor(), dlq.Decision{Filter: dlq.Filter{RootIDs: []tree.ID{root}}})
	require.NoError(b.t, err)
}

// forgetJobs removes all that a retention can remove, except for the records of periods.
func (b *backfills) forgetJobs() {
	b.exec(`DELETE FROM coppice.history; DELETE FROM coppice.dismissed_jobs; DELETE FROM coppice.audit; DELETE FROM coppice.schedule_runs`)
}

func ticksOfDays(first, last int) schedule.BackfillOptions {
	return schedule.BackfillOptions{From: march(first, 0), To: march(last+1, 0).Add(-time.Second)}
}
