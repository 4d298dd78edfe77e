package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

// deadRuns creates the schedule, and lets its runs of the first n days die.
func (f *fixture) deadRuns(def schedule.Definition, n int) (ids []tree.ID) {
	f.create(def)
	for i := range n {
		require.Equal(f.t, 1, f.at(f.on(i+1)))
		ids = append(ids, f.get().Last.JobID)
		f.kill(ids[i])
	}
	return ids
}

func (f *fixture) retry(o dlq.Options, ids ...tree.ID) {
	f.t.Helper()
	got, err := dlq.New(f.client.Store()).Retry(f.t.Context(), ann(), o, ids...)
	require.NoError(f.t, err)
	require.NoError(f.t, got.Err())
}

// requireRunnable compares the trees that have jobs which are not held.
func (f *fixture) requireRunnable(roots ...tree.ID) {
	f.t.Helper()
	require.ElementsMatch(f.t, roots, column[tree.ID](f, `SELECT DISTINCT root_id FROM coppice.jobs WHERE NOT held`))
}

func (f *fixture) reap() {
	r, err := reaper.New(f.client.Store(), reaper.Config{})
	require.NoError(f.t, err)
	require.NoError(f.t, r.Pass(f.t.Context()))
}

func TestRetriedRunsDoNotOverlap(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"four trees run in order": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{Document: []byte(`{"kind": "a", "children": [{"kind": "b"}]}`)}, 4)
			f.retry(dlq.Options{}, ids...)
			require.Zero(f.t, f.at(f.on(5)))
			for _, id := range ids {
				f.runDue(f.Scheduler)
				f.requireRunnable(id)
				f.kill(id)
			}
			require.Equal(f.t, 1, f.at(f.on(6)))
		},
		"a run that the schedule has forgotten": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{}, 103)
			f.retry(dlq.Options{}, ids[0])
			require.Zero(f.t, f.at(f.on(104)))
			f.requireRunnable(ids[0])
		},
		"behind a tick, with only a reaper": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{Overlap: schedule.OverlapQueue}, 1)
			f.at(f.on(2))
			f.retry(dlq.Options{Release: true}, ids...)
			f.reap()
			f.requireRunnable(f.get().Last.JobID)
			f.endLast()
			f.reap()
			f.requireRunnable(ids...)
		},
		"an operator's hold stays": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{}, 2)
			f.retry(dlq.Options{}, ids...)
			_, err := f.client.Hold(f.t.Context(), ids[1], engine.ScopeTree, ann())
			require.NoError(f.t, err)
			f.kill(ids[0])
			f.reap()
			f.requireRunnable()
		},
		"a waiting run does not block the group of the one in progress": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{Job: tree.New(note{}, tree.Group("g"))}, 1)
			f.at(f.on(2))
			f.retry(dlq.Options{}, ids...)
			f.reap()
			f.requireRunnable(ids[0], f.get().Last.JobID)
		},
		"a deleted schedule holds nothing": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{}, 3)
			f.retry(dlq.Options{}, ids...)
			require.NoError(f.t, f.Delete(f.t.Context(), "s", ann()))
			f.reap()
			f.requireRunnable(ids...)
		},
		"unless overlap is allowed": func(f *fixture) {
			ids := f.deadRuns(schedule.Definition{Overlap: schedule.OverlapAllow}, 2)
			f.retry(dlq.Options{}, ids...)
			f.requireRunnable(ids...)
		},
	})
}
