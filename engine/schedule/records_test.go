package schedule_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testroles"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// atFour is a pipeline whose first tick, on March 1, is for that day.
func atFour() schedule.Definition {
	return schedule.Definition{
		Name: "s", Cron: "0 4 * * *", Start: march(1, 0), Pace: 1000, Document: []byte(`{"kind": "pipeline:s", "children": [{"kind": "s:load"}]}`),
		Params: []schedule.Param{{Name: "day", Date: "0d"}, {Name: "region", Default: new("eu")}},
	}
}

// requireRecords compares the periods of dates as "DAY STATE" or "DAY REASON", with "!" if they are missing.
func (f *fixture) requireRecords(want ...string) {
	f.t.Helper()
	require.Equal(f.t, append([]string{}, want...), column[string](f, `SELECT concat(right(value, 2)::int, ' ', coalesce(reason, state),
		CASE WHEN missing THEN '!' END) FROM coppice.periods p WHERE kind = 'date' ORDER BY starts_at, p.position`))
}

func (f *fixture) succeeds(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) alter(edit func(*schedule.Definition)) {
	f.t.Helper()
	f.succeeds(f.Update(f.t.Context(), "s", func(def *schedule.Definition) error { edit(def); return nil }, ann()))
}

func (f *fixture) periodSummary() period.Summary {
	all, err := period.Summaries(f.t.Context(), pgdb.Of(f.client.Store()), nil, 3)
	require.NoError(f.t, err)
	return all[0]
}

func (f *fixture) insertRun(through engine.Inserter, day int, region, queue string) tree.ID {
	f.t.Helper()
	job, err := treedoc.Parse(fmt.Appendf(nil, `{"kind": "pipeline:s", "queue": %q, "args": {"day": "2099-03-%02d", "region": %q},
		"children": [{"kind": "s:load"}]}`, queue, day, region))
	require.NoError(f.t, err)
	node, err := job.Node()
	require.NoError(f.t, err)
	receipt, err := through.Insert(f.t.Context(), node)
	require.NoError(f.t, err)
	return receipt.ID
}

// leftToBackfill returns how many ticks a backfill of March would start.
func (f *fixture) leftToBackfill() int64 {
	plan, err := f.Backfill(f.t.Context(), "s", schedule.BackfillOptions{From: march(1, 0), To: march(31, 0), DryRun: true}, ann())
	require.NoError(f.t, err)
	return plan.Ticks
}

func TestEveryTickLeavesARecord(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"overdue, missed, queued, skipped and paused": func(f *fixture) {
			def := atFour()
			def.Overlap = schedule.OverlapQueue
			f.define(def)
			f.travel(march(2, 5))
			require.Equal(f.t, 2, f.periodSummary().Overdue)
			f.at(march(2, 5))
			f.at(march(3, 4))
			f.at(march(4, 4))
			f.requireRecords("1 missed!", "2 running", "3 queued", "4 overlap!")
			f.travel(march(5, 9))
			f.succeeds(f.Pause(f.t.Context(), "s", ann()))
			f.travel(march(6, 9))
			f.succeeds(f.Resume(f.t.Context(), "s", ann()))
			f.requireRecords("1 missed!", "2 running", "3 missed!", "4 overlap!", "5 missed!", "6 paused")
			s := f.periodSummary()
			require.Equal(f.t, []any{4, 0, "2099-03-01", "2099-03-04"}, []any{s.Missing, s.Overdue, s.OldestMissing, s.Recent[0].Value})
		},
		"no day is lost between two definitions": func(f *fixture) {
			f.define(atFour())
			f.travel(march(2, 3))
			f.alter(func(def *schedule.Definition) { def.Zone = "+02:00" })
			f.requireRecords("1 missed!", "2 missed!")
			f.alter(func(def *schedule.Definition) { def.Params[0].Date = "1d" })
			f.at(march(3, 2))
			f.requireRecords("1 missed!", "2 missed!", "3 missed!", "4 running")
		},
		"a queued tick outlasts its expression": func(f *fixture) {
			def := atFour()
			def.Overlap = schedule.OverlapQueue
			f.define(def)
			f.at(march(1, 4))
			first := f.get().Last.JobID
			f.at(march(2, 4))
			f.alter(func(def *schedule.Definition) { def.Cron = "0 3 * * *" })
			f.kill(first)
			f.at(march(2, 5))
			f.requireRecords("1 dead!", "2 running")
		},
		"the param is removed and added": func(f *fixture) {
			f.define(atFour())
			f.at(march(1, 4))
			f.endLast()
			f.alter(func(def *schedule.Definition) { def.Params = nil })
			f.at(march(2, 4))
			f.endLast()
			require.Zero(f.t, f.periodSummary().Missing)
			f.alter(func(def *schedule.Definition) { def.Params = atFour().Params })
			f.requireRecords("1 cancelled!")
			require.Zero(f.t, f.leftToBackfill())
		},
		"a new schedule of the same name starts over": func(f *fixture) {
			f.define(atFour())
			f.at(march(2, 4))
			root := f.get().Last.JobID
			require.NoError(f.t, f.Delete(f.t.Context(), "s", ann()))
			f.define(atFour())
			f.kill(root)
			f.requireRecords()
			require.Empty(f.t, column[int64](f, `SELECT root_id FROM coppice.period_runs UNION SELECT root_id FROM coppice.period_steps`))
		},
		"triggers make up the ticks that share a day, but not for another region": func(f *fixture) {
			def := atFour()
			def.Cron = "0 4,5,6 * * *"
			f.define(def)
			f.at(march(1, 6))
			f.trigger(schedule.OverlapAllow, "us")
			f.trigger(schedule.OverlapAllow, "eu")
			f.requireRecords("1 running!", "1 missed!", "1 running")
			f.trigger(schedule.OverlapAllow, "eu")
			f.requireRecords("1 running!", "1 running!", "1 running")
		},
		"inserts, a move and an edit": func(f *fixture) {
			f.define(atFour())
			f.at(march(2, 4))
			f.insertRun(f.client.Inserter, 1, "us", tree.DefaultQueue)
			f.insertRun(f.client.Inserter, 1, "eu", "coppice.run-1")
			f.requireRecords("1 missed!", "2 running")

			tx, err := f.db.Pool.Begin(f.t.Context())
			require.NoError(f.t, err)
			f.insertRun(f.client.InTx(tx), 7, "eu", tree.DefaultQueue)
			require.NoError(f.t, tx.Commit(f.t.Context()))
			root := f.insertRun(f.client.Inserter, 1, "eu", tree.DefaultQueue)
			f.succeeds(f.client.Store().Move(f.t.Context(), root, store.ScopeTree, storetype.MoveTarget{Queue: "other"}, ann()))
			f.kill(root)
			f.requireRecords("1 dead!", "2 running", "7 running")
			for _, day := range []string{"02", "08", "09"} {
				edit := dlq.Edit{Args: []byte(`{"day": "2099-03-` + day + `", "region": "eu"}`)}
				require.NoError(f.t, dlq.New(f.client.Store()).Edit(f.t.Context(), ann(), root, edit))
			}
			f.requireRecords("1 params!", "2 running", "7 running", "9 dead!")
		},
		"an expired period is not repeated, and one with a dead letter stays": func(f *fixture) {
			def := atFour()
			def.Missed = schedule.MissedSkip
			f.define(def)
			f.at(march(2, 9))
			f.succeeds(f.client.Cancel(f.t.Context(), f.trigger("", "eu").JobID, engine.ScopeTree, ann()))
			f.at(march(3, 4))
			f.kill(f.get().Last.JobID)
			f.exec(`DELETE FROM coppice.history; UPDATE coppice.periods SET changed_at = now() - interval '399 days'`)
			f.reap()
			f.requireRecords("1 missed!", "2 cancelled!", "3 dead!")
			f.exec(`UPDATE coppice.periods SET changed_at = now() - interval '401 days'`)
			f.reap()
			f.requireRecords("3 dead!")
			require.Len(f.t, column[int64](f, `SELECT root_id FROM coppice.period_steps`), 1)
			require.EqualValues(f.t, 1, f.leftToBackfill())
		},
		"a frequent schedule keeps its latest periods": func(f *fixture) {
			def := atFour()
			def.Cron = "* * * * *"
			f.define(def)
			f.at(march(9, 0))
			f.at(march(9, 1))
			f.reap()
			kept := column[time.Time](f, `SELECT tick FROM coppice.periods ORDER BY tick`)
			require.Len(f.t, kept, period.MaxRecords)
			require.Equal(f.t, march(9, 1).Add(-(period.MaxRecords-1)*time.Minute), kept[0].UTC())
		},
		"a transaction locks periods only at its commit, and in order": func(f *fixture) {
			f.define(atFour())
			f.at(march(2, 4))
			f.endLast()
			ctx := f.t.Context()
			holder, err := f.db.Pool.Begin(ctx)
			require.NoError(f.t, err)
			defer func() { _ = holder.Rollback(ctx) }()
			f.succeeds(holder.Exec(ctx, `SELECT FROM coppice.periods WHERE value = '2099-03-01' FOR UPDATE`))
			tx, err := f.db.Pool.Begin(ctx)
			require.NoError(f.t, err)
			defer func() { _ = tx.Rollback(ctx) }()
			f.insertRun(f.client.InTx(tx), 2, "eu", tree.DefaultQueue)
			f.insertRun(f.client.InTx(tx), 1, "eu", tree.DefaultQueue)
			pid := tx.Conn().PgConn().PID()
			committed := make(chan error, 1)
			go func() { committed <- tx.Commit(ctx) }()
			require.Eventually(f.t, func() bool { return column[bool](f, `SELECT pg_blocking_pids($1) <> '{}'`, pid)[0] }, time.Minute, time.Millisecond)
			f.succeeds(holder.Exec(ctx, `SELECT FROM coppice.periods FOR UPDATE NOWAIT`))
			require.NoError(f.t, holder.Rollback(ctx))
			require.NoError(f.t, <-committed)
		},
		"a run that was forgotten before the upgrade is rerun": func(f *fixture) {
			f.define(atFour())
			f.at(march(1, 4))
			f.endLast()
			root := f.get().Last.JobID
			f.exec(`TRUNCATE coppice.periods, coppice.period_runs, coppice.period_steps, coppice.schedule_runs`)
			f.succeeds(f.client.Store().RerunTree(f.t.Context(), root, store.RerunOptions{}, ann()))
			f.requireRecords("1 running")
		},
		"the rerun of a forgotten run takes its period from its args, and its position from its tick": func(f *fixture) {
			def := atFour()
			def.Cron = "0 4,6 * * *"
			f.define(def)
			f.at(march(1, 4))
			f.endLast()
			f.at(march(1, 6))
			f.endLast()
			root := f.get().Last.JobID
			require.NoError(f.t, f.Delete(f.t.Context(), "s", ann()))
			def.Params[0].Date = "-1d"
			f.define(def)
			f.succeeds(f.client.Store().RerunTree(f.t.Context(), root, store.RerunOptions{}, ann()))
			require.Equal(f.t, []string{"2099-03-01 1 tick " + root.String()},
				column[string](f, `SELECT concat_ws(' ', value, r.position, cause, rerun_of) FROM coppice.period_runs r`))
		},
		"the rerun of a forgotten trigger has a period only with the usual params": func(f *fixture) {
			f.define(atFour())
			for _, given := range []map[string]string{{"day": "2099-03-02", "region": "us"}, {"day": "2099-03-03"}} {
				f.succeeds(f.TriggerWith(f.t.Context(), "s", schedule.TriggerOptions{Params: given}, ann()))
				f.endLast()
				root := f.get().Last.JobID
				f.exec(`TRUNCATE coppice.periods, coppice.period_runs, coppice.period_steps, coppice.schedule_runs`)
				rerun, err := f.client.Store().RerunTree(f.t.Context(), root, store.RerunOptions{}, ann())
				require.NoError(f.t, err)
				require.Equal(f.t, []string{given["day"]}, column[string](f, `SELECT coalesce(value, named_value) FROM coppice.period_runs`))
				f.succeeds(f.client.Cancel(f.t.Context(), rerun.Tree, engine.ScopeTree, ann()))
				require.Equal(f.t, []bool{given["region"] == ""}, column[bool](f, `SELECT count(*) = 1 FROM coppice.periods`))
			}
		},
		"a wrong record is found and repaired": func(f *fixture) {
			f.define(atFour())
			f.at(march(1, 4))
			f.exec(`UPDATE coppice.period_steps SET state = 'completed'; UPDATE coppice.periods SET state = 'completed'`)
			found, err := f.client.Store().Check(f.t.Context(), store.CheckOptions{})
			require.NoError(f.t, err)
			require.Equal(f.t, integrity.PeriodRecord, found.Findings[0].Invariant)
			f.succeeds(f.client.Store().Repair(f.t.Context(), ann()))
			f.requireRecords("1 running")
		},
	})
}

func TestARoleThatMayOnlyInsertStillInsertsARun(t *testing.T) {
	t.Parallel()
	f := &fixture{t: t, db: testroles.New(t)}
	f.client = f.newClient(engine.ClientConfig{})
	f.Scheduler = f.process("")
	f.define(atFour())
	for day, grants := range map[int]string{1: testroles.Insert, 2: testroles.Worker} {
		pool, err := pgxpool.New(t.Context(), testroles.URL(t, f.db, grants))
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		client, err := engine.NewClient(pool, engine.ClientConfig{})
		require.NoError(t, err)
		f.insertRun(client.Inserter, day, "eu", tree.DefaultQueue)
	}
	f.requireRecords("2 running")
	testcheck.AssertInvariants(t, f.client.Store())
}
