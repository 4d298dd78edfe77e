package schedule_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestPlansAfterARunOrItsScheduleHasChanged(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	missing := schedule.BackfillOptions{Missing: true}
	addStep := func(b *backfills, after string) {
		b.redefine(func(def *schedule.Definition) {
			def.Document = []byte(`{"kind": "night", "deadline": "1h", "children": [{"kind": "load", "key": "load"},
				{"kind": "send", "key": "send", "after": ["load"]}, {"kind": "mail", "key": "mail", "after": ["` + after + `"]}]}`)
		})
	}
	laterRuns := func(b *backfills) []dlq.Split {
		found, _, err := dlq.New(b.client.Store()).PlanMatching(b.t.Context(), dlq.Options{}, dlq.Filter{Queues: []string{"default"}})
		require.NoError(b.t, err)
		return found.Differences.LaterRuns
	}
	backfillScenarios(t, map[string]func(*backfills){
		"a run does not continue without a new step": func(b *backfills) {
			b.loseNight(1)
			addStep(b, "load")
			require.Equal(b.t, "2099-03-01", b.begin(missing).PartlyDone)
		},
		"a run does not continue without a new dependency": func(b *backfills) {
			addStep(b, "load")
			b.loseNight(1)
			addStep(b, "send")
			require.Equal(b.t, "2099-03-01", b.begin(missing).PartlyDone)
		},
		"a missing period keeps its skip when it starts over": func(b *backfills) {
			b.runNight(1)
			b.begin(schedule.BackfillOptions{Periods: "2099-03-01", Rerun: true, Skip: "mail"})
			b.runAll("load")
			require.Contains(b.t, b.begin(schedule.BackfillOptions{Missing: true, Rerun: true}).Warning, "stay skipped in its period: mail")
			b.requireWork("load 01")
			require.Contains(b.t, b.begin(schedule.BackfillOptions{Periods: "2099-03-01", Rerun: true}).Warning, "skipped again: mail")
			b.requireWork("load 01", "mail 01")
		},
		"a backfill names the stalled run that holds it up": func(b *backfills) {
			root := b.runNight(2, "mail")
			require.Empty(b.t, b.begin(schedule.BackfillOptions{Missing: true, DryRun: true}).Warning)
			b.redefine(func(def *schedule.Definition) { def.ContinueOnFailure = false })
			require.Contains(b.t, b.begin(missing).Warning, "while tree "+root.String()+" is stalled")
			b.requireWork()
		},
		"a backfill counts the jobs that it cancels, and names the work that stays undone": func(b *backfills) {
			b.runNight(1)
			root := b.runNight(2, "load")
			require.Empty(b.t, b.begin(schedule.BackfillOptions{Periods: "2099-03-01", Rerun: true, Skip: "mail", DryRun: true}).Warning)
			plan := b.begin(schedule.BackfillOptions{Periods: "2099-03-02", Rerun: true, Skip: "mail"})
			require.EqualValues(b.t, 2, plan.CancelsJobs)
			require.Regexp(b.t, "are cancelled, with 2 waiting jobs.*work stays undone: mail of 2099-03-02", plan.Warning)
			b.requireWork("load 02")
			require.Equal(b.t, 2, b.jobs.QueryInt(`SELECT count(*) FROM coppice.history WHERE root_id = $1 AND state = 'cancelled'`, int64(root)))
		},
		"a failed run is left to a retry although a trigger of its day was cancelled": func(b *backfills) {
			b.runNight(1, "mail")
			_, err := b.TriggerWith(b.t.Context(), "s", schedule.TriggerOptions{Allow: tree.Allow{tree.FindingPending}}, ann())
			require.NoError(b.t, err)
			b.passDeadlines()
			require.Equal(b.t, "2099-03-01", b.begin(missing).Retryable)
			b.retryDeadLetters()
			b.requireWork("mail 01")
			b.requireMissingDays()
		},
		"the status suggests no second backfill": func(b *backfills) {
			advice := func() (commands []string) {
				status, err := dlq.New(b.client.Store()).Status(b.t.Context(), dlq.StatusFilter{})
				require.NoError(b.t, err)
				for _, p := range status.Problems {
					commands = append(commands, strings.Join(p.Command, " "))
				}
				return commands
			}
			b.runNight(3)
			b.begin(schedule.BackfillOptions{Periods: "2099-03-01"})
			require.NotContains(b.t, advice(), "schedule backfill s --missing")
			b.runAll()
			require.Contains(b.t, advice(), "schedule backfill s --missing")
		},
		"a rerun warns of a removed step": func(b *backfills) {
			root := b.runNight(1)
			warnings := func(skip ...string) string {
				plan, err := b.client.Store().RerunTree(b.t.Context(), root, store.RerunOptions{DryRun: true, Skip: skip}, ann())
				require.NoError(b.t, err)
				return strings.Join(plan.Warnings, "\n")
			}
			require.Empty(b.t, warnings())
			b.redefine(func(def *schedule.Definition) { def.Document = loadAndThen("send", "1h") })
			require.Contains(b.t, warnings(), "no worker runs: mail;")
			require.Empty(b.t, warnings("mail"))
		},
		"an expired run of another day outdates no dead letter": func(b *backfills) {
			b.runNight(1, "mail")
			b.runNight(2)
			b.runNight(3)
			b.exec(`DELETE FROM coppice.history`)
			require.Empty(b.t, laterRuns(b))
		},
		"without params, a run that only the record knows does": func(b *backfills) {
			b.redefine(func(def *schedule.Definition) {
				def.Params = nil
				def.Document = []byte(`{"kind": "mail", "args": {"day": "fixed"}}`)
			})
			b.runNight(1, "mail")
			b.runNight(2)
			b.forgetJobs()
			require.Len(b.t, laterRuns(b), 1)
		},
	})
}

func TestABackfillTakesPlainTicksFromTheRecords(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const days = "2099-03-01..2099-03-03"
	loseSecondNightAndMove := func(b *backfills, hour string) {
		b.redefine(func(def *schedule.Definition) {
			def.Params = nil
			def.Document = []byte(`{"kind": "mail", "args": {"day": "2099-03-00"}}`)
		})
		b.runNight(1)
		b.runNight(3)
		b.at(march(3, 23))
		b.redefine(func(def *schedule.Definition) { def.Cron = "0 " + hour + " * * *" })
	}
	tests := map[string]func(*backfills){
		"a night that was made up under its new time does not run twice": func(b *backfills) {
			loseSecondNightAndMove(b, "5")
			b.begin(schedule.BackfillOptions{Periods: "2099-03-02T05:00:00Z"})
			b.requireWork("mail 00")
			require.Zero(b.t, b.begin(ticksOfDays(1, 3)).Ticks)
		},
		"added ticks can run": func(b *backfills) {
			loseSecondNightAndMove(b, "4,16")
			require.EqualValues(b.t, 6, b.begin(schedule.BackfillOptions{Periods: days, Rerun: true, DryRun: true}).Ticks)
		},
	}
	for _, hour := range []string{"3", "5", "5,22"} {
		tests["from 4 to "+hour] = func(b *backfills) {
			loseSecondNightAndMove(b, hour)
			require.Equal(b.t, "2099-03-02T04:00:00Z", b.begin(ticksOfDays(1, 3)).Periods)
			b.requireWork("mail 00")
			b.begin(schedule.BackfillOptions{Periods: days, Rerun: true})
			b.requireWork("mail 00", "mail 00", "mail 00")
			plan, err := b.client.Store().PlanDownstream(b.t.Context(), store.DownstreamSpec{Schedule: "s", Periods: "2099-03-03", Rerun: true})
			require.NoError(b.t, err)
			require.Len(b.t, plan.Runs, 1)
			require.Equal(b.t, "2099-03-03T04:00:00Z", plan.Runs[0].Period)
			require.Equal(b.t, 3, b.jobs.QueryInt(`SELECT count(*) FROM coppice.periods`))
		}
	}
	backfillScenarios(t, tests)
}
