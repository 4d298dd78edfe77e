package schedule_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// continuing is a pipeline in which load depends on extract, while side is independent.
func continuing() schedule.Definition {
	def := sales()
	def.ContinueOnFailure = true
	def.Document = []byte(`{"kind": "sales", "children": [
		{"kind": "extract", "key": "extract"}, {"kind": "load", "key": "load", "after": ["extract"]}, {"kind": "side"}]}`)
	return def
}

func (f *fixture) stepOf(root tree.ID, kind string) tree.ID {
	return column[tree.ID](f, `SELECT id FROM coppice.jobs WHERE root_id = $1 AND kind = $2`, int64(root), kind)[0]
}

// stall leaves a run with nothing to do, and returns its dead extract step.
func (f *fixture) stall(root tree.ID) tree.ID {
	extract := f.stepOf(root, "extract")
	f.kill(extract)
	f.kill(f.stepOf(root, "side"))
	return extract
}

// requireWorking compares the trees that have a job which a worker could claim.
func (f *fixture) requireWorking(roots ...tree.ID) {
	f.t.Helper()
	require.ElementsMatch(f.t, roots, column[tree.ID](f, `SELECT DISTINCT root_id FROM coppice.jobs WHERE state = 'ready' AND NOT held`))
}

// passDeadlines gives every run a deadline that has passed, and runs a reaper.
func (f *fixture) passDeadlines() {
	f.t.Helper()
	f.exec(`UPDATE coppice.jobs SET deadline_at = now() WHERE parent_id IS NULL`)
	r, err := reaper.New(f.client.Store(), reaper.Config{})
	require.NoError(f.t, err)
	require.NoError(f.t, r.Pass(f.t.Context()))
}

func (f *fixture) status() string {
	status, err := dlq.New(f.client.Store()).Status(f.t.Context(), dlq.StatusFilter{})
	require.NoError(f.t, err)
	return fmt.Sprint(status.Problems)
}

func TestAFailedRunNeedNotStopTheNext(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"a stalled run is in progress while it has work": func(f *fixture) {
			f.define(continuing())
			f.at(march(28, 1))
			root := f.get().Last.JobID
			f.kill(f.stepOf(root, "extract"))
			require.Zero(f.t, f.at(march(29, 1)))
			require.Contains(f.t, f.status(), "starts nothing")
			f.kill(f.stepOf(root, "side"))
			require.NotContains(f.t, f.status(), "starts nothing")
			require.Equal(f.t, 1, f.at(march(30, 1)))
		},
		"the next tick does not cancel it": func(f *fixture) {
			def := continuing()
			def.Overlap = schedule.OverlapCancel
			f.define(def)
			f.at(march(28, 1))
			f.stall(f.get().Last.JobID)
			f.at(march(29, 1))
			f.requireParams("sales 03-27 eu", "sales 03-28 eu")
		},
		"a backfill goes on, and one retry runs the failed nights in turn": func(f *fixture) {
			def := continuing()
			def.Missed = schedule.MissedSkip
			f.define(def)
			f.at(march(30, 1))
			_, err := f.Backfill(f.t.Context(), "s", schedule.BackfillOptions{From: march(1, 0), To: march(31, 0)}, ann())
			require.NoError(f.t, err)
			var roots, dead []tree.ID
			for i := range 3 {
				require.Equal(f.t, 1, f.at(march(30, 2+i)))
				roots = append(roots, f.get().Last.JobID)
				dead = append(dead, f.stall(roots[i]))
			}
			held := f.stepOf(roots[1], "load")
			_, err = f.client.Hold(f.t.Context(), held, engine.ScopeJob, ann())
			require.NoError(f.t, err)
			f.retry(dlq.Options{}, dead...)
			for _, root := range roots {
				f.runDue(f.Scheduler)
				f.requireWorking(root)
				f.stall(root)
			}
			f.requireParams("sales 03-27 eu", "sales 03-28 eu", "sales 03-29 eu")
			require.Equal(f.t, []tree.ID{held}, column[tree.ID](f, `SELECT id FROM coppice.jobs WHERE held`))
		},
		"a tick waits for the retry of earlier nights": func(f *fixture) {
			f.define(continuing())
			var roots, dead []tree.ID
			for i := range 2 {
				f.at(march(28+i, 1))
				roots = append(roots, f.get().Last.JobID)
				dead = append(dead, f.stall(roots[i]))
			}
			f.retry(dlq.Options{}, dead...)
			require.Zero(f.t, f.at(march(30, 1)))
			for _, root := range roots {
				f.requireWorking(root)
				f.stall(root)
				f.runDue(f.Scheduler)
			}
			f.requireParams("sales 03-27 eu", "sales 03-28 eu", "sales 03-29 eu")
		},
		"a tick waits for the retry of the latest night": func(f *fixture) {
			f.define(continuing())
			f.at(march(28, 1))
			root := f.get().Last.JobID
			f.retry(dlq.Options{}, f.stall(root))
			require.Zero(f.t, f.at(march(29, 1)))
			f.stall(root)
			f.runDue(f.Scheduler)
			f.requireParams("sales 03-27 eu", "sales 03-28 eu")
		},
		"a deadline spares failed nights and their retries": func(f *fixture) {
			def := continuing()
			def.Overlap = schedule.OverlapAllow
			f.define(def)
			var roots []tree.ID
			for i := range 3 {
				f.at(march(28+i, 1))
				roots = append(roots, f.get().Last.JobID)
			}
			dead := f.stall(roots[0])
			f.retry(dlq.Options{}, f.stall(roots[1]))
			f.kill(f.stepOf(roots[2], "extract")) // its other step takes too long
			f.passDeadlines()
			f.requireParams("sales 03-27 eu", "sales 03-28 eu")
			require.Subset(f.t, column[tree.ID](f, `SELECT job_id FROM coppice.lifted_deadlines`), roots[:2])
			f.retry(dlq.Options{}, dead)
			f.requireWorking(roots[:2]...)
		},
		"in strict order, a deadline spares only the failed run of a pipeline file": func(f *fixture) {
			def := continuing()
			def.ContinueOnFailure = false
			f.define(def)
			f.stall(f.trigger(schedule.OverlapAllow, "eu").JobID)
			f.exec(`UPDATE coppice.jobs SET kind = 'pipeline:' || queue WHERE parent_id IS NULL`)
			f.stall(f.trigger(schedule.OverlapAllow, "us").JobID)
			f.passDeadlines()
			require.Equal(f.t, []string{"eu"}, column[string](f, `SELECT args ->> 'region' FROM coppice.jobs WHERE parent_id IS NULL`))
		},
		"a night that an operator's decision resumes waits for its turn": func(f *fixture) {
			def := continuing()
			def.Document = []byte(`{"kind": "sales", "children": [{"kind": "extract"}]}`)
			f.define(def)
			var roots, dead []tree.ID
			for i := range 3 {
				f.at(march(28+i, 1))
				roots = append(roots, f.get().Last.JobID)
				dead = append(dead, f.stepOf(roots[i], "extract"))
				f.kill(dead[i])
			}
			f.at(march(31, 1))
			letters := dlq.New(f.client.Store())
			_, err := letters.Complete(f.t.Context(), ann(), dlq.Decision{Filter: dlq.Filter{IDs: dead[:1]}}, []byte("null"))
			require.NoError(f.t, err)
			_, err = letters.Dismiss(f.t.Context(), schedule.By{Actor: "ann", Reason: "closed"}, dlq.Decision{Filter: dlq.Filter{IDs: dead[1:2]}})
			require.NoError(f.t, err)
			_, err = letters.Delete(f.t.Context(), ann(), dead[2])
			require.NoError(f.t, err)
			for _, root := range append([]tree.ID{f.get().Last.JobID}, roots...) {
				f.runDue(f.Scheduler)
				f.requireWorking(root)
				f.kill(root)
			}
		},
		"a backfill repeats a failed night in the new shape": func(f *fixture) {
			def := continuing()
			old := f.process("app", def)
			f.runDue(old)
			f.drain(old, march(28, 1))
			failed := f.get().Last.JobID
			f.stall(failed)
			_, err := f.Backfill(f.t.Context(), "s", schedule.BackfillOptions{From: march(1, 0), To: march(31, 0), Rerun: true}, ann())
			require.NoError(f.t, err)
			def.Document = []byte(`{"kind": "edited"}`)
			f.drain(f.process("app", def), march(28, 2))
			f.requireParams("edited 03-27 eu")
			status, err := dlq.New(f.client.Store()).Status(f.t.Context(), dlq.StatusFilter{})
			require.NoError(f.t, err)
			require.Equal(f.t, []tree.ID{failed}, status.SupersededTrees)
			require.Equal(f.t, []int64{0, 2, 2}, []int64{status.StalledTrees.N, status.DeadLetters, status.SupersededLetters})
			state, err := endstate.OfTree(f.t.Context(), pgdb.Of(f.client.Store()), pgdb.Of(f.client.Store()).Autocommit(), failed)
			require.NoError(f.t, err)
			require.NotNil(f.t, state.Find(endstate.Superseded))
		},
	})
}
